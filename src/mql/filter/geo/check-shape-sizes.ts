/**
 * Limits the shapes of a query before they are parsed and validated, which cannot always yield to
 * the event loop.
 */
import { isDocumentOrArray } from "../../../bson/compare.ts";
import { isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { geoError } from "./coordinates.ts";

const VERTICES_MAX = 150_000;
const RINGS_MAX = 5_000;

/**
 * Throws if the shapes together have too many vertices or rings. Each shape is a geo operator with
 * its argument.
 */
export function checkVertexAndRingLimits(shapes: readonly BsonDocument[]): void {
  let vertices = 0;
  let rings = 0;
  /** Returns whether the value is a vertex. */
  const count = (value: BsonValue): boolean => {
    if (!isDocumentOrArray(value)) return false;
    let numbers = 0;
    let own = 0;
    for (const each of value.values()) {
      if (isNumeric(each)) numbers++;
      else if (count(each)) own++;
    }
    vertices += own;
    if (own > 1) rings++;
    return numbers > 1;
  };
  for (const shape of shapes) count(shape);
  if (vertices <= VERTICES_MAX && rings <= RINGS_MAX) return;
  const found = `Shapes of a filter have ${vertices} vertices in ${rings} rings or lines`;
  throw geoError(`${found}: expected at most ${VERTICES_MAX} vertices and ${RINGS_MAX} rings`);
}
