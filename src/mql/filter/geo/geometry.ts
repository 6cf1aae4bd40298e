/** Places as documents and queries have them: GeoJSON, and pairs of coordinates. */
import { orUndefined } from "../../../base/or-undefined.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { showValue } from "../../show-value.ts";
import { isCounterclockwise, ringOf } from "./ring.ts";
import type { Ring } from "./ring.ts";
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

export interface Polygon {
  readonly shell: Ring;
  readonly holes: readonly Ring[];
  /** It is all that is not inside its shell: see `strictCrs`. */
  readonly isOutside: boolean;
}

/** All that a value consists of, on the sphere. */
export interface Geometry {
  readonly points: Point3[];
  readonly lines: (readonly Point3[])[];
  readonly polygons: Polygon[];
}

/** A pair of numbers, as an array or as the fields of a document; undefined: it is none. */
export function legacyPlace(value: BsonValue | undefined): Place | undefined {
  const parts = isDocument(value) ? [...value.values()] : isArray(value) ? value : [];
  const [x, y] = parts;
  if (!isNumeric(x) || !isNumeric(y)) return undefined;
  const place = { x: toDouble(x), y: toDouble(y) };
  return Number.isFinite(place.x) && Number.isFinite(place.y) ? place : undefined;
}

/** A point of GeoJSON, or a pair of numbers. */
export function placeOf(value: BsonValue | undefined): Place | undefined {
  if (!isDocument(value) || typeof value.get("type") !== "string") return legacyPlace(value);
  return value.get("type") === "Point" ? legacyPlace(value.get("coordinates")) : undefined;
}

export function isOnEarth({ x, y }: Place): boolean {
  return Math.abs(x) <= 180 && Math.abs(y) <= 90;
}

/** The geometry that a field of a document has; undefined: it is none, or not valid. */
export function storedGeometry(value: BsonValue | undefined): Geometry | undefined {
  if (isDocument(value) && typeof value.get("type") === "string") {
    const geometry = orUndefined(() => parseGeometry(value));
    const { points = [], lines = [], polygons = [] } = geometry ?? {};
    return points.length + lines.length + polygons.length > 0 ? geometry : undefined;
  }
  const place = legacyPlace(value);
  if (place === undefined || !isOnEarth(place)) return undefined;
  return { points: [pointAt(place.x, place.y)], lines: [], polygons: [] };
}

/** GeoJSON of any type; throws an mqlError if it is malformed. See also checkGeometry(). */
export function parseGeometry(value: BsonDocument): Geometry {
  const geometry: Geometry = { points: [], lines: [], polygons: [] };
  addGeometry(geometry, value);
  return geometry;
}

/** With this one, the inside of a shell is on its left, however large that is. */
const strictCrs = "urn:x-mongodb:crs:strictwinding:EPSG:4326";
const knownCrs = new Set(["EPSG:4326", "urn:ogc:def:crs:OGC:1.3:CRS84", strictCrs]);

export function isStrict(value: BsonDocument): boolean {
  const crs = value.get("crs");
  if (crs === undefined) return false;
  const properties = isDocument(crs) ? crs.get("properties") : undefined;
  const name = isDocument(properties) ? properties.get("name") : undefined;
  if (typeof name === "string" && knownCrs.has(name)) return name === strictCrs;
  throw refuse(`Unknown CRS name: ${showValue(name)}`);
}

function addGeometry(geometry: Geometry, value: BsonDocument): void {
  const type = value.get("type");
  const parts = value.get(type === "GeometryCollection" ? "geometries" : "coordinates");
  const { points, lines, polygons } = geometry;
  if (!isArray(parts)) {
    const name = type === "GeometryCollection" ? "geometries" : "coordinates";
    throw refuse(`GeoJSON ${name} must be an array: ${showValue(value)}`);
  }
  const many = () => parts.map((each) => arrayOf(each, value));
  const isOutside = isStrict(value);
  switch (type) {
    case "Point":
      points.push(parsePoint(parts));
      return;
    case "MultiPoint":
      for (const each of parts) points.push(parsePoint(each));
      return;
    case "LineString":
      lines.push(parseLine(parts));
      return;
    case "MultiLineString":
      for (const each of many()) lines.push(parseLine(each));
      return;
    case "Polygon":
      polygons.push(parsePolygon(parts, isOutside));
      return;
    case "MultiPolygon":
      for (const each of many()) polygons.push(parsePolygon(each, isOutside));
      return;
    case "GeometryCollection":
      for (const each of parts) {
        if (!isDocument(each)) throw refuse(`Element is not an object: ${showValue(each)}`);
        addGeometry(geometry, each);
      }
      return;
    default:
      throw refuse(`Unknown GeoJSON type: ${showValue(value)}`);
  }
}

function arrayOf(value: BsonValue, all: BsonDocument): BsonArray {
  if (isArray(value)) return value;
  throw refuse(`GeoJSON coordinates must be an array of arrays: ${showValue(all)}`);
}

export function parsePoint(value: BsonValue): Point3 {
  const place = parsePlace(value);
  if (isOnEarth(place)) return pointAt(place.x, place.y);
  const shown = `lng: ${place.x} lat: ${place.y}`;
  throw refuse(`Longitude/latitude is out of bounds, ${shown}`);
}

export function parsePlace(value: BsonValue | undefined): Place {
  if (!isArray(value) && !isDocument(value)) throw refuse("Point must be an array or object");
  const place = legacyPlace(value);
  if (place !== undefined) return place;
  throw refuse(`Point must only contain numeric elements: ${showValue(value)}`);
}

function parseLine(value: BsonArray): readonly Point3[] {
  const points = value.map(parsePoint);
  if (new Set(value.map(showValue)).size >= 2) return points;
  const text = "GeoJSON LineString must have at least 2 vertices";
  throw refuse(`${text}: ${showValue(value)}`);
}

function parsePolygon(value: BsonArray, isStrictlyWound: boolean): Polygon {
  const [shell, ...holes] = value.map(parseRing);
  if (shell === undefined) throw refuse("Polygon has no loops.");
  return { shell, holes, isOutside: isStrictlyWound && !isCounterclockwise(shell) };
}

function parseRing(value: BsonValue): Ring {
  if (!isArray(value)) throw refuse("Polygon coordinates must be an array of arrays");
  const places = value.map(parsePlace);
  const [first, last] = [places[0], places.at(-1)];
  if (first === undefined || first.x !== last?.x || first.y !== last.y) {
    throw refuse(`Loop is not closed: ${showValue(value)}`);
  }
  if (new Set(places.map(({ x, y }) => `${x},${y}`)).size < 3) {
    throw refuse(`Loop must have at least 3 different vertices: ${showValue(value)}`);
  }
  return ringOf(value.map(parsePoint));
}
