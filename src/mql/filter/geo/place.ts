/**
 * Parses single locations in documents and queries, which are coordinate pairs or GeoJSON points.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isNumeric } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { Encoded, fieldOf, isList, isObject, partsOf, showPlace } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { pointAt } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

export function refuse(text: string): Error {
  return mqlError("BadValue", text, { details: { operator: "geo" } });
}

/** Coordinates as they are written: longitude and latitude, or any numbers on a plane. */
export interface Place {
  readonly x: number;
  readonly y: number;
}

/** Returns the value as a double, or undefined if it is not a number. */
export function coordinateOf(value: GeoValue | undefined): number | undefined {
  if (typeof value === "number") return value;
  return !(value instanceof Encoded) && isNumeric(value) ? toDouble(value) : undefined;
}

/**
 * Reads a legacy coordinate pair from an array or a document. Returns undefined for any other
 * value.
 */
export function legacyPlace(value: GeoValue | undefined): Place | undefined {
  if (Array.isArray(value)) return placeAt(value[0], value[1]);
  const [first, second] = partsOf(value);
  return placeAt(first, second);
}

function placeAt(first: GeoValue | undefined, second: GeoValue | undefined): Place | undefined {
  const x = coordinateOf(first) ?? Number.NaN;
  const y = coordinateOf(second) ?? Number.NaN;
  return Number.isFinite(x) && Number.isFinite(y) ? { x, y } : undefined;
}

/** Reads a GeoJSON point or a legacy coordinate pair. Returns undefined for any other value. */
export function placeOf(value: GeoValue | undefined): Place | undefined {
  const type = fieldOf(value, "type");
  if (typeof type !== "string") return legacyPlace(value);
  return type === "Point" ? legacyPlace(fieldOf(value, "coordinates")) : undefined;
}

export function isOnEarth({ x, y }: Place): boolean {
  return Math.abs(x) <= 180 && Math.abs(y) <= 90;
}

export function parsePoint(value: GeoValue): Point3 {
  return pointOfPlace(parsePlace(value));
}

export function pointOfPlace(place: Place): Point3 {
  if (isOnEarth(place)) return pointAt(place.x, place.y);
  throw refuse(`Longitude/latitude is out of bounds, lng: ${place.x} lat: ${place.y}`);
}

export function parsePlace(value: GeoValue | undefined): Place {
  const place = legacyPlace(value);
  if (place !== undefined) return place;
  if (!isList(value) && !isObject(value)) throw refuse("Point must be an array or object");
  throw refuse(`Point must only contain numeric elements: ${showPlace(value)}`);
}
