/** Implements the Lua base functions that Redis provides. */
import { callFromLibrary, findMetamethod, metatableOf, protectedCall } from "../runtime/calls.ts";
import { chargeAllocation, scriptUsage, chargeSteps } from "../runtime/meter.ts";
import {
  truncateAtNul,
  coerceToLuaNumber,
  coerceToLuaString,
  trimSpace,
} from "../runtime/numbers.ts";
import { checkTableKey, rawEquals } from "../runtime/operators.ts";
import {
  libraryCallError,
  LuaError,
  lazyPerRun,
  luaRunState,
  prefixWithSourceLocation,
} from "../runtime/state.ts";
import {
  firstResult,
  isFunction,
  isTruthy,
  resultsToArray,
  noValues,
  Table,
  typeName,
  BYTES_PER_ARRAY_ELEMENT,
} from "../runtime/values.ts";
import type { CallResults, Value } from "../runtime/values.ts";
import {
  badArgumentError,
  int32Argument,
  stringArgument,
  tableArgument,
  requiredArgument,
  ARGUMENTS_AND_RESULTS_MAX,
  requireWritableTable,
} from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";

const ADDRESS_BYTES = 400;
/**
 * Fake addresses for tostring(). They are assigned in order of first use, to keep runs
 * deterministic.
 */
const addresses = lazyPerRun(() => new Map<Value, number>());

export const baseFunctions: LibraryFunctions = {
  assert: (args) => {
    if (isTruthy(requiredArgument(args, 0))) return args;
    throw libraryCallError(truncateAtNul(stringArgument(args, 1, "assertion failed!")));
  },
  collectgarbage,
  error,
  gcinfo: () => Math.floor(scriptUsage.allocatedBytes / 1024),
  getmetatable: (args) => {
    const metatable = metatableOf(requiredArgument(args, 0));
    const substitute = metatable?.get("__metatable");
    return substitute === undefined ? metatable : substitute;
  },
  ipairs: (args) => [nextItem, tableArgument(args, 0), 0],
  next,
  pairs: (args) => [next, tableArgument(args, 0), undefined],
  pcall,
  rawequal: (args) => rawEquals(requiredArgument(args, 0), requiredArgument(args, 1)),
  rawget: (args) => tableArgument(args, 0).get(requiredArgument(args, 1)),
  rawset: (args) => {
    const table = tableArgument(args, 0);
    const key = requiredArgument(args, 1);
    const value = requiredArgument(args, 2);
    checkTableKey(key);
    return requireWritableTable(table).set(key, value);
  },
  select,
  setmetatable,
  tonumber,
  tostring,
  type: (args) => typeName(requiredArgument(args, 0)),
  unpack,
  xpcall,
};

/**
 * Implements collectgarbage(). It never collects, because scripts have no control over the garbage
 * collector.
 */
function collectgarbage(args: Arguments): CallResults {
  const option = stringArgument(args, 0, "collect");
  if (option === "count") return scriptUsage.allocatedBytes / 1024;
  if (option === "step") return true;
  if (["collect", "stop", "restart", "setpause", "setstepmul"].includes(option)) return 0;
  throw badArgumentError(0, `invalid option '${option}'`);
}

function error(args: Arguments): never {
  const level = int32Argument(args, 1, 1);
  const message = coerceToLuaString(args[0]);
  if (message === undefined || level <= 0) throw new LuaError(args[0]);
  const site = level === 1 ? luaRunState.site : luaRunState.callers[scriptUsage.depth - level + 1];
  throw new LuaError(prefixWithSourceLocation(message, site));
}

function next(args: Arguments): CallResults {
  const table = tableArgument(args, 0);
  const position = table.positionAfter(args[1]);
  if (position < 0) throw new LuaError("invalid key to 'next'");
  return table.entryFrom(position);
}

function nextItem(args: Arguments): CallResults {
  const key = int32Argument(args, 1) + 1;
  const value = tableArgument(args, 0).get(key);
  return value === undefined ? noValues : [key, value];
}

/**
 * Implements pcall(). As in Redis, a caught error table {err = text} is returned as just its text.
 */
function pcall(args: Arguments): CallResults {
  const callee = requiredArgument(args, 0);
  const outcome = protectedCall(() => callFromLibrary(callee, args.slice(1)));
  if (!(outcome instanceof LuaError)) return succeeded(outcome);
  const { value } = outcome;
  const text = value instanceof Table ? value.get("err") : undefined;
  return [false, coerceToLuaString(text) === undefined ? value : text];
}

function xpcall(args: Arguments): CallResults {
  const handler = requiredArgument(args, 1);
  const outcome = protectedCall(() => callFromLibrary(args[0], []));
  if (!(outcome instanceof LuaError)) return succeeded(outcome);
  const handled = isFunction(handler)
    ? protectedCall(() => callFromLibrary(handler, [outcome.value]))
    : outcome;
  return [false, handled instanceof LuaError ? "error in error handling" : firstResult(handled)];
}

function succeeded(results: CallResults): CallResults {
  const values = resultsToArray(results);
  chargeSteps(values.length);
  return [true, ...values];
}

function select(args: Arguments): CallResults {
  if (typeof args[0] === "string" && args[0].startsWith("#")) return args.length - 1;
  const position = int32Argument(args, 0);
  const start = position < 0 ? args.length + position : position;
  if (start < 1) throw badArgumentError(0, "index out of range");
  return args.slice(start);
}

function setmetatable(args: Arguments): CallResults {
  const table = tableArgument(args, 0);
  const metatable = args[1];
  if (args.length < 2 || (metatable !== undefined && !(metatable instanceof Table))) {
    throw badArgumentError(1, "nil or table expected");
  }
  if (findMetamethod(table, "__metatable") !== undefined) {
    throw libraryCallError("cannot change a protected metatable");
  }
  requireWritableTable(table).metatable = metatable;
  return table;
}

function tonumber(args: Arguments): CallResults {
  const base = int32Argument(args, 1, 10);
  if (base === 10) return coerceToLuaNumber(requiredArgument(args, 0));
  const given = stringArgument(args, 0);
  if (base < 2 || base > 36) throw badArgumentError(1, "base out of range");
  chargeSteps(10 * given.length);
  // Mimic C's strtoul(), which saturates on overflow and wraps negative numbers around 2^64.
  const text = trimSpace(truncateAtNul(given));
  const digits = text.replace(base === 16 ? /^[+-]?(?:0x)?/i : /^[+-]?/, "");
  for (const digit of digits) if (Number.isNaN(Number.parseInt(digit, base))) return undefined;
  if (digits === "") return undefined;
  const size = Number.parseInt(digits, base);
  if (size >= 2 ** 64) return 2 ** 64;
  return text.startsWith("-") && size > 0 ? 2 ** 64 - size : size;
}

export function tostring(args: Arguments): Value {
  const value = requiredArgument(args, 0);
  const text = coerceToLuaString(value);
  if (text !== undefined) return text;
  if (value === undefined || typeof value === "boolean") return String(value ?? "nil");
  if (value === null) return "userdata: (nil)";
  const handler = findMetamethod(value, "__tostring");
  if (handler !== undefined) return firstResult(callFromLibrary(handler, [value]));
  chargeAllocation(ADDRESS_BYTES);
  const known = addresses();
  const address = known.get(value) ?? known.size + 1;
  known.set(value, address);
  return `${typeName(value)}: 0x${address.toString(16).padStart(12, "0")}`;
}

function unpack(args: Arguments): CallResults {
  const table = tableArgument(args, 0);
  const first = int32Argument(args, 1, 1);
  const count = int32Argument(args, 2, table.length) - first + 1;
  if (count <= 0) return noValues;
  if (count + args.length > ARGUMENTS_AND_RESULTS_MAX)
    throw libraryCallError("too many results to unpack");
  chargeAllocation(BYTES_PER_ARRAY_ELEMENT * count);
  const values: Value[] = [];
  for (let at = 0; at < count; at++) values.push(table.get(first + at));
  return values;
}
