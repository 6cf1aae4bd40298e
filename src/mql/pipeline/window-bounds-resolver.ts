/**
 * Computes the window of each document in $setWindowFields, from bounds on document positions or on
 * sort values.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import { add, isInteger, toExactBigInt } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { compareValues } from "../../bson/compare.ts";
import {
  BsonDate,
  isArray,
  isDocument,
  isInt32,
  isNumeric,
  typeNameOfValue,
} from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import type { SortField } from "../sort-order.ts";
import { createDateAdder } from "./date-adder.ts";
import type { StageContext } from "./stage.ts";
import { variablesOf } from "./stage.ts";

type SortValue = BsonValue | undefined;
type Window = readonly [start: number, end: number];

/**
 * Takes the ordered sort values of a partition, and returns a function that maps a document's index
 * to its window.
 */
export type WindowBoundsResolver = (
  sortValues: readonly SortValue[],
  count: number,
) => (at: number) => Window;

export const wholePartitionBounds: WindowBoundsResolver = (_, count) => () => [0, count];

type Bound = "unbounded" | BsonNumber;

export interface WindowCompileContext {
  readonly sortBy: readonly SortField[];
  readonly context: StageContext;
}

function failed(text: string): Error {
  return mqlError("FailedToParse", text);
}

export function compileWindowBounds(
  window: BsonValue,
  windowContext: WindowCompileContext,
): WindowBoundsResolver {
  if (!isDocument(window)) throw failed("'window' field must be an object");
  const [documents, range, unit] = ["documents", "range", "unit"].map((name) => window.get(name));
  if (documents !== undefined && range !== undefined) {
    throw failed("Window bounds can specify either 'documents' or 'unit', not both.");
  }
  if (range === undefined && unit !== undefined) {
    throw failed("Window bounds can only specify 'unit' with range-based bounds.");
  }
  if (documents !== undefined) {
    checkSize(window, 1, "'window' field that specifies documents cannot have other fields");
    return documentsRule(boundsOf(documents, windowContext, documentBound), windowContext);
  }
  if (range !== undefined) return rangeRule(window, range, windowContext);
  const text =
    "'window' field can only contain 'documents' as the only argument or 'range' with an";
  checkSize(window, 0, `${text} optional 'unit' field`);
  return wholePartitionBounds;
}

function checkSize(window: BsonDocument, size: number, text: string): void {
  if (window.size !== size) throw failed(text);
}

function boundsOf(
  given: BsonValue,
  windowContext: WindowCompileContext,
  check: (value: BsonValue) => BsonNumber,
): readonly [Bound, Bound] {
  if (!isArray(given) || given.length !== 2) {
    throw failed(`Window bounds must be a 2-element array: ${formatValueForError(given)}`);
  }
  const [lower, upper] = given.map((each) => boundOf(each, windowContext, check)) as [Bound, Bound];
  if (lower !== "unbounded" && upper !== "unbounded" && compareValues(lower, upper) > 0) {
    const shown = `[${formatValueForError(lower)}, ${formatValueForError(upper)}]`;
    throw mqlError(5339900, `Lower bound must not exceed upper bound: ${shown}`);
  }
  return [lower, upper];
}

/** Parses one bound. "current" is the same as an offset of 0. */
function boundOf(
  given: BsonValue,
  { context }: WindowCompileContext,
  check: (value: BsonValue) => BsonNumber,
): Bound {
  if (given === "unbounded") return given;
  if (given === "current") return 0;
  if (typeof given === "string") {
    throw failed("Window bounds must be 'unbounded', 'current', or a number.");
  }
  const expression = compileExpression(given, context);
  if (!expression.isConstant) throw failed("Window bounds expression must be a constant.");
  return check(expression.evaluate(new Map(), variablesOf(context)) ?? null);
}

function documentBound(value: BsonValue): BsonNumber {
  const whole = isNumeric(value) ? toExactBigInt(value) : undefined;
  if (whole !== undefined && isInt32(Number(whole))) return Number(whole);
  throw failed("Numeric document-based bounds must be an integer");
}

function documentsRule(
  [lower, upper]: readonly [Bound, Bound],
  { sortBy }: WindowCompileContext,
): WindowBoundsResolver {
  if (lower === "unbounded" && upper === "unbounded") return wholePartitionBounds;
  if (sortBy.length === 0) throw mqlError(5339901, "Document-based bounds require a sortBy");
  const before = Number(lower);
  const upperOffset = Number(upper);
  return (_, count) => (at) => {
    const start = lower === "unbounded" ? 0 : Math.min(Math.max(0, at + before), count);
    const end = upper === "unbounded" ? count : Math.min(Math.max(0, at + upperOffset + 1), count);
    return [start, Math.max(start, end)];
  };
}

function rangeRule(
  window: BsonDocument,
  range: BsonValue,
  windowContext: WindowCompileContext,
): WindowBoundsResolver {
  const unit = window.get("unit");
  const rest = unit === undefined ? "'unit'" : "'range'";
  const given = unit === undefined ? "range" : "unit";
  const text = `'window' field that specifies ${given} cannot have other fields besides ${rest}`;
  checkSize(window, unit === undefined ? 1 : 2, text);
  if (unit !== undefined && typeof unit !== "string") throw failed("'unit' must be a string");
  const [lower, upper] = boundsOf(range, windowContext, (value) => {
    if (!isNumeric(value)) throw failed("Range-based bounds expression must be a number");
    if (unit === undefined || isInteger(value) || toExactBigInt(value) !== undefined) return value;
    throw failed("With 'unit', range-based bounds must be an integer");
  });
  const [sorted] = windowContext.sortBy;
  if (sorted === undefined || windowContext.sortBy.length > 1) {
    throw mqlError(5339902, "Range-based bounds require sortBy a single field");
  }
  if (sorted.path.startsWith("$meta")) {
    throw mqlError(8947400, "Range-based bounds require a non-expression sortBy");
  }
  if (sorted.isDescending) {
    throw mqlError(8947401, "Range-based bounds require an ascending sortBy");
  }
  const move = unit === undefined ? moveNumber : dateMover(unit, windowContext.context);
  return (sortValues, count) => (at) => {
    const value = sortValues[at];
    const start = lower === "unbounded" ? 0 : firstFrom(sortValues, move(value, lower), 0);
    const end = upper === "unbounded" ? count : firstFrom(sortValues, move(value, upper), 1);
    return [start, Math.max(start, end)];
  };
}

function moveNumber(value: SortValue, distance: BsonNumber): BsonValue {
  if (isNumeric(value)) return add(value, distance);
  const text = "Invalid range: Expected the sortBy field to be a number, but it was";
  throw mqlError(5429414, `${text} ${typeNameOfValue(value)}`);
}

function dateMover(unit: string, context: StageContext) {
  const addTime = createDateAdder(unit, context);
  return (value: SortValue, distance: BsonNumber): BsonValue => {
    if (value instanceof BsonDate) return addTime(value, distance);
    const text = "Invalid range: Expected the sortBy field to be a Date, but it was";
    throw mqlError(5429513, `${text} ${typeNameOfValue(value)}`);
  };
}

/**
 * Returns the index of the first value >= `bound` if `least` is 0, or > `bound` if `least` is 1.
 */
function firstFrom(sortValues: readonly SortValue[], bound: BsonValue, least: 0 | 1): number {
  return partitionPoint(sortValues, (value) => Math.sign(compareValues(value, bound)) < least);
}
