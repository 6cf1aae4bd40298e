/** Operators on strings, apart from regular expressions. */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import { compareUtf8 } from "../../../bson/compare.ts";
import { mqlError } from "../../mql-error.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  shouldYieldToEventLoop,
  trackRetainedBytes,
} from "../../pauses.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { Pausable } from "../../steps.ts";
import { countCodePoints, offsetOfCodePoint } from "../code-points.ts";
import {
  defineBinaryOperator,
  defineNamedArgsOperator,
  defineUnaryOperator,
  defineVariadicOperator,
} from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { coerceToString } from "../text-of-value.ts";
import { toInt32IfExact } from "../integer-argument.ts";
import { checkElementCount, checkStringLength } from "../expression-limits.ts";
import { parseIndexOfBounds } from "./array-operators.ts";

export const stringOperators: OperatorTable = {
  $concat: defineVariadicOperator(concatenated),
  $toLower: defineUnaryOperator((value, call) =>
    inCase(countedText(coerceToString(value), call), lowerCase),
  ),
  $toUpper: defineUnaryOperator((value, call) =>
    inCase(countedText(coerceToString(value), call), upperCase),
  ),
  $strcasecmp: defineBinaryOperator((a, b) =>
    compareWithoutCase(coerceToString(a), coerceToString(b)),
  ),
  $strLenBytes: length(34473, (text) => Buffer.byteLength(text)),
  $strLenCP: length(34471, countCodePoints),
  $substr: defineVariadicOperator(bytesWithin, { min: 3, max: 3 }),
  $substrBytes: defineVariadicOperator(bytesWithin, { min: 3, max: 3 }),
  $substrCP: defineVariadicOperator(pointsWithin, { min: 3, max: 3 }),
  $indexOfBytes: defineVariadicOperator(indexOfBytes, { min: 2, max: 4 }),
  $indexOfCP: defineVariadicOperator(indexOfPoint, { min: 2, max: 4 }),
  $split: defineBinaryOperator(split),
  $trim: trimming("both"),
  $ltrim: trimming("start"),
  $rtrim: trimming("end"),
  $replaceOne: replacing((text, find, by) => {
    const at = text.indexOf(find);
    if (at < 0) return text;
    checkStringLength(text.length - find.length + by.length, "$replaceOne");
    return text.slice(0, at) + by + text.slice(at + find.length);
  }),
  $replaceAll: replacing((text, find, by) =>
    finishOperatorInterruptibly(replacedAll(text, find, by)),
  ),
};

/**
 * The number of characters that are processed between two checks of whether to yield to the event
 * loop.
 */
const PIECE_LENGTH = 8_192;
/** The estimated memory use of a short string in an array. */
const PART_BYTES = 40;

/** Counts the length of `text` as work and returns it unchanged. */
function countedText(text: string, { scope }: OperatorCallContext): string {
  scope.work.countCopies(text.length);
  return text;
}

function concatenated(
  values: readonly ValueOrMissing[],
  { name, scope }: OperatorCallContext,
): ValueOrMissing {
  let text = "";
  for (const value of values) {
    if (isNullish(value)) return null;
    if (typeof value !== "string") {
      throw mqlError(16702, `$concat only supports strings, not ${typeNameOfValue(value)}`);
    }
    text += value;
    checkStringLength(text.length, name);
  }
  scope.work.countCopies(text.length);
  return text;
}

function pieceOf(text: string, at: number): string {
  return text.slice(at * PIECE_LENGTH, (at + 1) * PIECE_LENGTH);
}

function inCase(text: string, change: (text: string) => string): ValueOrMissing {
  if (text.length <= PIECE_LENGTH) return change(text);
  let result = "";
  const visit = (at: number): void => void (result += change(pieceOf(text, at)));
  return interruptibleLoop(Math.ceil(text.length / PIECE_LENGTH), visit, () => result);
}

function compareWithoutCase(a: string, b: string): ValueOrMissing {
  let order = 0;
  const visit = (at: number): boolean => {
    order = compareUtf8(upperCase(pieceOf(a, at)), upperCase(pieceOf(b, at)));
    return order !== 0;
  };
  const pieces = Math.ceil(Math.max(a.length, b.length) / PIECE_LENGTH);
  return interruptibleLoop(pieces, visit, () => Math.sign(order));
}

function* replacedAll(text: string, find: string, by: string): Pausable<string> {
  let result = "";
  // The parts are joined in batches, because a string built by millions of appends takes much more
  // memory.
  let parts: string[] = [];
  let from = 0;
  let total = text.length;
  for (let at = text.indexOf(find); at >= 0;) {
    checkStringLength((total += by.length - find.length), "$replaceAll");
    if (parts.push(text.slice(from, at), by) >= PIECE_LENGTH) {
      result += parts.join("");
      parts = [];
    }
    from = at + find.length;
    // An empty search string matches before each character and at the end.
    if (find !== "") at = text.indexOf(find, from);
    else at = at < text.length ? at + pointLength(text, at) : -1;
    countCpuWork(2 + (by.length >> 5));
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return result + parts.join("") + text.slice(from);
}

/** Returns the number of UTF-16 code units in the code point at `at`. */
function pointLength(text: string, at: number): number {
  return (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
}

/** Converts only ASCII letters, as MongoDB does. */
function lowerCase(text: string): string {
  countCpuWork(text.length);
  if (isAscii(text)) return text.toLowerCase();
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

function upperCase(text: string): string {
  countCpuWork(text.length);
  if (isAscii(text)) return text.toUpperCase();
  return text.replaceAll(/[a-z]+/g, (letters) => letters.toUpperCase());
}

function isAscii(text: string): boolean {
  return Buffer.byteLength(text) === text.length;
}

function length(code: number, measure: (text: string) => number): OperatorCompiler {
  return defineUnaryOperator((value, call) => {
    if (typeof value === "string") return measure(countedText(value, call));
    throw mqlError(
      code,
      `${call.name} requires a string argument, found: ${typeNameOfValue(value)}`,
    );
  });
}

function bytesWithin(
  [value, start, count]: readonly ValueOrMissing[],
  call: OperatorCallContext,
): ValueOrMissing {
  const { name } = call;
  const bytes = Buffer.from(countedText(coerceToString(value), call));
  const from = positionOf(start, `${name}:  starting index`, 16034);
  const wanted = positionOf(count, `${name}:  length`, 16035);
  if (from < 0) {
    throw mqlError(50752, `${name}:  starting index must be non-negative (got: ${from})`);
  }
  if (from >= bytes.length) return "";
  if (isInsidePoint(bytes, from)) {
    const text = "Invalid range, starting index is a UTF-8 continuation byte.";
    throw mqlError(28656, `${name}:  ${text}`);
  }
  const end = wanted < 0 ? bytes.length : Math.min(bytes.length, from + wanted);
  if (isInsidePoint(bytes, end)) {
    const text = "Invalid range, ending index is in the middle of a UTF-8 character.";
    throw mqlError(28657, `${name}:  ${text}`);
  }
  return bytes.toString("utf8", from, end);
}

function positionOf(value: ValueOrMissing, what: string, code: number): number {
  if (isNumeric(value)) return Math.trunc(toDouble(value)) || 0;
  throw mqlError(code, `${what} must be a numeric type (is BSON type ${typeNameOfValue(value)})`);
}

function isInsidePoint(bytes: Buffer, at: number): boolean {
  return ((bytes[at] ?? 0) & 0xc0) === 0x80;
}

function pointsWithin(
  [value, start, count]: readonly ValueOrMissing[],
  call: OperatorCallContext,
): ValueOrMissing {
  const { name } = call;
  const text = countedText(coerceToString(value), call);
  const from = pointOf(start, `${name}: starting index`, 34450);
  const wanted = pointOf(count, `${name}: length`, 34452);
  if (wanted < 0) throw mqlError(34454, `${name}: length must be a nonnegative integer.`);
  if (from < 0) {
    throw mqlError(34455, `${name}: the starting index must be nonnegative integer.`);
  }
  const rest = text.slice(offsetOfCodePoint(text, from));
  return rest.slice(0, offsetOfCodePoint(rest, wanted));
}

function pointOf(value: ValueOrMissing, what: string, code: number): number {
  if (!isNumeric(value)) {
    throw mqlError(code, `${what} must be a numeric type (is BSON type ${typeNameOfValue(value)})`);
  }
  const point = toInt32IfExact(value);
  if (point !== undefined) return point;
  const text = "cannot be represented as a 32-bit integral value";
  throw mqlError(code + 1, `${what} ${text}: ${formatValueForError(value)}`);
}

/**
 * Validates and returns the string and the substring to find. Returns undefined if the string is
 * null or missing.
 */
function searched(
  [text, wanted]: readonly ValueOrMissing[],
  call: OperatorCallContext,
  code: number,
): readonly [string, string] | undefined {
  if (isNullish(text)) return undefined;
  const { name } = call;
  if (typeof text !== "string") {
    const message = `${name} requires a string as the first argument, found`;
    throw mqlError(code, `${message}: ${typeNameOfValue(text)}`);
  }
  if (typeof wanted !== "string") {
    const message = `${name} requires a string as the second argument, found`;
    throw mqlError(code + 1, `${message}: ${typeNameOfValue(wanted)}`);
  }
  return [countedText(text, call), wanted];
}

function indexOfBytes(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): ValueOrMissing {
  const texts = searched(values, call, 40091);
  if (texts === undefined) return null;
  const [start, end] = parseIndexOfBounds(values.slice(2), call.name);
  const bytes = Buffer.from(texts[0]);
  const within = bytes.subarray(0, Math.min(end, bytes.length));
  return start > within.length ? -1 : within.indexOf(texts[1], start, "utf8");
}

function indexOfPoint(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): ValueOrMissing {
  const texts = searched(values, call, 40093);
  if (texts === undefined) return null;
  const [text, wanted] = texts;
  const [start, end] = parseIndexOfBounds(values.slice(2), call.name);
  if (start > countCodePoints(text)) return -1;
  const offset = text.indexOf(wanted, offsetOfCodePoint(text, start));
  const point = offset < 0 ? -1 : countCodePoints(text.slice(0, offset));
  return point < end ? point : -1;
}

function split(
  text: ValueOrMissing,
  separator: ValueOrMissing,
  call: OperatorCallContext,
): ValueOrMissing {
  if (isNullish(text) || isNullish(separator)) return null;
  if (typeof text !== "string") {
    const message = "$split requires an expression that evaluates to a string as a first argument";
    throw mqlError(40085, `${message}, found: ${typeNameOfValue(text)}`);
  }
  if (typeof separator !== "string") {
    const message = "$split requires an expression that evaluates to a string as a second argument";
    throw mqlError(40086, `${message}, found: ${typeNameOfValue(separator)}`);
  }
  if (separator === "") throw mqlError(40087, "$split requires a non-empty separator");
  if (countedText(text, call).length <= PIECE_LENGTH) {
    countCpuWork(text.length >> 1);
    return text.split(separator);
  }
  const parts: string[] = [];
  let from = 0;
  const visit = (): boolean => {
    const at = text.indexOf(separator, from);
    checkElementCount(parts.push(text.slice(from, at < 0 ? text.length : at)), call.name);
    trackRetainedBytes(PART_BYTES);
    from = at + separator.length;
    return at < 0;
  };
  return interruptibleLoop(text.length + 1, visit, () => parts);
}

/** The characters that $trim removes by default. */
const blanks: ReadonlySet<string> = new Set(
  "\0\t\n\v\f\r \u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a",
);

function trimming(side: "start" | "end" | "both"): OperatorCompiler {
  const codes = { notDocument: 50696, unknown: 50694, missing: 50695 };
  return defineNamedArgsOperator(
    { required: ["input"], optional: ["chars"], codes },
    (given, call) => {
      const { input, chars } = given;
      if (isNullish(input)) return null;
      if (typeof input !== "string") {
        const found = `got ${formatValueForError(input)} (of type ${typeNameOfValue(input)}) instead.`;
        throw mqlError(50699, `${call.name} requires its input to be a string, ${found}`);
      }
      const hasChars = Object.hasOwn(given, "chars");
      if (hasChars && isNullish(chars)) return null;
      if (hasChars && typeof chars !== "string") {
        const found = `got ${formatValueForError(chars)} (of type ${typeNameOfValue(chars)}) instead.`;
        throw mqlError(50700, `${call.name} requires 'chars' to be a string, ${found}`);
      }
      if (typeof chars === "string") countCpuWork(chars.length);
      const removed = typeof chars === "string" ? new Set(chars) : blanks;
      let start = 0;
      let end = countedText(input, call).length;
      let isAtStart = side !== "end";
      const visit = (): boolean => {
        if (start === end) return true;
        if (isAtStart) {
          const next = start + pointLength(input, start);
          if (removed.has(input.slice(start, next))) start = next;
          else isAtStart = false;
          return !isAtStart && side === "start";
        }
        const last = end - pointLength(input, end - 2);
        if (!removed.has(input.slice(last, end))) return true;
        end = last;
        return false;
      };
      return interruptibleLoop(input.length + 1, visit, () => input.slice(start, end));
    },
  );
}

function replacing(
  replace: (text: string, find: string, by: string) => ValueOrMissing,
): OperatorCompiler {
  const parameters = {
    required: ["input", "find", "replacement"],
    codes: { notDocument: 51751, unknown: 51750, missing: [51749, 51748, 51747] },
  } as const;
  return defineNamedArgsOperator(parameters, ({ input, find, replacement }, call) => {
    const texts = [
      replaceText(input, "input", 51746),
      replaceText(find, "find", 51745),
      replaceText(replacement, "replacement", 51744),
    ] as const;
    const [text, wanted, by] = texts;
    if (text === undefined || wanted === undefined || by === undefined) return null;
    return replace(countedText(text, call), wanted, by);

    function replaceText(value: ValueOrMissing, name: string, code: number): string | undefined {
      if (isNullish(value)) return undefined;
      if (typeof value === "string") return value;
      const message = `${call.name} requires that '${name}' be a string, found`;
      throw mqlError(code, `${message}: ${formatValueForError(value)}`);
    }
  });
}
