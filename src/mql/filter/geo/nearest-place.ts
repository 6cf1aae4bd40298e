/**
 * Finds the candidate locations at a path of a document, and selects the one nearest to an origin.
 */
import { bsonTypes } from "../../../bson/types.ts";
import { fieldsTest } from "../field-test.ts";
import { pathTest } from "../path-test.ts";
import type { ValueTest } from "../value-test.ts";
import { geoValueAt } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { decided } from "./geo-work.ts";
import { distanceTo } from "./near-distance.ts";
import type { Near } from "./near-distance.ts";

export interface NearestPlace {
  readonly distance: number;
  readonly place: GeoValue;
}

/**
 * Returns a function that collects the documents and arrays at a path, using the path rules of
 * filters. Any of these values may be a location.
 */
export function placeFinder(path: string): (document: Buffer) => readonly GeoValue[] {
  let found: GeoValue[] = [];
  // The test always returns false, so that all values are visited.
  const collect: ValueTest = (bytes, type, at) => {
    if (type !== bsonTypes.document && type !== bsonTypes.array) return false;
    found.push(geoValueAt(bytes, type, at));
    return false;
  };
  const [name = "", ...rest] = path.split(".");
  const test = pathTest(rest, { test: collect, opensArrays: true, place: { position: -1 } });
  const visit = fieldsTest([{ name, test }]);
  return (document) => {
    visit(document, 0);
    const values = found;
    found = [];
    return values;
  };
}

export function nearestPlace(
  path: string,
  near: Near,
): (document: Buffer) => NearestPlace | undefined {
  const placesOf = placeFinder(path);
  return (document) => nearestOf(placesOf(document), near);
}

/**
 * Returns the nearest location, or undefined if there is none or it is outside the distance limits.
 */
export function nearestOf(
  places: readonly GeoValue[],
  { origin, least, most }: Near,
): NearestPlace | undefined {
  let nearest: NearestPlace | undefined;
  for (const place of places) {
    const distance = decided(distanceTo(place, origin));
    if (distance === undefined || distance > most) continue;
    if (nearest === undefined || distance < nearest.distance) nearest = { distance, place };
  }
  return nearest !== undefined && nearest.distance >= least ? nearest : undefined;
}
