/**
 * Derives a filter without variables that an index can serve. It matches a superset of the original
 * filter, so its results must still be checked.
 *
 * {$expr: {$eq: ["$a.b", "$$x"]}} becomes {"a.b": x}, with the current value of x. The expression
 * is stricter than the condition, because it does not match individual array elements. The rewrite
 * is skipped if x is an array: a path through an array evaluates to an array, so the expression
 * could be true where the condition is false.
 */
import { isCronosError } from "../../base/errors.ts";
import { isArray, isDocument, undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { runOutsideResumableCall, WORK_UNITS_PER_SLICE, workBudgetExceeded } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";

/** Returns the indexable part of a filter, or undefined if there is none. */
export function extractIndexableFilter(
  node: FilterNode,
  context: QueryContext,
): FilterNode | undefined {
  if (node.kind === "expression") return filterFromExpression(node.expression, context);
  if (node.kind === "and") {
    return allOf(node.filters.map((each) => extractIndexableFilter(each, context)));
  }
  return hasExpression(node) ? undefined : node;
}

function allOf(nodes: readonly (FilterNode | undefined)[]): FilterNode | undefined {
  const filters = nodes.filter((each) => each !== undefined);
  return filters.length > 1 ? { kind: "and", filters } : filters[0];
}

function hasExpression(node: FilterNode): boolean {
  switch (node.kind) {
    case "expression":
      return true;
    case "and":
    case "or":
    case "nor":
      return node.filters.some(hasExpression);
    case "not":
    case "elementDocument":
    case "elementValue":
      return hasExpression(node.filter);
    default:
      return false;
  }
}

function filterFromExpression(
  expression: BsonValue,
  context: QueryContext,
): FilterNode | undefined {
  if (!isDocument(expression) || expression.size !== 1) return undefined;
  const [[name, value] = ["", null]] = expression;
  if (!isArray(value)) return undefined;
  if (name === "$and") return allOf(value.map((each) => filterFromExpression(each, context)));
  if (value.length !== 2) return undefined;
  const [left = null, right = null] = value;
  if (name === "$eq")
    return filterFromEq(left, right, context) ?? filterFromEq(right, left, context);
  return name === "$in" ? filterFromIn(left, right, context) : undefined;
}

function filterFromEq(field: BsonValue, other: BsonValue, context: QueryContext) {
  const path = pathOf(field);
  const known = path === undefined ? undefined : evaluateIfConstant(other, context);
  if (path === undefined || known === undefined || !isIndexableValue(known.value)) return undefined;
  return { kind: "compare", path, operator: "eq", value: known.value } as const;
}

function filterFromIn(field: BsonValue, other: BsonValue, context: QueryContext) {
  const path = pathOf(field);
  const values = path === undefined ? undefined : evaluateIfConstant(other, context)?.value;
  if (path === undefined || !isArray(values) || !values.every(isIndexableValue)) return undefined;
  return { kind: "in", path, values, regexes: [] } as const;
}

function isIndexableValue(value: BsonValue): boolean {
  return !isArray(value) && value !== undefinedValue;
}

function pathOf(value: BsonValue): string | undefined {
  return typeof value === "string" && /^\$[^$]/.test(value) ? value.slice(1) : undefined;
}

/**
 * Evaluates an expression that does not depend on the document, with missing converted to null.
 * Returns undefined for other expressions, and for a computation that fails or takes long: the
 * filter repeats it, and reports the error only if a document reaches it.
 */
function evaluateIfConstant(
  value: BsonValue,
  context: QueryContext,
): { readonly value: BsonValue } | undefined {
  const expression = compileExpression(value, context);
  const evaluate = () => ({ value: expression.evaluate(new Map(), context.variables) ?? null });
  if (expression.isConstant || isLaterVariable(value, context)) return evaluate();
  if (expression.fields?.size !== 0 || variesByDocument(value)) return undefined;
  try {
    const result = runOutsideResumableCall(evaluate, WORK_UNITS_PER_SLICE);
    return result === workBudgetExceeded ? undefined : result;
  } catch (error) {
    if (isCronosError(error) && error.code !== "INTERNAL") return undefined;
    throw error;
  }
}

/** Returns whether an expression has an operator whose value varies although it reads no field. */
function variesByDocument(value: BsonValue): boolean {
  if (isArray(value)) return value.some(variesByDocument);
  if (!isDocument(value)) return false;
  return value.has("$rand") || value.has("$meta") || [...value.values()].some(variesByDocument);
}

function isLaterVariable(value: BsonValue, { laterVariables }: QueryContext): boolean {
  if (typeof value !== "string" || !value.startsWith("$$")) return false;
  const [name = ""] = value.slice(2).split(".");
  return laterVariables?.has(name) === true;
}
