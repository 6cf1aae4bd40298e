/** Checks for the indexes that MongoDB requires for $text, $near and $geoNear. */
import { mqlError } from "../mql-error.ts";
import type { FilterNode } from "./filter-node.ts";
import type { TextIndex } from "./text/text-index.ts";

export interface GeoIndex {
  readonly path: string;
  readonly kind: "2d" | "2dsphere";
  /**
   * The fields that precede the geo field in the index. A query must have a condition on each of
   * them.
   */
  readonly prefix: readonly string[];
}

export interface TextAndGeoIndexes {
  readonly text?: TextIndex | undefined;
  /** The collection's geo indexes. If omitted, geo queries are allowed without an index. */
  readonly geo?: readonly GeoIndex[] | undefined;
}

function noPlan(reason: string): Error {
  const text = "error processing query: planner returned error :: caused by ::";
  return mqlError("NoQueryExecutionPlans", `${text} ${reason}`);
}

/** Creates the error for $near in a context that only tests documents and cannot sort them. */
export function nearNotAllowedError(): Error {
  const text = "$geoNear, $near, and $nearSphere are not allowed in this context, as these";
  const hint = "If you do not need sort, consider using $geoWithin instead.";
  return mqlError(5626500, `${text} operators require sorting geospatial data. ${hint}`);
}

/**
 * Throws unless a geo index can serve the query. `others` holds the filter's top-level AND
 * conditions.
 */
export function requireUsableGeoIndex(
  { geo }: TextAndGeoIndexes,
  near: { readonly path: string; readonly kinds: readonly string[] },
  others: readonly FilterNode[],
): void {
  const paths = new Set(others.map((node) => ("path" in node ? node.path : undefined)));
  const isThere =
    geo === undefined ||
    geo.some(({ path, kind, prefix }) => {
      if (path !== near.path || !near.kinds.includes(kind)) return false;
      return prefix.every((each) => paths.has(each));
    });
  if (!isThere) throw noPlan("unable to find index for $geoNear query");
}

export function requireTextIndexPrefixEquality(
  { prefix }: TextIndex,
  others: readonly FilterNode[],
): void {
  const isEqual = (path: string) =>
    others.some((node) => {
      return node.kind === "compare" && node.operator === "eq" && node.path === path;
    });
  if (prefix.every(isEqual)) return;
  throw noPlan(
    "failed to use text index to satisfy $text query (if text index is compound, are equality " +
      "predicates given for all prefix fields?)",
  );
}
