/**
 * Extracts the parts of $expr that an index can serve: comparisons of a field with a constant,
 * including inside $and and $or. An expression compares across types and does not look into arrays,
 * so the resulting filter only selects index entries. The documents must still be checked.
 */
import { isCronosError } from "../../../base/errors.ts";
import { compareValues } from "../../../bson/compare.ts";
import { typeSortRankOf, typeSortRanks } from "../../../bson/ordered-key.ts";
import { bsonTypes, isArray, isDocument, bsonTypeOf, undefinedValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../../mql/expression/compile-expression.ts";
import type { CompareOperator, FilterNode } from "../../../mql/filter/filter-node.ts";
import {
  runOutsideResumableCall,
  WORK_UNITS_PER_SLICE,
  workBudgetExceeded,
} from "../../../mql/pauses.ts";
import type { QueryContext } from "../../../mql/query-context.ts";

const anything: FilterNode = { kind: "always" };

/** Maps each comparison to its operator and to the operator for swapped operands. */
const comparisons: ReadonlyMap<string, readonly [CompareOperator, CompareOperator]> = new Map([
  ["$eq", ["eq", "eq"]],
  ["$gt", ["gt", "lt"]],
  ["$gte", ["gte", "lte"]],
  ["$lt", ["lt", "gt"]],
  ["$lte", ["lte", "gte"]],
]);

export function filterImpliedByExpression(
  expression: BsonValue,
  context: QueryContext,
): FilterNode {
  if (!isDocument(expression) || expression.size !== 1) return anything;
  const [[name, operands] = ["", null]] = expression;
  if (!isArray(operands)) return anything;
  if ((name === "$and" || name === "$or") && operands.length > 0) {
    const filters = operands.map((each) => filterImpliedByExpression(each, context));
    return { kind: name === "$and" ? "and" : "or", filters };
  }
  if (operands.length !== 2) return anything;
  const [left = null, right = null] = operands;
  const isExchanged = pathOf(left) === undefined;
  const path = pathOf(isExchanged ? right : left);
  const operator = comparisons.get(name)?.[isExchanged ? 1 : 0];
  if (path === undefined || (operator === undefined && name !== "$in")) return anything;
  const value = constantOf(isExchanged ? left : right, context);
  if (operator !== undefined) return isSought(value) ? comparison(path, operator, value) : anything;
  if (isExchanged || !isArray(value) || !value.every(isSought)) return anything;
  return { kind: "in", path, values: value, regexes: [] };
}

function comparison(path: string, operator: CompareOperator, value: BsonValue): FilterNode {
  const ownClass: FilterNode = { kind: "compare", path, operator, value };
  if (operator === "eq") return ownClass;
  const isAbove = operator === "gt" || operator === "gte";
  const typeClass = typeSortRankOf(bsonTypeOf(value));
  const types = Object.values(bsonTypes).filter((type) => {
    return isAbove ? typeSortRankOf(type) > typeClass : typeSortRankOf(type) < typeClass;
  });
  const filters: FilterNode[] = [ownClass, { kind: "type", path, types: new Set(types) }];
  // For "less than", also select missing values and NaN. In expressions, a missing value is below
  // null, and NaN is the smallest number.
  if (!isAbove) filters.push({ kind: "compare", path, operator: "eq", value: null });
  if (typeClass === typeSortRanks.number) {
    if (compareValues(value, Number.NaN) === 0) return anything;
    if (!isAbove) filters.push({ kind: "compare", path, operator: "eq", value: Number.NaN });
  }
  return { kind: "or", filters };
}

/**
 * Returns whether the value can be looked up in an index. Arrays cannot, because a path through an
 * array evaluates to a new array that is not the key of any entry.
 */
function isSought(value: BsonValue | undefined): value is BsonValue {
  return value !== undefined && value !== undefinedValue && !isArray(value);
}

function pathOf(value: BsonValue): string | undefined {
  return typeof value === "string" && /^\$[^$]/.test(value) ? value.slice(1) : undefined;
}

function constantOf(value: BsonValue, context: QueryContext): BsonValue | undefined {
  try {
    const expression = compileExpression(value, context);
    if (!expression.isConstant) return undefined;
    // The planner cannot yield to the event loop, so the evaluation gets a fixed work budget.
    const result = runOutsideResumableCall(
      () => expression.evaluate(new Map(), context.variables),
      WORK_UNITS_PER_SLICE,
    );
    return result === workBudgetExceeded ? undefined : result;
  } catch (error) {
    // Ignore the error while planning. The filter reports it if it evaluates this expression on a
    // document.
    if (isCronosError(error) && error.code !== "INTERNAL") return undefined;
    throw error;
  }
}
