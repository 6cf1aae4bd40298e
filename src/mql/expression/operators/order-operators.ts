/**
 * Implements $sortArray, $zip and the operators that select n elements of an array, such as
 * $firstN.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  shouldYieldToEventLoop,
  trackRetainedBytes,
} from "../../pauses.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { mergeSortInSteps } from "../../sorted-runs.ts";
import type { Pausable } from "../../steps.ts";
import { parseElementCount, nAndInputParameterSpec } from "../element-count.ts";
import type { Expression } from "../expression.ts";
import {
  createCompositeExpression,
  defineNamedArgsOperator,
  parseParameters,
} from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { compileSortPattern } from "../sort-pattern.ts";
import type { ElementComparator } from "../sort-pattern.ts";
import { checkElementCount } from "../expression-limits.ts";

export const arrayOrderingOperators: OperatorTable = {
  $firstN: selectNOperator((array, count) => array.slice(0, count)),
  $lastN: selectNOperator((array, count) => array.slice(-count)),
  $minN: selectNOperator((array, count, { scope }) => {
    return finishOperatorInterruptibly(
      firstInOrder(array, count, compileSortPattern(1, scope.query.collation)),
    );
  }),
  $maxN: selectNOperator((array, count, { scope }) => {
    return finishOperatorInterruptibly(
      firstInOrder(array, count, compileSortPattern(-1, scope.query.collation)),
    );
  }),
  $sortArray: compileSortArray,
  $zip: compileZip,
};

/** The estimated memory use of a short array, excluding its elements. */
const ROW_BYTES = 64;

/** Returns the first `count` elements in sort order, ignoring nulls. */
function* firstInOrder(
  array: BsonArray,
  count: number,
  compare: ElementComparator,
): Pausable<ValueOrMissing> {
  const present: BsonValue[] = [];
  for (const value of array) {
    if (!isNullish(value)) present.push(value);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return (yield* mergeSortInSteps(present, compare)).slice(0, count);
}

function selectNOperator(
  choose: (array: BsonArray, count: number, call: OperatorCallContext) => ValueOrMissing,
): OperatorCompiler {
  return defineNamedArgsOperator(nAndInputParameterSpec, ({ n, input }, call) => {
    const count = parseElementCount(n);
    if (!isArray(input)) {
      throw mqlError(5788200, `Input must be an array, but found: ${typeNameOfValue(input)}`);
    }
    call.scope.work.count(input.length);
    return choose(input, count, call);
  });
}

function compileSortArray(argument: BsonValue, call: OperatorCallContext): Expression {
  const given = parseParameters(argument, call, {
    required: ["input", "sortBy"],
    codes: { notDocument: 2942500, unknown: 2942501, missing: [2942502, 2942503] },
  });
  const { scope } = call;
  const compare = compileSortPattern(given.get("sortBy") as BsonValue, scope.query.collation);
  const input = scope.compile(given.get("input") as BsonValue);
  return createCompositeExpression([input], (document, variables) => {
    const array = input.evaluate(document, variables);
    if (isNullish(array)) return null;
    if (!isArray(array)) {
      const text = "The input argument to $sortArray must be an array, but was of type";
      throw mqlError(2942504, `${text}: ${typeNameOfValue(array)}`);
    }
    scope.work.count(array.length);
    return finishOperatorInterruptibly(mergeSortInSteps(array, compare));
  });
}

function compileZip(argument: BsonValue, call: OperatorCallContext): Expression {
  const given = parseParameters(argument, call, {
    required: ["inputs"],
    optional: ["useLongestLength", "defaults"],
    codes: { notDocument: 34460, unknown: 34464, missing: 34465 },
  });
  const inputs = listOf(given.get("inputs") as BsonValue, "inputs", 34461);
  if (inputs.length === 0) throw mqlError(34465, "$zip requires at least one input array");
  const defaults = listOf(given.get("defaults") ?? [], "defaults", 34462);
  const isLongest = given.get("useLongestLength") ?? false;
  if (typeof isLongest !== "boolean") {
    throw mqlError(34463, `useLongestLength must be a bool, found ${typeNameOfValue(isLongest)}`);
  }
  if (defaults.length > 0 && !isLongest) {
    throw mqlError(34466, "cannot specify defaults unless useLongestLength is true");
  }
  if (defaults.length > 0 && defaults.length !== inputs.length) {
    throw mqlError(34467, "defaults and inputs must have the same length");
  }
  const { scope } = call;
  const arrays = inputs.map((input) => scope.compile(input));
  const fillers = defaults.map((filler) => scope.compile(filler));
  return createCompositeExpression([...arrays, ...fillers], (document, variables) => {
    const values = arrays.map((array) => array.evaluate(document, variables));
    if (values.some(isNullish)) return null;
    const wrong = values.find((value) => !isArray(value));
    if (wrong !== undefined) {
      throw mqlError(
        34468,
        `$zip found a non-array expression in input: ${formatValueForError(wrong)}`,
      );
    }
    const columns = values as BsonArray[];
    const others = fillers.map((filler) => filler.evaluate(document, variables) ?? null);
    const lengths = columns.map((column) => column.length);
    const length = isLongest ? Math.max(...lengths) : Math.min(...lengths);
    checkElementCount(length * columns.length, "$zip");
    scope.work.count(length);
    const rows: BsonValue[] = [];
    const visit = (at: number): void => {
      rows.push(
        columns.map((column, index) => (at < column.length ? column[at] : others[index]) ?? null),
      );
      countCpuWork(columns.length);
      trackRetainedBytes(ROW_BYTES + 8 * columns.length);
    };
    return interruptibleLoop(length, visit, () => rows);
  });
}

function listOf(value: BsonValue, name: string, code: number): BsonArray {
  if (isArray(value)) return value;
  throw mqlError(code, `${name} must be an array of expressions, found ${typeNameOfValue(value)}`);
}
