/**
 * Implements $near and $nearSphere. Distances are in the unit of $maxDistance: metres from a
 * GeoJSON point, radians from a coordinate pair with $nearSphere, and coordinate units from a pair
 * with $near.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { formatFieldForError, formatValueForError } from "../../format-value-for-error.ts";
import type { Pausable } from "../../steps.ts";
import type { ValueTest } from "../value-test.ts";
import { createLocationTest } from "./geo-test.ts";
import type { GeoValue } from "./geo-value.ts";
import { parseStoredGeometry } from "./geometry.ts";
import { parseCoordinates, parsePoint, readPointCoordinates, geoError } from "./coordinates.ts";
import type { Coordinates } from "./coordinates.ts";
import { angularDistanceToGeometry } from "./relations.ts";
import { EARTH_RADIUS_METERS } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

const operators = new Set(["$near", "$nearSphere", "$geoNear"]);

export function isNearCondition(shape: BsonDocument): boolean {
  const [first = ""] = shape.keys();
  return operators.has(first);
}

/** Returns the kinds of indexes that MongoDB accepts for this $near condition. */
export function geoIndexKindsForNear(conditions: BsonDocument): readonly string[] {
  const [[operator, argument] = ["", null]] = conditions;
  if (geometryOf(argument) !== undefined) return ["2dsphere"];
  return operator === "$nearSphere" ? ["2d", "2dsphere"] : ["2d"];
}

/** The point from which distances are measured. `unit` is the length of one radian. */
export type DistanceOrigin =
  | { readonly kind: "plane"; readonly center: Coordinates }
  | { readonly kind: "sphere"; readonly center: Point3; readonly unit: number };

export interface NearCondition {
  readonly origin: DistanceOrigin;
  readonly least: number;
  readonly most: number;
}

/** Parses $near or $nearSphere. `conditions` holds all of the filter's operators for the field. */
export function parseNearCondition(conditions: BsonDocument): NearCondition {
  const [[operator, argument] = ["", null]] = conditions;
  const limits = limitsOf(conditions, argument);
  const least = limitOf(limits, "$minDistance") ?? 0;
  const most = limitOf(limits, "$maxDistance") ?? thirdOf(argument) ?? Number.POSITIVE_INFINITY;
  return { origin: originOf(operator, argument), least, most };
}

/** Returns a test that matches locations within the distance limits. */
export function compileNearTest(conditions: BsonDocument): ValueTest {
  const near = parseNearCondition(conditions);
  return createLocationTest((value) => isWithinLimits(value, near));
}

function* isWithinLimits(
  value: GeoValue,
  { origin, least, most }: NearCondition,
): Pausable<boolean> {
  const found = yield* distanceFromOrigin(value, origin);
  return found !== undefined && found >= least && found <= most;
}

/** Returns undefined if the value is not a location. */
export function* distanceFromOrigin(
  value: GeoValue,
  origin: DistanceOrigin,
): Pausable<number | undefined> {
  if (origin.kind === "plane") {
    const coordinates = readPointCoordinates(value);
    return (
      coordinates && Math.hypot(coordinates.x - origin.center.x, coordinates.y - origin.center.y)
    );
  }
  const geometry = yield* parseStoredGeometry(value);
  return geometry && origin.unit * (yield* angularDistanceToGeometry(geometry, origin.center));
}

/**
 * Returns the document that has $minDistance and $maxDistance: the operator's argument if it uses
 * $geometry, and otherwise `conditions`.
 */
function limitsOf(conditions: BsonDocument, argument: BsonValue): BsonDocument {
  const beside = new Map([...conditions].slice(1));
  if (!isDocument(argument) || !argument.has("$geometry")) return checked(beside);
  const [extra] = beside;
  if (extra !== undefined) {
    const text = "geo near accepts just one argument when querying for a GeoJSON point.";
    throw geoError(`${text} Extra field found: ${formatFieldForError(...extra)}`);
  }
  return checked(new Map([...argument].filter(([name]) => name !== "$geometry")));
}

function checked(limits: BsonDocument): BsonDocument {
  for (const name of limits.keys()) {
    if (name === "$minDistance" || name === "$maxDistance") continue;
    throw geoError(`invalid argument in geo near query: ${name}`);
  }
  return limits;
}

/** Returns the maximum distance from the legacy form [x, y, distance]. */
function thirdOf(argument: BsonValue): number | undefined {
  const third = isArray(argument) ? argument[2] : undefined;
  return isNumeric(third) ? toDouble(third) : undefined;
}

function limitOf(limits: BsonDocument, name: string): number | undefined {
  const value = limits.get(name);
  if (value === undefined) return undefined;
  if (!isNumeric(value)) throw geoError(`${name} must be a number: ${formatValueForError(value)}`);
  const limit = toDouble(value);
  if (limit >= 0) return limit;
  throw geoError(`${name} must be non-negative: ${formatValueForError(value)}`);
}

function originOf(operator: string, argument: BsonValue): DistanceOrigin {
  const geometry = geometryOf(argument);
  if (geometry !== undefined) {
    return { kind: "sphere", center: parsePoint(pointOf(geometry)), unit: EARTH_RADIUS_METERS };
  }
  if (operator === "$near") return { kind: "plane", center: parseCoordinates(argument) };
  return { kind: "sphere", center: parsePoint(argument), unit: 1 };
}

/** Returns the GeoJSON operand, which is either in $geometry or is the argument itself. */
function geometryOf(argument: BsonValue): BsonValue | undefined {
  if (!isDocument(argument)) return undefined;
  return typeof argument.get("type") === "string" ? argument : argument.get("$geometry");
}

function pointOf(geometry: BsonValue): BsonValue {
  if (isDocument(geometry) && geometry.get("type") === "Point") {
    return geometry.get("coordinates") ?? null;
  }
  const shown = formatValueForError(geometry);
  throw geoError(`invalid point in geo near query $geometry argument: ${shown}`);
}
