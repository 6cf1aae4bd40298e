/**
 * Parses single locations in documents and queries, which are coordinate pairs or GeoJSON points.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isNumeric } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import {
  EncodedGeoValue,
  geoFieldOf,
  isGeoArray,
  isGeoDocument,
  geoChildrenOf,
  formatGeoValuePreview,
} from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { pointFromLngLat } from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

export function geoError(text: string): Error {
  return mqlError("BadValue", text, { details: { operator: "geo" } });
}

/** Coordinates as they are written: longitude and latitude, or any numbers on a plane. */
export interface Coordinates {
  readonly x: number;
  readonly y: number;
}

/** Returns the value as a double, or undefined if it is not a number. */
export function readCoordinateNumber(value: GeoValue | undefined): number | undefined {
  if (typeof value === "number") return value;
  return !(value instanceof EncodedGeoValue) && isNumeric(value) ? toDouble(value) : undefined;
}

/**
 * Reads a legacy coordinate pair from an array or a document. Returns undefined for any other
 * value.
 */
export function readLegacyCoordinatePair(value: GeoValue | undefined): Coordinates | undefined {
  if (Array.isArray(value)) return coordinatePair(value[0], value[1]);
  const [first, second] = geoChildrenOf(value);
  return coordinatePair(first, second);
}

function coordinatePair(
  first: GeoValue | undefined,
  second: GeoValue | undefined,
): Coordinates | undefined {
  const x = readCoordinateNumber(first) ?? Number.NaN;
  const y = readCoordinateNumber(second) ?? Number.NaN;
  return Number.isFinite(x) && Number.isFinite(y) ? { x, y } : undefined;
}

/** Reads a GeoJSON point or a legacy coordinate pair. Returns undefined for any other value. */
export function readPointCoordinates(value: GeoValue | undefined): Coordinates | undefined {
  const type = geoFieldOf(value, "type");
  if (typeof type !== "string") return readLegacyCoordinatePair(value);
  return type === "Point" ? readLegacyCoordinatePair(geoFieldOf(value, "coordinates")) : undefined;
}

export function isValidLngLat({ x, y }: Coordinates): boolean {
  return Math.abs(x) <= 180 && Math.abs(y) <= 90;
}

export function parsePoint(value: GeoValue): Point3 {
  return pointFromCoordinates(parseCoordinates(value));
}

export function pointFromCoordinates(coordinates: Coordinates): Point3 {
  if (isValidLngLat(coordinates)) return pointFromLngLat(coordinates.x, coordinates.y);
  throw geoError(
    `Longitude/latitude is out of bounds, lng: ${coordinates.x} lat: ${coordinates.y}`,
  );
}

export function parseCoordinates(value: GeoValue | undefined): Coordinates {
  const coordinates = readLegacyCoordinatePair(value);
  if (coordinates !== undefined) return coordinates;
  if (!isGeoArray(value) && !isGeoDocument(value))
    throw geoError("Point must be an array or object");
  throw geoError(`Point must only contain numeric elements: ${formatGeoValuePreview(value)}`);
}
