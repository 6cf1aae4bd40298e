/**
 * Implements Lua's operators with their coercions, metamethods and errors. `site` is the source
 * location for errors, and is omitted when a library function is the caller.
 */
import { callLuaValue, callFromLibrary, describeOperand, findMetamethod } from "./calls.ts";
import { chargeAllocation, chargeSteps, chargeStepsForBytes } from "./meter.ts";
import { coerceToLuaNumber, coerceToLuaString } from "./numbers.ts";
import { luaErrorAt } from "./state.ts";
import type { LuaError, SourceLocation } from "./state.ts";
import { firstResult, isFunction, isTruthy, Table, typeName } from "./values.ts";
import type { Value } from "./values.ts";

const METATABLE_CHAIN_MAX = 100;
export const STRING_OVERHEAD_BYTES = 32;
/**
 * The longest string that V8 may concatenate lazily. Longer ones are copied, so that they count as
 * heap.
 */
const LAZY_BYTES_MAX = 256;
export const readOnlyTableMessage = "Attempt to modify a readonly table";

type Binary<T> = (left: Value, right: Value, site?: SourceLocation) => T;

function callHandler(handler: Value, args: Value[], site: SourceLocation | undefined): Value {
  if (site === undefined) return firstResult(callFromLibrary(handler, args));
  return firstResult(callLuaValue(handler, args, isFunction(handler) ? site : unnamed(site)));
}

function unnamed(site: SourceLocation | undefined): SourceLocation | undefined {
  return site && { chunk: site.chunk, line: site.line, operands: [] };
}

function notIndexable(value: Value, site: SourceLocation | undefined): LuaError {
  return luaErrorAt(site, `attempt to index ${describeOperand(value, site)}`);
}

export function getIndexedValue(base: Value, key: Value, site?: SourceLocation): Value {
  for (let object = base, hops = 0; hops < METATABLE_CHAIN_MAX; hops++) {
    if (object instanceof Table) {
      const value = object.get(key);
      if (value !== undefined || object.metatable === undefined) return value;
    }
    chargeSteps(2);
    const handler = findMetamethod(object, "__index");
    if (isFunction(handler)) return callHandler(handler, [object, key], site);
    if (handler === undefined) {
      if (object instanceof Table) return undefined;
      throw notIndexable(object, hops === 0 ? site : unnamed(site));
    }
    object = handler;
  }
  throw luaErrorAt(site, "loop in gettable");
}

export function checkTableKey(key: Value, site?: SourceLocation): void {
  if (key === undefined) throw luaErrorAt(site, "table index is nil");
  if (Number.isNaN(key)) throw luaErrorAt(site, "table index is NaN");
}

/** Returns a function that performs `base[key] = value` and reports errors at `site`. */
export function createFieldAssigner(
  site: SourceLocation,
): (base: Value, key: Value, value: Value) => unknown {
  return (base, key, value) => {
    for (let object = base, hops = 0; hops < METATABLE_CHAIN_MAX; hops++) {
      const handler = findMetamethod(object, "__newindex");
      if (object instanceof Table) {
        if (object.isReadOnly) throw luaErrorAt(site, readOnlyTableMessage);
        checkTableKey(key, site);
        if (handler === undefined || object.get(key) !== undefined) return object.set(key, value);
      }
      if (handler === undefined) throw notIndexable(object, hops === 0 ? site : unnamed(site));
      if (isFunction(handler)) return callHandler(handler, [object, key, value], site);
      chargeSteps(2);
      object = handler;
    }
    throw luaErrorAt(site, "loop in settable");
  };
}

/** C's pow(), which differs from `**` where the base is 1 or -1. */
export function powLikeC(base: number, exponent: number): number {
  if (base === 1 || (base === -1 && Math.abs(exponent) === Infinity)) return 1;
  // V8 misses the nearest double for some powers of ten, which scripts use for rounding.
  if (base === 10 && (exponent | 0) === exponent) return Number(`1e${exponent}`);
  return base ** exponent;
}

function arithmetic(event: string, compute: (a: number, b: number) => number): Binary<Value> {
  return (left, right, site) => {
    const a = coerceToLuaNumber(left);
    const b = coerceToLuaNumber(right);
    if (a !== undefined && b !== undefined) return compute(a, b);
    const handler = findMetamethod(left, event) ?? findMetamethod(right, event);
    if (handler !== undefined) return callHandler(handler, [left, right], site);
    const culprit = a === undefined ? describeOperand(left, site) : describeOperand(right, site, 1);
    throw luaErrorAt(site, `attempt to perform arithmetic on ${culprit}`);
  };
}

export const add = arithmetic("__add", (a, b) => a + b);
export const subtract = arithmetic("__sub", (a, b) => a - b);
export const multiply = arithmetic("__mul", (a, b) => a * b);
export const divide = arithmetic("__div", (a, b) => a / b);
export const modulo = arithmetic("__mod", (a, b) => a - Math.floor(a / b) * b);
export const exponentiate = arithmetic("__pow", powLikeC);
/**
 * Implements unary minus. The operand is passed twice, as Lua passes it to the __unm metamethod.
 */
export const negate = arithmetic("__unm", (a) => -a);

export function concatenate(left: Value, right: Value, site: SourceLocation): Value {
  const a = coerceToLuaString(left);
  const b = coerceToLuaString(right);
  if (a !== undefined && b !== undefined) {
    const bytes = a.length + b.length;
    chargeAllocation(STRING_OVERHEAD_BYTES + bytes);
    return bytes <= LAZY_BYTES_MAX ? a + b : [a, b].join("");
  }
  const handler = findMetamethod(left, "__concat") ?? findMetamethod(right, "__concat");
  if (handler !== undefined) return callHandler(handler, [left, right], site);
  const culprit = a === undefined ? describeOperand(left, site) : describeOperand(right, site, 1);
  throw luaErrorAt(site, `attempt to concatenate ${culprit}`);
}

export function lengthOf(value: Value, site: SourceLocation): number {
  if (typeof value === "string" || value instanceof Table) return value.length;
  throw luaErrorAt(site, `attempt to get length of ${describeOperand(value, site)}`);
}

export function rawEquals(left: Value, right: Value): boolean {
  if (typeof left === "string" && typeof right === "string" && left.length === right.length) {
    chargeStepsForBytes(left.length);
  }
  return left === right;
}

export function equals(left: Value, right: Value, site: SourceLocation): boolean {
  if (!(left instanceof Table) || left === right) return rawEquals(left, right);
  const handler = sharedHandler(left, right, "__eq");
  return handler !== undefined && isTruthy(callHandler(handler, [left, right], site));
}

export function isLess(left: Value, right: Value, site?: SourceLocation): boolean {
  if (typeof left === "number" && typeof right === "number") return left < right;
  if (typeof left === "string" && typeof right === "string") {
    chargeStepsForBytes(Math.min(left.length, right.length));
    return left < right;
  }
  const handler = sharedHandler(left, right, "__lt");
  if (handler === undefined) throw notComparable(left, right, site);
  return isTruthy(callHandler(handler, [left, right], site));
}

export function isLessOrEqual(left: Value, right: Value, site: SourceLocation): boolean {
  if (typeof left === "number" && typeof right === "number") return left <= right;
  if (typeof left === "string" && typeof right === "string") return !isLess(right, left);
  const handler = sharedHandler(left, right, "__le");
  if (handler !== undefined) return isTruthy(callHandler(handler, [left, right], site));
  if (sharedHandler(left, right, "__lt") === undefined) throw notComparable(left, right, site);
  return !isLess(right, left, site);
}

function sharedHandler(left: Value, right: Value, event: string): Value {
  const handler = findMetamethod(left, event);
  return handler === findMetamethod(right, event) ? handler : undefined;
}

function notComparable(left: Value, right: Value, site: SourceLocation | undefined): LuaError {
  const a = typeName(left);
  const b = typeName(right);
  return luaErrorAt(site, `attempt to compare ${a === b ? `two ${a} values` : `${a} with ${b}`}`);
}
