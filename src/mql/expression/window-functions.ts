/** Compiles the $setWindowFields functions that are not accumulators. */
import { toDouble, toExactBigInt } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { BsonDate, Decimal128, isDocument, isNumeric, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import { compileExpression } from "./compile-expression.ts";
import { interpolateNulls, updateExpMovingAverage } from "./interpolation.ts";
import { isNullish } from "./scope.ts";
import type { ValueOrMissing } from "./scope.ts";
import type {
  WindowPartitionInputs,
  WindowFunction,
  WindowFunctionCallSite,
} from "./window-function.ts";
import { createCovarianceCompiler, compileDerivative, compileIntegral } from "./window-numbers.ts";
import { parseWindowParameters } from "./window-parameters.ts";

type Compile = (argument: BsonValue, context: QueryContext, name: string) => WindowFunction;

const functions: ReadonlyMap<string, Compile> = new Map<string, Compile>([
  ["$rank", ranking((index, partition, last) => (partition.isTied(index) ? last : index + 1))],
  ["$denseRank", ranking((index, partition, last) => (partition.isTied(index) ? last : last + 1))],
  ["$documentNumber", ranking((index) => index + 1)],
  ["$shift", compileShift],
  ["$expMovingAvg", compileMovingAverage],
  ["$linearFill", compileLinearFill],
  ["$locf", compileLastValue],
  ["$derivative", compileDerivative],
  ["$integral", compileIntegral],
  ["$covariancePop", createCovarianceCompiler(0)],
  ["$covarianceSamp", createCovarianceCompiler(1)],
]);

/**
 * Returns undefined if there is no window function with this name. The name may still be an
 * accumulator.
 */
export function compileWindowFunction(
  name: string,
  argument: BsonValue,
  context: QueryContext,
): WindowFunction | undefined {
  return functions.get(name)?.(argument, context, name);
}

function ranking(
  rankOf: (index: number, partition: WindowPartitionInputs, last: number) => number,
): Compile {
  return (argument, _, name) => {
    if (!isDocument(argument) || argument.size > 0) {
      throw mqlError(5371603, `${name} must be specified with '{}' as the value`);
    }
    return {
      inputs: [],
      checkUse({ sortFields, hasWindow }) {
        if (hasWindow)
          throw mqlError(5371601, "Rank style window functions take no other arguments");
        const isSorted = name === "$documentNumber" ? sortFields > 0 : sortFields === 1;
        if (isSorted) return;
        const text = "must be specified with a top level sortBy expression with exactly one";
        throw mqlError(5371602, `${name} ${text} element`);
      },
      *evaluate(partition) {
        let last = 0;
        for (let index = 0; index < partition.count; index++) {
          last = rankOf(index, partition, last);
          yield last;
        }
      },
    };
  };
}

/**
 * Validates the use of a function over the whole partition, which requires `sortBy` and does not
 * allow `window`.
 */
function checkSorted(name: string, { sortFields, hasWindow }: WindowFunctionCallSite): void {
  if (hasWindow) {
    throw mqlError("FailedToParse", `'window' field is not allowed in ${name}`);
  }
  if (sortFields > 0) return;
  throw mqlError("FailedToParse", `${name} requires an explicit 'sortBy'`);
}

function required(given: ReadonlyMap<string, BsonValue>, name: string, field: string): BsonValue {
  const value = given.get(field);
  if (value !== undefined) return value;
  throw mqlError("FailedToParse", `${name} requires an '${field}' expression`);
}

function compileShift(argument: BsonValue, context: QueryContext, name: string): WindowFunction {
  const given = parseWindowParameters(name, argument, ["by", "output", "default"]);
  const output = compileExpression(required(given, name, "output"), context);
  const by = required(given, name, "by");
  const distance = isNumeric(by) ? toExactBigInt(by) : undefined;
  if (distance === undefined) {
    throw mqlError(
      "FailedToParse",
      `$shift: 'by' field must be an integer, but found ${formatValueForError(by)}`,
    );
  }
  const fallback = compileExpression(given.get("default") ?? null, context);
  if (!fallback.isConstant) {
    throw mqlError("FailedToParse", "$shift: 'default' field must be a constant expression");
  }
  const shift = Number(distance);
  return {
    inputs: [output, fallback],
    checkUse: (use) => checkSorted(name, use),
    *evaluate({ count, inputAt }) {
      for (let index = 0; index < count; index++) {
        const other = index + shift;
        const value = other >= 0 && other < count ? inputAt(other) : undefined;
        yield value === undefined ? (inputAt(index, 1) ?? null) : value;
      }
    },
  };
}

function compileMovingAverage(
  argument: BsonValue,
  context: QueryContext,
  name: string,
): WindowFunction {
  const given = parseWindowParameters(name, argument, ["input", "N", "alpha"]);
  const input = compileExpression(required(given, name, "input"), context);
  const weight = weightOf(given);
  return {
    inputs: [input],
    checkUse: (use) => checkSorted(name, use),
    *evaluate({ count, inputAt }) {
      let average: BsonNumber | undefined;
      for (let index = 0; index < count; index++) {
        const value = inputAt(index);
        if (isNumeric(value)) average = updateExpMovingAverage(average, value, weight);
        yield average ?? null;
      }
    },
  };
}

/** Returns the weight of the newest value: alpha, or 2 / (N + 1). */
function weightOf(given: ReadonlyMap<string, BsonValue>): number | Decimal128 {
  const count = given.get("N");
  const alpha = given.get("alpha");
  if ((count === undefined) === (alpha === undefined)) {
    const text = "$expMovingAvg requires either an 'N' field or an 'alpha' field, and not both";
    throw mqlError("FailedToParse", text);
  }
  if (alpha !== undefined) {
    const weight = isNumeric(alpha) ? toDouble(alpha) : Number.NaN;
    if (weight > 0 && weight < 1) return alpha instanceof Decimal128 ? alpha : weight;
    const text = "'alpha' must be between 0 and 1 (exclusive), found";
    throw mqlError("FailedToParse", `${text} alpha: ${formatValueForError(alpha)}`);
  }
  const whole = isNumeric(count) ? toExactBigInt(count) : undefined;
  if (whole !== undefined && whole > 0n) return 2 / (Number(whole) + 1);
  const text = "'N' field must be an integer greater than zero, but found N";
  throw mqlError("FailedToParse", `${text}: ${formatValueForError(count)}`);
}

function compileLastValue(
  argument: BsonValue,
  context: QueryContext,
  name: string,
): WindowFunction {
  const input = compileExpression(argument, context);
  return {
    inputs: [input],
    checkUse: (use) => checkSorted(name, use),
    *evaluate({ count, inputAt }) {
      let last: BsonValue = null;
      for (let index = 0; index < count; index++) {
        const value = inputAt(index);
        if (!isNullish(value)) last = value;
        yield last;
      }
    },
  };
}

function compileLinearFill(
  argument: BsonValue,
  context: QueryContext,
  name: string,
): WindowFunction {
  const input = compileExpression(argument, context);
  return {
    inputs: [input],
    checkUse(use) {
      checkSorted(name, use);
      if (use.sortFields === 1) return;
      throw mqlError(605001, "$linearFill must be specified with a top level sortBy of one field");
    },
    *evaluate({ count, sortValues, inputAt }) {
      for (const value of sortValues) {
        positionOf(value);
        checkSameType(value, sortValues[0]);
        if (shouldYieldToEventLoop()) yield undefined;
      }
      const sortPositionAt = (index: number) => positionOf(sortValues[index]);
      yield* interpolateNulls({
        count,
        positionAt: sortPositionAt,
        valueAt: (index) => numberOrNull(inputAt(index)),
      });
    },
  };
}

function positionOf(value: ValueOrMissing): BsonNumber {
  if (value instanceof BsonDate) return BigInt(value.ms);
  if (isNumeric(value)) return value;
  const text = "$linearFill: the sortBy field must be numeric or a date, but found";
  throw mqlError("TypeMismatch", `${text} ${typeNameOfValue(value)}`);
}

function checkSameType(a: ValueOrMissing, b: ValueOrMissing): void {
  if (a instanceof BsonDate === b instanceof BsonDate) return;
  const text = "$linearFill: the sortBy field must not mix dates and numbers";
  throw mqlError("TypeMismatch", text);
}

function numberOrNull(value: ValueOrMissing): BsonNumber | null {
  if (isNullish(value)) return null;
  if (isNumeric(value)) return value;
  const text = "Value to be filled must be numeric or nullish, but found";
  throw mqlError("TypeMismatch", `${text} ${typeNameOfValue(value)}`);
}
