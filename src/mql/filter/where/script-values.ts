/** Implements JavaScript's operators and a few of its methods on BSON values, for $where. */
import { toDouble } from "../../../bson/arithmetic.ts";
import {
  BsonDate,
  BsonRegex,
  isArray,
  isDocument,
  isNumeric,
  ObjectId,
  typeNameOfValue,
} from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { checkStringLength } from "../../expression/expression-limits.ts";
import { mqlError } from "../../mql-error.ts";
import { compilePattern } from "../../pattern.ts";

export type ScriptValue = BsonValue | undefined;

export function scriptError(text: string): Error {
  return mqlError("JSInterpreterFailure", text);
}

/** Converts any BSON number to a JavaScript number, and returns other values unchanged. */
function plain(value: ScriptValue): ScriptValue {
  return isNumeric(value) ? toDouble(value) : value;
}

export function isTruthy(value: ScriptValue): boolean {
  const given = plain(value);
  return typeof given === "number" ? given !== 0 && !Number.isNaN(given) : Boolean(given);
}

export function toNumber(value: ScriptValue): number {
  if (isNumeric(value)) return toDouble(value);
  if (value instanceof BsonDate) return Number(value.ms);
  return typeof value === "object" && value !== null ? Number.NaN : Number(value);
}

function textOf(value: ScriptValue): string {
  const given = plain(value);
  if (given instanceof ObjectId) return `ObjectId("${given.hex}")`;
  if (typeof given !== "object" || given === null) return String(given);
  throw scriptError(`TypeError: a value of type ${typeNameOfValue(given)} has no text in $where`);
}

/** Implements the === operator. */
export function strictEquals(a: ScriptValue, b: ScriptValue): boolean {
  return plain(a) === plain(b);
}

/** Implements the == operator. */
export function looseEquals(a: ScriptValue, b: ScriptValue): boolean {
  const left = plain(a) ?? null;
  const right = plain(b) ?? null;
  if (left === null || right === null || typeof left === typeof right) return left === right;
  return toNumber(left) === toNumber(right);
}

export function isLess(a: ScriptValue, b: ScriptValue): boolean {
  return typeof a === "string" && typeof b === "string" ? a < b : toNumber(a) < toNumber(b);
}

export function isLessOrEqual(a: ScriptValue, b: ScriptValue): boolean {
  return typeof a === "string" && typeof b === "string" ? a <= b : toNumber(a) <= toNumber(b);
}

export function addOrConcat(a: ScriptValue, b: ScriptValue): ScriptValue {
  if (typeof a !== "string" && typeof b !== "string") return toNumber(a) + toNumber(b);
  const left = textOf(a);
  const right = textOf(b);
  checkStringLength(left.length + right.length, "$where");
  return left + right;
}

export function typeOfValue(value: ScriptValue): string {
  return typeof plain(value);
}

export function getScriptProperty(target: ScriptValue, name: ScriptValue): ScriptValue {
  const key = textOf(name);
  if (target === undefined || target === null) {
    throw scriptError(`TypeError: can't access property "${key}" of ${String(target)}`);
  }
  if (isDocument(target)) return target.get(key);
  if (typeof target === "string" || isArray(target)) {
    return key === "length" ? target.length : target[Number(key)];
  }
  return target instanceof ObjectId && key === "str" ? target.hex : undefined;
}

type Method<T> = (target: T, argument: ScriptValue) => ScriptValue;

const stringMethods: Readonly<Record<string, Method<string>>> = {
  charAt: (text, at) => text.charAt(toNumber(at ?? 0)),
  endsWith: (text, end) => text.endsWith(textOf(end)),
  includes: (text, part) => text.includes(textOf(part)),
  indexOf: (text, part) => text.indexOf(textOf(part)),
  match: (text, regex) => (regex instanceof BsonRegex && isMatch(regex, text) ? [text] : null),
  startsWith: (text, start) => text.startsWith(textOf(start)),
  toLowerCase: (text) => text.toLowerCase(),
  toUpperCase: (text) => text.toUpperCase(),
  trim: (text) => text.trim(),
};

const arrayMethods: Readonly<Record<string, Method<readonly BsonValue[]>>> = {
  includes: (values, value) => values.some((each) => strictEquals(each, value)),
  indexOf: (values, value) => values.findIndex((each) => strictEquals(each, value)),
};

const dateMethods: Readonly<Record<string, Method<Date>>> = {
  getDate: (date) => date.getUTCDate(),
  getDay: (date) => date.getUTCDay(),
  getFullYear: (date) => date.getUTCFullYear(),
  getHours: (date) => date.getUTCHours(),
  getMinutes: (date) => date.getUTCMinutes(),
  getMonth: (date) => date.getUTCMonth(),
  getTime: (date) => date.getTime(),
};

/** Caches compiled patterns, so that they are not compiled again for each document. */
const patterns = new WeakMap<BsonRegex, ReturnType<typeof compilePattern>>();

function isMatch(regex: BsonRegex, text: string): boolean {
  const pattern = patterns.get(regex) ?? compilePattern(regex);
  patterns.set(regex, pattern);
  return pattern.test(text);
}

/** Calls a built-in method, which takes at most one argument. */
export function callMethod(target: ScriptValue, name: string, argument: ScriptValue): ScriptValue {
  if (name === "toString") return textOf(target);
  let method: (() => ScriptValue) | undefined;
  const own = <T>(methods: Readonly<Record<string, Method<T>>>, value: T): void => {
    const found = Object.hasOwn(methods, name) ? methods[name] : undefined;
    method = found && (() => found(value, argument));
  };
  if (typeof target === "string") own(stringMethods, target);
  else if (isArray(target)) own(arrayMethods, target);
  else if (target instanceof BsonDate) own(dateMethods, new Date(Number(target.ms)));
  else if (target instanceof BsonRegex && name === "test") {
    method = () => isMatch(target, textOf(argument));
  }
  if (method !== undefined) return method();
  const type = target === undefined ? "undefined" : typeNameOfValue(target);
  throw scriptError(`TypeError: $where knows no method ${name}() of values of type ${type}`);
}
