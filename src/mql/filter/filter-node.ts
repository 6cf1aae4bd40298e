/**
 * The syntax tree of a parsed filter. The planner uses it to select indexes, and conditions that it
 * cannot use are checked on the documents. $ne is represented as "not" around "compare", $nin as
 * "not" around "in", and $all as "and".
 */
import type { BsonArray, BsonDocument, BsonRegex, BsonValue } from "../../bson/types.ts";

export type CompareOperator = "eq" | "gt" | "gte" | "lt" | "lte";

/**
 * A node of a parsed filter. Paths are dotted. In a filter on array elements, the path "" means the
 * element itself.
 */
export type FilterNode =
  | { readonly kind: "and" | "or" | "nor"; readonly filters: readonly FilterNode[] }
  | { readonly kind: "not"; readonly filter: FilterNode }
  | {
      readonly kind: "compare";
      readonly path: string;
      readonly operator: CompareOperator;
      readonly value: BsonValue;
    }
  | {
      readonly kind: "in";
      readonly path: string;
      readonly values: BsonArray;
      readonly regexes: readonly BsonRegex[];
    }
  | { readonly kind: "regex"; readonly path: string; readonly regex: BsonRegex }
  | { readonly kind: "exists"; readonly path: string }
  | { readonly kind: "type"; readonly path: string; readonly types: ReadonlySet<number> }
  | { readonly kind: "size"; readonly path: string; readonly size: number }
  | { readonly kind: "mod"; readonly path: string; readonly by: bigint; readonly rest: bigint }
  | {
      readonly kind: "bits";
      readonly path: string;
      readonly operator: "allSet" | "allClear" | "anySet" | "anyClear";
      readonly positions: readonly number[];
    }
  /** $elemMatch on documents: some element is a document (or an array) that matches the filter. */
  | { readonly kind: "elementDocument"; readonly path: string; readonly filter: FilterNode }
  /** $elemMatch on values: some element satisfies all conditions, whose paths are "". */
  | { readonly kind: "elementValue"; readonly path: string; readonly filter: FilterNode }
  | { readonly kind: "expression"; readonly expression: BsonValue }
  /** A $where condition. */
  | { readonly kind: "script"; readonly script: string }
  | { readonly kind: "schema"; readonly schema: BsonDocument }
  | { readonly kind: "geo"; readonly path: string; readonly shape: BsonDocument }
  | { readonly kind: "text"; readonly search: BsonDocument }
  | { readonly kind: "always" | "never" };

/** Whether the filter has $expr or $where, which can take long even on a small document. */
export function hasExpressionOrScript(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.some(hasExpressionOrScript);
  return node.kind === "expression" || node.kind === "script";
}

export function hasGeoCondition(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.some(hasGeoCondition);
  return "filter" in node ? hasGeoCondition(node.filter) : node.kind === "geo";
}

export function countConditions(node: FilterNode): number {
  if ("filters" in node) return node.filters.reduce((sum, each) => sum + countConditions(each), 0);
  if ("filter" in node) return countConditions(node.filter);
  return node.kind === "in" ? 1 + node.regexes.length : 1;
}

/** Returns a node and all of its descendants. */
export function nodesIn(node: FilterNode): readonly FilterNode[] {
  const nodes: FilterNode[] = [];
  const visit = (each: FilterNode): void => {
    nodes.push(each);
    if ("filters" in each) each.filters.forEach(visit);
    else if ("filter" in each) visit(each.filter);
  };
  visit(node);
  return nodes;
}
