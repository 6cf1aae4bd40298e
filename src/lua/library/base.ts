/** Implements the Lua base functions that Redis provides. */
import { callBack, metamethod, metatableOf, protect } from "../runtime/calls.ts";
import { allocate, meter, spend } from "../runtime/meter.ts";
import { beforeZero, toNumber, toText, trimSpace } from "../runtime/numbers.ts";
import { checkKey, rawEquals } from "../runtime/operators.ts";
import { libraryError, LuaError, perRun, state, withPosition } from "../runtime/state.ts";
import {
  firstOf,
  isFunction,
  isTruthy,
  listOf,
  noValues,
  Table,
  typeName,
  VALUE_BYTES,
} from "../runtime/values.ts";
import type { Results, Value } from "../runtime/values.ts";
import {
  badArgument,
  int32At,
  stringAt,
  tableAt,
  valueAt,
  VALUES_MAX,
  writable,
} from "./arguments.ts";
import type { Arguments, Functions } from "./arguments.ts";

const ADDRESS_BYTES = 400;
/**
 * Fake addresses for tostring(). They are assigned in order of first use, to keep runs
 * deterministic.
 */
const addresses = perRun(() => new Map<Value, number>());

export const baseFunctions: Functions = {
  assert: (args) => {
    if (isTruthy(valueAt(args, 0))) return args;
    throw libraryError(beforeZero(stringAt(args, 1, "assertion failed!")));
  },
  collectgarbage,
  error,
  gcinfo: () => Math.floor(meter.allocatedBytes / 1024),
  getmetatable: (args) => {
    const metatable = metatableOf(valueAt(args, 0));
    const substitute = metatable?.get("__metatable");
    return substitute === undefined ? metatable : substitute;
  },
  ipairs: (args) => [nextItem, tableAt(args, 0), 0],
  next,
  pairs: (args) => [next, tableAt(args, 0), undefined],
  pcall,
  rawequal: (args) => rawEquals(valueAt(args, 0), valueAt(args, 1)),
  rawget: (args) => tableAt(args, 0).get(valueAt(args, 1)),
  rawset: (args) => {
    const table = tableAt(args, 0);
    const key = valueAt(args, 1);
    const value = valueAt(args, 2);
    checkKey(key);
    return writable(table).set(key, value);
  },
  select,
  setmetatable,
  tonumber,
  tostring,
  type: (args) => typeName(valueAt(args, 0)),
  unpack,
  xpcall,
};

/** Scripts have no control over the garbage collector. */
function collectgarbage(args: Arguments): Results {
  const option = stringAt(args, 0, "collect");
  if (option === "count") return meter.allocatedBytes / 1024;
  if (option === "step") return true;
  if (["collect", "stop", "restart", "setpause", "setstepmul"].includes(option)) return 0;
  throw badArgument(0, `invalid option '${option}'`);
}

function error(args: Arguments): never {
  const level = int32At(args, 1, 1);
  const message = toText(args[0]);
  if (message === undefined || level <= 0) throw new LuaError(args[0]);
  const site = level === 1 ? state.site : state.callers[meter.depth - level + 1];
  throw new LuaError(withPosition(message, site));
}

function next(args: Arguments): Results {
  const table = tableAt(args, 0);
  const position = table.positionAfter(args[1]);
  if (position < 0) throw new LuaError("invalid key to 'next'");
  return table.entryFrom(position);
}

function nextItem(args: Arguments): Results {
  const key = int32At(args, 1) + 1;
  const value = tableAt(args, 0).get(key);
  return value === undefined ? noValues : [key, value];
}

/**
 * Implements pcall(). As in Redis, a caught error table {err = text} is returned as just its text.
 */
function pcall(args: Arguments): Results {
  const callee = valueAt(args, 0);
  const outcome = protect(() => callBack(callee, args.slice(1)));
  if (!(outcome instanceof LuaError)) return succeeded(outcome);
  const { value } = outcome;
  const text = value instanceof Table ? value.get("err") : undefined;
  return [false, toText(text) === undefined ? value : text];
}

function xpcall(args: Arguments): Results {
  const handler = valueAt(args, 1);
  const outcome = protect(() => callBack(args[0], []));
  if (!(outcome instanceof LuaError)) return succeeded(outcome);
  const handled = isFunction(handler) ? protect(() => callBack(handler, [outcome.value])) : outcome;
  return [false, handled instanceof LuaError ? "error in error handling" : firstOf(handled)];
}

function succeeded(results: Results): Results {
  const values = listOf(results);
  spend(values.length);
  return [true, ...values];
}

function select(args: Arguments): Results {
  if (typeof args[0] === "string" && args[0].startsWith("#")) return args.length - 1;
  const position = int32At(args, 0);
  const start = position < 0 ? args.length + position : position;
  if (start < 1) throw badArgument(0, "index out of range");
  return args.slice(start);
}

function setmetatable(args: Arguments): Results {
  const table = tableAt(args, 0);
  const metatable = args[1];
  if (args.length < 2 || (metatable !== undefined && !(metatable instanceof Table))) {
    throw badArgument(1, "nil or table expected");
  }
  if (metamethod(table, "__metatable") !== undefined) {
    throw libraryError("cannot change a protected metatable");
  }
  writable(table).metatable = metatable;
  return table;
}

function tonumber(args: Arguments): Results {
  const base = int32At(args, 1, 10);
  if (base === 10) return toNumber(valueAt(args, 0));
  const given = stringAt(args, 0);
  if (base < 2 || base > 36) throw badArgument(1, "base out of range");
  spend(10 * given.length);
  // Mimic C's strtoul(), which saturates on overflow and wraps negative numbers around 2^64.
  const text = trimSpace(beforeZero(given));
  const digits = text.replace(base === 16 ? /^[+-]?(?:0x)?/i : /^[+-]?/, "");
  for (const digit of digits) if (Number.isNaN(Number.parseInt(digit, base))) return undefined;
  if (digits === "") return undefined;
  const size = Number.parseInt(digits, base);
  if (size >= 2 ** 64) return 2 ** 64;
  return text.startsWith("-") && size > 0 ? 2 ** 64 - size : size;
}

export function tostring(args: Arguments): Value {
  const value = valueAt(args, 0);
  const text = toText(value);
  if (text !== undefined) return text;
  if (value === undefined || typeof value === "boolean") return String(value ?? "nil");
  if (value === null) return "userdata: (nil)";
  const handler = metamethod(value, "__tostring");
  if (handler !== undefined) return firstOf(callBack(handler, [value]));
  allocate(ADDRESS_BYTES);
  const known = addresses();
  const address = known.get(value) ?? known.size + 1;
  known.set(value, address);
  return `${typeName(value)}: 0x${address.toString(16).padStart(12, "0")}`;
}

function unpack(args: Arguments): Results {
  const table = tableAt(args, 0);
  const first = int32At(args, 1, 1);
  const count = int32At(args, 2, table.length) - first + 1;
  if (count <= 0) return noValues;
  if (count + args.length > VALUES_MAX) throw libraryError("too many results to unpack");
  allocate(VALUE_BYTES * count);
  const values: Value[] = [];
  for (let at = 0; at < count; at++) values.push(table.get(first + at));
  return values;
}
