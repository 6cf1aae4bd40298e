/** Checks of the arguments of library functions, with Lua's error messages. `at` counts from 0. */
import { toInteger, coerceToLuaNumber, coerceToLuaString } from "../runtime/numbers.ts";
import { readOnlyTableMessage } from "../runtime/operators.ts";
import { libraryCallError, LuaError, luaRunState } from "../runtime/state.ts";
import { isFunction, Table, typeName } from "../runtime/values.ts";
import type { NativeFunction, Value } from "../runtime/values.ts";

export type Arguments = readonly Value[];
export type LibraryFunctions = Readonly<Record<string, NativeFunction>>;

/** The maximum number of arguments plus results of a library function, as in Lua. */
export const ARGUMENTS_AND_RESULTS_MAX = 8_000;

export function badArgumentError(at: number, reason: string): LuaError {
  const { kind, name = "?" } = luaRunState.site?.operands[0] ?? {};
  const position = kind === "method" ? at : at + 1;
  if (position === 0) return libraryCallError(`calling '${name}' on bad self (${reason})`);
  return libraryCallError(`bad argument #${position} to '${name}' (${reason})`);
}

export function throwWrongType(args: Arguments, at: number, expected: string): never {
  const actual = at < args.length ? typeName(args[at]) : "no value";
  throw badArgumentError(at, `${expected} expected, got ${actual}`);
}

export function requiredArgument(args: Arguments, at: number): Value {
  if (at >= args.length) throw badArgumentError(at, "value expected");
  return args[at];
}

export function numberArgument(args: Arguments, at: number): number {
  return coerceToLuaNumber(args[at]) ?? throwWrongType(args, at, "number");
}

export function integerArgument(args: Arguments, at: number, fallback?: number): number {
  if (args[at] === undefined && fallback !== undefined) return fallback;
  return toInteger(numberArgument(args, at));
}

export function int32Argument(args: Arguments, at: number, fallback?: number): number {
  return integerArgument(args, at, fallback) | 0;
}

export function stringArgument(args: Arguments, at: number, fallback?: string): string {
  if (args[at] === undefined && fallback !== undefined) return fallback;
  return coerceToLuaString(args[at]) ?? throwWrongType(args, at, "string");
}

export function tableArgument(args: Arguments, at: number): Table {
  const value = args[at];
  return value instanceof Table ? value : throwWrongType(args, at, "table");
}

export function functionArgument(args: Arguments, at: number): Value {
  return isFunction(args[at]) ? args[at] : throwWrongType(args, at, "function");
}

export function requireWritableTable(table: Table): Table {
  if (table.isReadOnly) throw new LuaError(readOnlyTableMessage);
  return table;
}
