/**
 * Finds the candidate locations at a path of a document, and selects the one nearest to an origin.
 */
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { compileFieldsTest } from "../field-test.ts";
import { compilePathTest } from "../path-test.ts";
import type { ValueTest } from "../value-test.ts";
import { geoValueAt } from "./geo-value.ts";
import type { GeoValue } from "./geo-value.ts";
import { runGeoWorkInterruptibly } from "./geo-work.ts";
import { distanceFromOrigin } from "./near-distance.ts";
import type { NearCondition } from "./near-distance.ts";

export interface NearestLocation {
  readonly distance: number;
  readonly place: GeoValue;
}

/**
 * Returns a function that collects the documents and arrays at a path, using the path rules of
 * filters. Any of these values may be a location. Each is decoded only when the caller reaches it.
 */
export function createGeoValueExtractor(path: string): (document: Buffer) => Iterable<GeoValue> {
  let found: ValueStart[] = [];
  // The test always returns false, so that all values are visited.
  const collect: ValueTest = (bytes, type, at) => {
    if (type !== bsonTypes.document && type !== bsonTypes.array) return false;
    found.push({ bytes, type, at });
    return false;
  };
  const [name = "", ...rest] = path.split(".");
  const test = compilePathTest(rest, { test: collect, opensArrays: true, place: { position: -1 } });
  const visit = compileFieldsTest([{ name, test }]);
  return (document) => {
    visit(document, 0);
    const values = found;
    found = [];
    return geoValuesAt(values);
  };
}

type ValueStart = Omit<RawValue, "end">;

function* geoValuesAt(starts: readonly ValueStart[]): Iterable<GeoValue> {
  for (const { bytes, type, at } of starts) yield geoValueAt(bytes, type, at);
}

export function createNearestLocationFinder(
  path: string,
  near: NearCondition,
): (document: Buffer) => NearestLocation | undefined {
  const extractLocations = createGeoValueExtractor(path);
  return (document) => findNearestLocation(extractLocations(document), near);
}

/**
 * Returns the nearest location, or undefined if there is none or it is outside the distance limits.
 */
export function findNearestLocation(
  locations: Iterable<GeoValue>,
  { origin, least, most }: NearCondition,
): NearestLocation | undefined {
  let nearest: NearestLocation | undefined;
  for (const location of locations) {
    const distance = runGeoWorkInterruptibly(distanceFromOrigin(location, origin));
    if (distance === undefined || distance > most) continue;
    if (nearest === undefined || distance < nearest.distance)
      nearest = { distance, place: location };
  }
  return nearest !== undefined && nearest.distance >= least ? nearest : undefined;
}
