/**
 * Compiles $geoWithin and $geoIntersects to tests on values. $box, $polygon and $center use planar
 * geometry and match only points. $centerSphere and GeoJSON use spherical geometry.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import { bsonTypes, isArray, isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { Pausable } from "../../steps.ts";
import type { ValueTest } from "../value-test.ts";
import { geoValueAt, formatGeoValuePreview } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { runGeoWorkInterruptibly, countWorkAndCheckYield } from "./geo-work.ts";
import { parseQueryGeometry, parseStoredGeometry } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import { isValidLngLat, parseCoordinates, readPointCoordinates, geoError } from "./coordinates.ts";
import type { Coordinates } from "./coordinates.ts";
import { geometriesIntersect, isWithinPolygons, isWithinAngularRadius } from "./relations.ts";
import { pointFromLngLat } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

/** The region in which a geo condition can match locations. */
export type QueryArea =
  | { readonly kind: "geometry"; readonly geometry: Geometry }
  | { readonly kind: "cap"; readonly center: Point3; readonly radius: number }
  | { readonly kind: "box"; readonly low: Coordinates; readonly high: Coordinates };

interface GeoCondition {
  readonly test: ValueTest;
  readonly area: QueryArea;
}

/** Compiles a geo condition. `shape` is the operator with its argument. */
export function compileGeoTest(shape: BsonDocument): ValueTest {
  return parseGeoCondition(shape).test;
}

export function parseGeoCondition(shape: BsonDocument): GeoCondition {
  const [[operator, argument] = ["", null]] = shape;
  if (!isDocument(argument))
    throw geoError(`${operator} must be an object: ${formatGeoValuePreview(argument)}`);
  const [name = ""] = [...argument.keys()].filter((each) => each !== "$uniqueDocs");
  const value = argument.get(name) as BsonValue;
  if (operator === "$geoIntersects") {
    if (name !== "$geometry") {
      throw geoError(
        `$geoIntersect not supported with provided geometry: ${formatGeoValuePreview(argument)}`,
      );
    }
    const geometry = queryGeometry(value);
    return onSphere({ kind: "geometry", geometry }, (own) => geometriesIntersect(own, geometry));
  }
  const make = shapes.get(name);
  if (make === undefined)
    throw geoError(`unknown geo specifier: ${name}: ${formatGeoValuePreview(value)}`);
  return make(value);
}

function queryGeometry(value: BsonValue): Geometry {
  if (isDocument(value)) return parseQueryGeometry(value);
  throw geoError(`$geometry must be an object: ${formatGeoValuePreview(value)}`);
}

/**
 * Turns a generator predicate, which can yield to the event loop, into a `ValueTest`. Only
 * documents and arrays can match.
 */
export function createLocationTest(holds: (value: GeoValue) => Pausable<boolean>): ValueTest {
  return (bytes, type, at) => {
    if (type !== bsonTypes.document && type !== bsonTypes.array) return false;
    return runGeoWorkInterruptibly(holdsAt(holds, () => geoValueAt(bytes, type, at)));
  };
}

/**
 * Reads the value inside the generator, so that a resumed filter does not read it again for a test
 * that has finished.
 */
function* holdsAt(
  holds: (value: GeoValue) => Pausable<boolean>,
  read: () => GeoValue,
): Pausable<boolean> {
  return yield* holds(read());
}

type GeometryTest = (geometry: Geometry) => Pausable<boolean>;

function* holdsOnSphere(value: GeoValue, holds: GeometryTest): Pausable<boolean> {
  const geometry = yield* parseStoredGeometry(value);
  return geometry !== undefined && (yield* holds(geometry));
}

function* holdsOnPlane(value: GeoValue, holds: (place: Coordinates) => boolean): Pausable<boolean> {
  if (countWorkAndCheckYield()) yield undefined;
  const place = readPointCoordinates(value);
  return place !== undefined && holds(place);
}

function onSphere(area: QueryArea, holds: GeometryTest): GeoCondition {
  const test = createLocationTest((value) => holdsOnSphere(value, holds));
  return { test, area };
}

/** Builds a planar condition whose area is the bounding box of `corners`. */
function onPlane(
  corners: readonly Coordinates[],
  holds: (place: Coordinates) => boolean,
): GeoCondition {
  const test = createLocationTest((value) => holdsOnPlane(value, holds));
  const low = corners.reduce((a, b) => ({ x: Math.min(a.x, b.x), y: Math.min(a.y, b.y) }));
  const high = corners.reduce((a, b) => ({ x: Math.max(a.x, b.x), y: Math.max(a.y, b.y) }));
  return { test, area: { kind: "box", low, high } };
}

const shapes: ReadonlyMap<string, (value: BsonValue) => GeoCondition> = new Map([
  ["$geometry", withinGeometry],
  ["$box", withinBox],
  ["$polygon", withinPolygon],
  ["$center", withinCircle],
  ["$centerSphere", withinCap],
]);

function withinGeometry(value: BsonValue): GeoCondition {
  const geometry = queryGeometry(value);
  const { points, lines, polygons } = geometry;
  if (polygons.length === 0 || points.length > 0 || lines.length > 0) {
    throw geoError(`$within not supported with provided geometry: ${formatGeoValuePreview(value)}`);
  }
  return onSphere({ kind: "geometry", geometry }, (own) => isWithinPolygons(own, polygons));
}

/** Returns the components of a legacy shape, which can be written as an array or as a document. */
function partsOf(value: BsonValue): BsonArray {
  if (isArray(value)) return value;
  if (isDocument(value)) return [...value.values()];
  throw geoError(`Point must be an array or object: ${formatGeoValuePreview(value)}`);
}

function withinBox(value: BsonValue): GeoCondition {
  const [a, b] = partsOf(value).map(parseCoordinates);
  if (a === undefined || b === undefined) throw geoError("Box must have two points");
  const left = Math.min(a.x, b.x);
  const right = Math.max(a.x, b.x);
  const low = Math.min(a.y, b.y);
  const high = Math.max(a.y, b.y);
  return onPlane([a, b], ({ x, y }) => x >= left && x <= right && y >= low && y <= high);
}

function withinPolygon(value: BsonValue): GeoCondition {
  const corners = partsOf(value).map(parseCoordinates);
  if (corners.length < 3) throw geoError("Polygon must have at least 3 points");
  return onPlane(corners, (place) => isInside(place, corners));
}

/** Returns whether a point is in a planar polygon. Points on an edge count as inside. */
function isInside({ x, y }: Coordinates, corners: readonly Coordinates[]): boolean {
  countCpuWork(corners.length / 4);
  let inside = false;
  let from = corners.at(-1) as Coordinates;
  for (const to of corners) {
    const side = (to.x - from.x) * (y - from.y) - (to.y - from.y) * (x - from.x);
    const isBeside =
      x >= Math.min(from.x, to.x) &&
      x <= Math.max(from.x, to.x) &&
      y >= Math.min(from.y, to.y) &&
      y <= Math.max(from.y, to.y);
    if (side === 0 && isBeside) return true;
    if (from.y > y !== to.y > y && side > 0 === to.y > from.y) inside = !inside;
    from = to;
  }
  return inside;
}

function circleOf(value: BsonValue): { readonly center: Coordinates; readonly radius: number } {
  const [center, radius] = partsOf(value);
  if (!isNumeric(radius) || !(toDouble(radius) >= 0)) {
    throw geoError(`radius must be a non-negative number: ${formatGeoValuePreview(value)}`);
  }
  return { center: parseCoordinates(center), radius: toDouble(radius) };
}

export function boxAround(
  { x, y }: Coordinates,
  radius: number,
): QueryArea & { readonly kind: "box" } {
  const low = { x: x - radius, y: y - radius };
  const high = { x: x + radius, y: y + radius };
  return { kind: "box", low, high };
}

function withinCircle(value: BsonValue): GeoCondition {
  const { center, radius } = circleOf(value);
  const { low, high } = boxAround(center, radius);
  return onPlane([low, high], ({ x, y }) => Math.hypot(x - center.x, y - center.y) <= radius);
}

function withinCap(value: BsonValue): GeoCondition {
  const { center, radius } = circleOf(value);
  if (!isValidLngLat(center)) {
    const shown = `lng: ${center.x} lat: ${center.y}`;
    throw geoError(`Longitude/latitude is out of bounds, ${shown}`);
  }
  const middle = pointFromLngLat(center.x, center.y);
  const area = { kind: "cap", center: middle, radius } as const;
  return onSphere(area, (geometry) => isWithinAngularRadius(geometry, middle, radius));
}
