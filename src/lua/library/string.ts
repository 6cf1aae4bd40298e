/** Lua's string library, in the C locale. */
import { callFromLibrary } from "../runtime/calls.ts";
import { chargeAllocation, chargeSteps, chargeStepsForBytes } from "../runtime/meter.ts";
import { truncateAtNul, coerceToLuaString } from "../runtime/numbers.ts";
import { getIndexedValue, STRING_OVERHEAD_BYTES } from "../runtime/operators.ts";
import { libraryCallError } from "../runtime/state.ts";
import { firstResult, isFunction, isTruthy, noValues, Table, typeName } from "../runtime/values.ts";
import type { CallResults, Value } from "../runtime/values.ts";
import {
  badArgumentError,
  functionArgument,
  int32Argument,
  integerArgument,
  stringArgument,
  ARGUMENTS_AND_RESULTS_MAX,
} from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";
import { luaStringFormat } from "./format.ts";
import { isLower, isUpper, PatternMatcher } from "./pattern.ts";
import { luaStringToBuffer, substring, TextBuilder } from "./text-builder.ts";

const MATCHER_BYTES = 300;
/**
 * The longest needle passed to indexOf(), which cannot be interrupted and is slow for long needles.
 */
const NEEDLE_BYTES_MAX = 16;

export const stringFunctions: LibraryFunctions = {
  byte,
  char,
  dump: (args) => {
    functionArgument(args, 0);
    throw libraryCallError("unable to dump given function");
  },
  find,
  format: luaStringFormat,
  gfind: gmatch,
  gmatch,
  gsub,
  len: (args) => stringArgument(args, 0).length,
  lower: (args) => switchCase(stringArgument(args, 0), isUpper),
  match: (args) => {
    const text = stringArgument(args, 0);
    const matcher = new PatternMatcher(text, stringArgument(args, 1));
    return matcher.search(searchStart(args, text)) ? matcher.capturesOrMatch() : undefined;
  },
  rep: (args) => {
    const text = stringArgument(args, 0);
    const bytes = text.length * Math.max(0, int32Argument(args, 1));
    chargeAllocation(10 * STRING_OVERHEAD_BYTES + bytes);
    return Buffer.alloc(bytes, text, "latin1").toString("latin1");
  },
  reverse: (args) =>
    Buffer.from(luaStringToBuffer(stringArgument(args, 0)).toReversed()).toString("latin1"),
  sub: (args) => {
    const text = stringArgument(args, 0);
    const start = Math.max(absolute(integerArgument(args, 1), text), 1);
    return substring(text, start - 1, absolute(integerArgument(args, 2, -1), text));
  },
  upper: (args) => switchCase(stringArgument(args, 0), isLower),
};

/**
 * Converts a negative position, which counts from the end of the string, to one that counts from
 * the start.
 */
function absolute(position: number, { length }: string): number {
  return position < 0 ? Math.max(0, length + position + 1) : position;
}

function searchStart(args: Arguments, text: string): number {
  return Math.min(Math.max(absolute(integerArgument(args, 2, 1), text) - 1, 0), text.length);
}

function byte(args: Arguments): CallResults {
  const text = stringArgument(args, 0);
  const first = absolute(integerArgument(args, 1, 1), text);
  const end = Math.min(absolute(integerArgument(args, 2, first), text), text.length);
  const start = Math.max(first, 1) - 1;
  if (end - start + args.length > ARGUMENTS_AND_RESULTS_MAX) {
    throw libraryCallError("stack overflow (string slice too long)");
  }
  const bytes: Value[] = [];
  for (let at = start; at < end; at++) bytes.push(text.charCodeAt(at));
  chargeSteps(bytes.length);
  return bytes;
}

function char(args: Arguments): CallResults {
  const text = new TextBuilder();
  for (let at = 0; at < args.length; at++) {
    const code = int32Argument(args, at);
    if (code < 0 || code > 0xff) throw badArgumentError(at, "invalid value");
    text.add(String.fromCharCode(code));
  }
  return text.finish();
}

function switchCase(text: string, isAffected: (byte: number) => boolean): string {
  chargeSteps(text.length);
  const bytes = luaStringToBuffer(text);
  for (let at = 0; at < bytes.length; at++) {
    const code = bytes[at] as number;
    if (isAffected(code)) bytes[at] = code ^ 0x20;
  }
  return bytes.toString("latin1");
}

function find(args: Arguments): CallResults {
  const text = stringArgument(args, 0);
  const pattern = stringArgument(args, 1);
  const from = searchStart(args, text);
  chargeSteps(pattern.length);
  if (isTruthy(args[3]) || !/[$%(*+\-.?[^]/.test(truncateAtNul(pattern))) {
    return findPlain(text, pattern, from);
  }
  const matcher = new PatternMatcher(text, pattern);
  return matcher.search(from) ? [matcher.start + 1, matcher.end, ...matcher.captures()] : undefined;
}

function findPlain(text: string, needle: string, from: number): CallResults {
  const head = needle.slice(0, NEEDLE_BYTES_MAX);
  for (let at = from; ;) {
    const found = text.indexOf(head, at);
    chargeStepsForBytes((found < 0 ? text.length : found) - at);
    if (found < 0) return undefined;
    chargeSteps(needle.length);
    if (text.startsWith(needle, found)) return [found + 1, found + needle.length];
    at = found + 1;
  }
}

function gmatch(args: Arguments): CallResults {
  chargeAllocation(MATCHER_BYTES);
  const matcher = new PatternMatcher(stringArgument(args, 0), stringArgument(args, 1), false);
  let from = 0;
  return () => {
    if (!matcher.search(from)) return noValues;
    from = matcher.resumeAt;
    return matcher.capturesOrMatch();
  };
}

function gsub(args: Arguments): CallResults {
  const text = stringArgument(args, 0);
  const matcher = new PatternMatcher(text, stringArgument(args, 1));
  const countMax = Math.min(
    int32Argument(args, 3, text.length + 1),
    matcher.isAnchored ? 1 : Infinity,
  );
  const template = coerceToLuaString(args[2]);
  if (template === undefined && !isFunction(args[2]) && !(args[2] instanceof Table)) {
    throw badArgumentError(2, "string/function/table expected");
  }
  const result = new TextBuilder();
  let count = 0;
  let copied = 0;
  for (let from = 0; count < countMax && matcher.search(from); from = matcher.resumeAt) {
    result.add(text.slice(copied, matcher.start));
    if (template === undefined) result.add(replacementFrom(args[2], matcher));
    else expand(template, matcher, result);
    copied = matcher.end;
    count++;
  }
  result.add(text.slice(copied));
  return [result.finish(), count];
}

function replacementFrom(source: Value, matcher: PatternMatcher): string {
  const value = isFunction(source)
    ? firstResult(callFromLibrary(source, matcher.capturesOrMatch()))
    : getIndexedValue(source, matcher.capture(0));
  const text = isTruthy(value) ? coerceToLuaString(value) : matcher.matched;
  if (text === undefined)
    throw libraryCallError(`invalid replacement value (a ${typeName(value)})`);
  return text;
}

function expand(template: string, matcher: PatternMatcher, result: TextBuilder): void {
  let from = 0;
  for (let at = template.indexOf("%"); at >= 0; at = template.indexOf("%", from)) {
    result.add(template.slice(from, at));
    const escaped = template[at + 1] ?? "\0";
    if (escaped === "0") result.add(matcher.matched);
    else if (escaped < "1" || escaped > "9") result.add(escaped);
    else result.add(String(matcher.capture(Number(escaped) - 1)));
    from = at + 2;
  }
  result.add(template.slice(from));
}
