/**
 * Compiles the values by which a filter ranks documents: the distance for $near and the score for
 * $text.
 */
import type { QueryContext } from "../query-context.ts";
import { nodesIn } from "./filter-node.ts";
import type { FilterNode } from "./filter-node.ts";
import { checkQueryGeometries } from "./geo/check-geometry.ts";
import { checkVertexAndRingLimits } from "./geo/check-shape-sizes.ts";
import { geoIndexKindsForNear, isNearCondition, parseNearCondition } from "./geo/near-distance.ts";
import { createNearestLocationFinder } from "./geo/nearest-location.ts";
import { geoError } from "./geo/coordinates.ts";
import { requireUsableGeoIndex, requireTextIndexPrefixEquality } from "./search-indexes.ts";
import { compileTextSearch } from "./text/text-search.ts";

type Rank<T> = ((document: Buffer) => T) | undefined;

/**
 * Throws if the geo shapes of a query are too large. Stored validators and partial filters are
 * exempt, because they must always compile.
 */
export function checkFilterGeoShapeLimits(node: FilterNode, { searchIndexes }: QueryContext): void {
  if (searchIndexes === undefined) return;
  const geo = nodesIn(node).filter((each) => each.kind === "geo");
  if (geo.length > 0) checkVertexAndRingLimits(geo.map(({ shape }) => shape));
}

/**
 * Returns a function that computes the distance to a document's nearest location, or undefined if
 * the filter has no $near.
 */
export function compileNearDistance(
  node: FilterNode,
  { searchIndexes }: QueryContext,
): Rank<number | undefined> {
  const geo = nodesIn(node).filter((each) => each.kind === "geo");
  // Only queries are validated, because a stored validator or partial filter must always compile.
  if (searchIndexes !== undefined) checkQueryGeometries(geo.map(({ shape }) => shape));
  const all = geo.filter(({ shape }) => isNearCondition(shape));
  const [near] = all;
  if (near === undefined) return undefined;
  if (all.length > 1) throw geoError("Too many geoNear expressions");
  const conjuncts = conjunctsOf(node);
  if (!conjuncts.includes(near)) throw geoError("geo $near must be top-level expr");
  const { path, shape } = near;
  if (searchIndexes !== undefined) {
    requireUsableGeoIndex(searchIndexes, { path, kinds: geoIndexKindsForNear(shape) }, conjuncts);
  }
  const nearest = createNearestLocationFinder(path, parseNearCondition(shape));
  return (document) => nearest(document)?.distance;
}

export function compileTextScore(node: FilterNode, { searchIndexes }: QueryContext): Rank<number> {
  const all = nodesIn(node).filter((each) => each.kind === "text");
  const [text] = all;
  if (text?.kind !== "text") return undefined;
  if (all.length > 1) throw geoError("Too many text expressions");
  const index = searchIndexes?.text;
  const { score } = compileTextSearch(text.search, index);
  if (index !== undefined) requireTextIndexPrefixEquality(index, conjunctsOf(node));
  return score;
}

/** Flattens nested $and nodes into the list of conditions that must all hold. */
export function conjunctsOf(node: FilterNode): readonly FilterNode[] {
  return node.kind === "and" ? node.filters.flatMap(conjunctsOf) : [node];
}
