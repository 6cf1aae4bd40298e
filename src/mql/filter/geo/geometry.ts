/** Parses the geometries in documents and queries, which are GeoJSON or coordinate pairs. */
import { isCronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { Pausable } from "../../steps.ts";
import {
  geoFieldOf,
  isGeoArray,
  isGeoDocument,
  geoChildrenOf,
  formatGeoValuePreview,
} from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { countWorkAndCheckYield, runWithoutYielding } from "./geo-work.ts";
import { parseLineString, parseRing } from "./parse-path.ts";
import type { Polyline } from "./path.ts";
import { isValidLngLat, readLegacyCoordinatePair, parsePoint, geoError } from "./coordinates.ts";
import { Polygon } from "./polygon.ts";
import type { Ring } from "./ring.ts";
import { pointFromLngLat } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

const POINT_WORK = 4;
/** The CPU cost, in `cpuWorkMeter` units, of creating an error with its message and stack trace. */
const ERROR_WORK = 400;

/** The points, lines and polygons on the sphere that make up a value. */
export interface Geometry {
  readonly points: Point3[];
  readonly lines: Polyline[];
  readonly polygons: Polygon[];
}

/** Parses a field of a stored document. Returns undefined if it is not a valid geometry. */
export function* parseStoredGeometry(value: GeoValue): Pausable<Geometry | undefined> {
  if (typeof geoFieldOf(value, "type") === "string") {
    const geometry: Geometry = { points: [], lines: [], polygons: [] };
    try {
      yield* addGeometry(geometry, value);
    } catch (error) {
      if (!isCronosError(error)) throw error;
      countCpuWork(ERROR_WORK);
      return undefined;
    }
    const { points, lines, polygons } = geometry;
    return points.length + lines.length + polygons.length > 0 ? geometry : undefined;
  }
  const legacyPair = readLegacyCoordinatePair(value);
  if (legacyPair === undefined || !isValidLngLat(legacyPair)) return undefined;
  return { points: [pointFromLngLat(legacyPair.x, legacyPair.y)], lines: [], polygons: [] };
}

/** Parses GeoJSON of any type. Throws an mqlError if it is malformed. See also checkGeometry(). */
export function parseGeometry(value: GeoValue): Geometry {
  return runWithoutYielding(parseGeometryInSteps(value));
}

export function* parseGeometryInSteps(value: GeoValue): Pausable<Geometry> {
  const geometry: Geometry = { points: [], lines: [], polygons: [] };
  yield* addGeometry(geometry, value);
  return geometry;
}

const operands = new WeakMap<BsonDocument, Geometry>();

/** The geometry of a query, parsed once for its filter, its validation and its plan. */
export function parseQueryGeometry(value: BsonDocument): Geometry {
  return getOrCreate(operands, value, () => parseGeometry(value));
}

export function* parseQueryGeometryInSteps(value: BsonDocument): Pausable<Geometry> {
  const geometry = operands.get(value) ?? (yield* parseGeometryInSteps(value));
  operands.set(value, geometry);
  return geometry;
}

/**
 * In this coordinate reference system, a polygon's interior is to the left of its shell, even if
 * that is more than a hemisphere.
 */
const strictCrs = "urn:x-mongodb:crs:strictwinding:EPSG:4326";
const knownCrs = new Set(["EPSG:4326", "urn:ogc:def:crs:OGC:1.3:CRS84", strictCrs]);

export function hasStrictWinding(value: GeoValue): boolean {
  const crs = geoFieldOf(value, "crs");
  if (crs === undefined) return false;
  const name = geoFieldOf(geoFieldOf(crs, "properties"), "name");
  if (typeof name === "string" && knownCrs.has(name)) return name === strictCrs;
  throw geoError(`Unknown CRS name: ${formatGeoValuePreview(name)}`);
}

function* addGeometry(geometry: Geometry, value: GeoValue): Pausable<void> {
  const type = geoFieldOf(value, "type");
  const parts = geoFieldOf(value, type === "GeometryCollection" ? "geometries" : "coordinates");
  const { points, lines, polygons } = geometry;
  if (parts === undefined || !isGeoArray(parts)) {
    const name = type === "GeometryCollection" ? "geometries" : "coordinates";
    throw geoError(`GeoJSON ${name} must be an array: ${formatGeoValuePreview(value)}`);
  }
  const isOutside = hasStrictWinding(value);
  switch (type) {
    case "Point":
      points.push(parsePoint(parts));
      return;
    case "MultiPoint":
      for (const each of geoChildrenOf(parts)) {
        points.push(parsePoint(each));
        if (countWorkAndCheckYield(POINT_WORK)) yield undefined;
      }
      return;
    case "LineString":
      lines.push(yield* parseLineString(parts));
      return;
    case "MultiLineString":
      for (const each of listsOf(parts, value)) lines.push(yield* parseLineString(each));
      return;
    case "Polygon":
      polygons.push(yield* parsePolygon(parts, isOutside));
      return;
    case "MultiPolygon":
      for (const each of listsOf(parts, value)) polygons.push(yield* parsePolygon(each, isOutside));
      return;
    case "GeometryCollection":
      for (const each of geoChildrenOf(parts)) {
        if (!isGeoDocument(each))
          throw geoError(`Element is not an object: ${formatGeoValuePreview(each)}`);
        yield* addGeometry(geometry, each);
        if (countWorkAndCheckYield(POINT_WORK)) yield undefined;
      }
      return;
    default:
      throw geoError(`Unknown GeoJSON type: ${formatGeoValuePreview(value)}`);
  }
}

function* listsOf(value: GeoValue, all: GeoValue): Iterable<GeoValue> {
  for (const each of geoChildrenOf(value)) {
    if (isGeoArray(each)) yield each;
    else
      throw geoError(
        `GeoJSON coordinates must be an array of arrays: ${formatGeoValuePreview(all)}`,
      );
  }
}

function* parsePolygon(value: GeoValue, isStrictlyWound: boolean): Pausable<Polygon> {
  const rings: Ring[] = [];
  for (const each of geoChildrenOf(value)) rings.push(yield* parseRing(each));
  const [shell] = rings;
  if (shell === undefined) throw geoError("Polygon has no loops.");
  return new Polygon(shell, rings.slice(1), isStrictlyWound && !shell.isCounterclockwise());
}
