/** Finds the locations in decoded documents, which are GeoJSON geometries or coordinate pairs. */
import { isArray, isDocument, isNumeric } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { FieldPath } from "./field-path.ts";

/** Returns all locations at a path, traversing arrays. */
export function geoLocationsAtPath(
  value: BsonValue | undefined,
  path: FieldPath,
): readonly BsonValue[] {
  const [name, ...rest] = path;
  if (name === undefined) {
    if (value !== undefined && isLocation(value)) return [value];
    return isArray(value) ? value.filter(isLocation) : [];
  }
  if (isArray(value))
    return value.filter(isDocument).flatMap((each) => geoLocationsAtPath(each, path));
  return isDocument(value) ? geoLocationsAtPath(value.get(name), rest) : [];
}

/** Returns the locations in the first field that has any, including fields of subdocuments. */
export function locationsOfFirstGeoField(document: BsonDocument): readonly BsonValue[] {
  for (const value of document.values()) {
    const own = geoLocationsAtPath(value, []);
    if (own.length > 0) return own;
    const inner = isDocument(value) ? locationsOfFirstGeoField(value) : [];
    if (inner.length > 0) return inner;
  }
  return [];
}

function isLocation(value: BsonValue | undefined): boolean {
  if (isArray(value)) return value.length === 2 && value.every(isNumeric);
  if (!isDocument(value)) return false;
  if (typeof value.get("type") === "string") return isArray(value.get("coordinates"));
  const [x, y] = value.values();
  return isNumeric(x) && isNumeric(y);
}
