/** Determines which fields a filter reads, and whether it uses $text or $near. */
import { isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { isNearCondition } from "../filter/geo/near-distance.ts";
import { parseFilter } from "../filter/parse-filter.ts";
import type { QueryContext } from "../query-context.ts";
import { unionOfFields, noFields } from "./stage.ts";

/**
 * Returns the top-level fields that a filter reads, or undefined if it may read any field. $expr
 * can only be analyzed if `context` is given.
 */
export function fieldsReadByFilter(
  node: FilterNode,
  context?: QueryContext,
): ReadonlySet<string> | undefined {
  switch (node.kind) {
    case "and":
    case "or":
    case "nor":
      return unionOfFields(node.filters.map((each) => fieldsReadByFilter(each, context)));
    case "not":
      return fieldsReadByFilter(node.filter, context);
    case "always":
    case "never":
      return noFields;
    case "expression":
      return context && compileExpression(node.expression, context).fields;
    case "script":
    case "schema":
    case "text":
      return undefined;
    default:
      return new Set([topLevelFieldName(node.path)]);
  }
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
