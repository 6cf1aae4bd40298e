/** Implements the operators that index, slice, search and build arrays. */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray, isDocument, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { interruptibleLoop, trackRetainedBytes } from "../../pauses.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { Expression } from "../expression.ts";
import {
  defineBinaryOperator,
  createCompositeExpression,
  compileOperands,
  defineUnaryOperator,
  defineVariadicOperator,
} from "../operator.ts";
import type { OperatorCallContext, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { toInt32IfExact } from "../integer-argument.ts";
import { checkElementCount } from "../expression-limits.ts";

/** Arrays up to this length are searched in a plain loop that cannot yield to the event loop. */
const SHORT_LENGTH = 64;
/** The estimated memory use of a document with two fields. */
const ENTRY_BYTES = 200;

export const arrayOperators: OperatorTable = {
  $arrayElemAt: defineBinaryOperator(elementAt),
  $first: defineUnaryOperator((value, call) => endOf(value, call, 0)),
  $last: defineUnaryOperator((value, call) => endOf(value, call, -1)),
  $concatArrays: defineVariadicOperator(concatArrays),
  $in: defineBinaryOperator((value, array, { scope }) => {
    if (!isArray(array)) {
      throw mqlError(
        40081,
        `$in requires an array as a second argument, found: ${typeNameOfValue(array)}`,
      );
    }
    scope.work.countCopies(array.length);
    const isSame = (element: ValueOrMissing): boolean => scope.compare(value, element) === 0;
    if (array.length <= SHORT_LENGTH) return array.some(isSame);
    let isFound = false;
    return interruptibleLoop(
      array.length,
      (at) => (isFound = isSame(array[at])),
      () => isFound,
    );
  }),
  $indexOfArray: defineVariadicOperator(indexOf, { min: 2, max: 4 }),
  $isArray: defineUnaryOperator((value) => isArray(value)),
  $range: defineVariadicOperator(range, { min: 2, max: 3 }),
  $reverseArray: defineUnaryOperator((value, { scope }) => {
    if (isNullish(value)) return null;
    if (!isArray(value)) {
      const text = "The argument to $reverseArray must be an array, but was of type";
      throw mqlError(34435, `${text}: ${typeNameOfValue(value)}`);
    }
    scope.work.countCopies(value.length);
    return value.toReversed();
  }),
  $size: compileSize,
  $slice: defineVariadicOperator(slice, { min: 2, max: 3 }),
  $arrayToObject: defineUnaryOperator(toObject),
  $objectToArray: defineUnaryOperator((value) => {
    if (isNullish(value)) return null;
    if (!isDocument(value)) {
      throw mqlError(
        40390,
        `$objectToArray requires a document input, found: ${typeNameOfValue(value)}`,
      );
    }
    const fields = value.entries();
    const entries: BsonValue[] = [];
    const visit = (): void => {
      const [k, v] = fields.next().value as Entry;
      entries.push(new Map<string, BsonValue>().set("k", k).set("v", v));
      countCpuWork(4);
      trackRetainedBytes(ENTRY_BYTES);
    };
    return interruptibleLoop(value.size, visit, () => entries);
  }),
};

function compileSize(argument: BsonValue, call: OperatorCallContext): Expression {
  const operands = compileOperands(argument, call, { min: 1, max: 1 });
  const [operand] = operands as [Expression];
  return createCompositeExpression(operands, (document, variables) => {
    const length = operand.lengthIn?.(document);
    if (length !== undefined) return length;
    const value = operand.evaluate(document, variables);
    if (isArray(value)) return value.length;
    const text = "The argument to $size must be an array, but was of type";
    throw mqlError(17124, `${text}: ${typeNameOfValue(value)}`);
  });
}

function elementAt(array: ValueOrMissing, position: ValueOrMissing): ValueOrMissing {
  if (isNullish(array) || isNullish(position)) return null;
  if (!isArray(array)) {
    const text = "$arrayElemAt's first argument must be an array, but is";
    throw mqlError(28689, `${text} ${typeNameOfValue(array)}`);
  }
  if (!isNumeric(position)) {
    const text = "$arrayElemAt's second argument must be a numeric value, but is";
    throw mqlError(28690, `${text} ${typeNameOfValue(position)}`);
  }
  const at = toInt32IfExact(position);
  if (at === undefined) {
    const text = "$arrayElemAt's second argument must be representable as a 32-bit integer";
    throw mqlError(28691, `${text}: ${formatValueForError(position)}`);
  }
  return array.at(at);
}

function endOf(value: ValueOrMissing, { name }: OperatorCallContext, at: 0 | -1): ValueOrMissing {
  if (isNullish(value)) return null;
  if (isArray(value)) return value.at(at);
  throw mqlError(28689, `${name}'s argument must be an array, but is ${typeNameOfValue(value)}`);
}

export function concatArrays(
  values: readonly ValueOrMissing[],
  { name, scope }: OperatorCallContext,
): ValueOrMissing {
  let length = 0;
  for (const value of values) {
    if (isNullish(value)) return null;
    if (!isArray(value)) {
      throw mqlError(28664, `$concatArrays only supports arrays, not ${typeNameOfValue(value)}`);
    }
    length += value.length;
  }
  checkElementCount(length, name);
  scope.work.countCopies(length);
  // Use concat() for a few arrays, because it is many times faster, and flat() for many, because
  // the number of arguments of a call is limited.
  const arrays = values as BsonArray[];
  return arrays.length > SHORT_LENGTH ? arrays.flat() : ([] as BsonValue[]).concat(...arrays);
}

function indexOf(
  [array, wanted, ...bounds]: readonly ValueOrMissing[],
  { scope }: OperatorCallContext,
): ValueOrMissing {
  if (isNullish(array)) return null;
  if (!isArray(array)) {
    const text = "$indexOfArray requires an array as a first argument, found";
    throw mqlError(40090, `${text}: ${typeNameOfValue(array)}`);
  }
  const [start, end] = parseIndexOfBounds(bounds, "$indexOfArray");
  scope.work.countCopies(array.length);
  let found = -1;
  const visit = (at: number): boolean => {
    if (scope.compare(array[start + at], wanted) === 0) found = start + at;
    return found >= 0;
  };
  return interruptibleLoop(Math.min(end, array.length) - start, visit, () => found);
}

/** Validates the optional start and end indexes of $indexOfArray, $indexOfBytes and $indexOfCP. */
export function parseIndexOfBounds(
  bounds: readonly ValueOrMissing[],
  name: string,
): readonly [start: number, end: number] {
  const [start = 0, end = Number.POSITIVE_INFINITY] = bounds.map((bound, position) => {
    const which = position === 0 ? "starting" : "ending";
    const at = toInt32IfExact(bound);
    if (at === undefined) {
      const found = `found a value of type: ${typeNameOfValue(bound)}, with value: ${formatValueForError(bound)}`;
      throw mqlError(40096, `${name} requires an integral ${which} index, ${found}`);
    }
    if (at >= 0) return at;
    throw mqlError(40097, `${name} requires a nonnegative ${which} index, found: ${at}`);
  });
  return [start, end];
}

function range(
  values: readonly ValueOrMissing[],
  { name, scope }: OperatorCallContext,
): ValueOrMissing {
  const start = rangePart(values[0], "starting", 34443);
  const end = rangePart(values[1], "ending", 34445);
  const step = values.length < 3 ? 1 : rangePart(values[2], "step", 34447);
  if (step === 0) throw mqlError(34449, "$range requires a non-zero step value");
  const length = Math.max(0, Math.ceil((end - start) / step));
  checkElementCount(length, name);
  scope.work.countCopies(length);
  const numbers: number[] = [];
  return interruptibleLoop(
    length,
    (at) => void numbers.push(start + at * step),
    () => numbers,
  );
}

/**
 * Validates an operand of $range. The error code is `code` for a non-number, and `code + 1` for a
 * number that is not a 32-bit integer.
 */
function rangePart(value: ValueOrMissing, which: string, code: number): number {
  const part = toInt32IfExact(value);
  if (part !== undefined) return part;
  const article = which === "ending" ? "an" : "a";
  if (!isNumeric(value)) {
    const text = `$range requires a numeric ${which} value, found value of type`;
    throw mqlError(code, `${text}: ${typeNameOfValue(value)}`);
  }
  const text = `$range requires ${article} ${which} value that can be represented as a`;
  throw mqlError(code + 1, `${text} 32-bit integer, found value: ${formatValueForError(value)}`);
}

function slice(values: readonly ValueOrMissing[], { scope }: OperatorCallContext): ValueOrMissing {
  if (values.some(isNullish)) return null;
  const [array] = values;
  if (!isArray(array)) {
    const text = "First argument to $slice must be an array, but is of type";
    throw mqlError(28724, `${text}: ${typeNameOfValue(array)}`);
  }
  scope.work.countCopies(array.length);
  const second = slicePart(values[1], "Second", 28725);
  if (values.length === 2) return second < 0 ? array.slice(second) : array.slice(0, second);
  const count = slicePart(values[2], "Third", 28727);
  if (count <= 0) throw mqlError(28729, `Third argument to $slice must be positive: ${count}`);
  const start = second < 0 ? Math.max(0, array.length + second) : second;
  return array.slice(start, start + count);
}

function slicePart(value: ValueOrMissing, which: string, code: number): number {
  const part = toInt32IfExact(value);
  if (part !== undefined) return part;
  if (!isNumeric(value)) {
    const text = `${which} argument to $slice must be numeric, but is of type`;
    throw mqlError(code, `${text}: ${typeNameOfValue(value)}`);
  }
  const text = `${which} argument to $slice can't be represented as a 32-bit integer`;
  throw mqlError(code + 1, `${text}: ${formatValueForError(value)}`);
}

function toObject(array: ValueOrMissing): ValueOrMissing {
  if (isNullish(array)) return null;
  if (!isArray(array)) {
    throw mqlError(
      40386,
      `$arrayToObject requires an array input, found: ${typeNameOfValue(array)}`,
    );
  }
  const result = new Map<string, BsonValue>();
  const [first] = array;
  if (first !== undefined && !isArray(first) && !isDocument(first)) {
    throw mqlError(
      40398,
      `Unrecognised input type format for $arrayToObject: ${typeNameOfValue(first)}`,
    );
  }
  const visit = (at: number): void => {
    const element = array[at] as BsonValue;
    const [key, value] = isArray(first) ? pairIn(element) : entryIn(element);
    if (key.includes("\0")) {
      throw mqlError(4940400, "Key field cannot contain an embedded null byte");
    }
    result.set(key, value);
    countCpuWork(4 + (key.length >> 5));
  };
  return interruptibleLoop(array.length, visit, () => result);
}

type Entry = readonly [key: string, value: BsonValue];

const inconsistent = [
  "$arrayToObject requires a consistent input format.",
  "Elements must all be arrays or all be objects.",
].join(" ");

function pairIn(element: BsonValue): Entry {
  if (!isArray(element)) {
    throw mqlError(
      40396,
      `${inconsistent} Array was detected, now found: ${typeNameOfValue(element)}`,
    );
  }
  const [key, value] = element;
  if (element.length !== 2 || value === undefined) {
    const text = "$arrayToObject requires an array of size 2 arrays,found array of size";
    throw mqlError(40397, `${text}: ${element.length}`);
  }
  if (typeof key === "string") return [key, value];
  const text = "$arrayToObject requires an array of key-value pairs, where the key must be of type";
  throw mqlError(40395, `${text} string. Found key type: ${typeNameOfValue(key)}`);
}

function entryIn(element: BsonValue): Entry {
  if (!isDocument(element)) {
    throw mqlError(
      40391,
      `${inconsistent} Object was detected, now found: ${typeNameOfValue(element)}`,
    );
  }
  const text = "$arrayToObject requires an object";
  if (element.size !== 2) {
    const found = `Found incorrect number of keys:${element.size}`;
    throw mqlError(40392, `${text} keys of 'k' and 'v'. ${found}`);
  }
  const key = element.get("k");
  const value = element.get("v");
  if (key === undefined || value === undefined) {
    const found = `Missing either or both keys from: ${formatValueForError(element)}`;
    throw mqlError(40393, `${text} with keys 'k' and 'v'. ${found}`);
  }
  if (typeof key === "string") return [key, value];
  const found = `must be of type string. Found type: ${typeNameOfValue(key)}`;
  throw mqlError(40394, `${text} with keys 'k' and 'v', where the value of 'k' ${found}`);
}
