/** Determines which fields a filter reads, and whether it uses $text or $near. */
import { isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { isNearCondition } from "../filter/geo/near-distance.ts";
import { parseFilter } from "../filter/parse-filter.ts";
import { preparedExpressionOf } from "../filter/prepared-expressions.ts";
import type { QueryContext } from "../query-context.ts";

/**
 * Returns the top-level fields that a filter reads, or undefined if it may read any field. $expr
 * can only be analyzed if `context` is given.
 */
export function fieldsReadByFilter(
  node: FilterNode,
  context?: QueryContext,
): ReadonlySet<string> | undefined {
  const fields = new Set<string>();
  /** Returns false if the fields are unknown. */
  const add = (each: FilterNode): boolean => {
    if ("path" in each) fields.add(topLevelFieldName(each.path));
    else if ("filters" in each) return each.filters.every(add);
    else if (each.kind === "not") return add(each.filter);
    else if (each.kind === "expression") {
      const own =
        context &&
        (preparedExpressionOf(each, context) ?? compileExpression(each.expression, context)).fields;
      for (const field of own ?? []) fields.add(field);
      return own !== undefined;
    }
    return each.kind !== "script" && each.kind !== "schema" && each.kind !== "text";
  };
  return add(node) ? fields : undefined;
}

/** Returns the first component of a dotted path. */
export function topLevelFieldName(path: string): string {
  const dot = path.indexOf(".");
  return dot < 0 ? path : path.slice(0, dot);
}

/** Whether a filter has $text. */
export function hasTextSearch(filter: BsonValue): boolean {
  return isDocument(filter) && hasNode(parseFilter(filter), ({ kind }) => kind === "text");
}

/** Returns whether a filter contains $near or $nearSphere, which impose an order. */
export function hasNearCondition(node: FilterNode): boolean {
  return hasNode(node, (each) => each.kind === "geo" && isNearCondition(each.shape));
}

function hasNode(node: FilterNode, isWanted: (node: FilterNode) => boolean): boolean {
  if (node.kind !== "and" && node.kind !== "or" && node.kind !== "nor") return isWanted(node);
  return node.filters.some((each) => hasNode(each, isWanted));
}
