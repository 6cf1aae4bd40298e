/**
 * Compiles and calls function libraries: Lua code that registers callbacks.
 *
 * No Lua value outlives a call, because it could leak data to another user and would survive a
 * rollback. So each call reruns the library's top-level code. That code always registers the same
 * functions, because loading proved that it uses no commands, randomness or pcall().
 */
import { must } from "../../base/assert.ts";
import { compileLuaChunk } from "../../lua/compiler/compile.ts";
import type { Arguments } from "../../lua/library/arguments.ts";
import { createGlobals, createStrictVariableTable } from "../../lua/library/globals.ts";
import { callLuaValue, protectedCall } from "../../lua/runtime/calls.ts";
import { chargeAllocation, chargeSteps } from "../../lua/runtime/meter.ts";
import { coerceToLuaString } from "../../lua/runtime/numbers.ts";
import { LuaError, lazyPerRun } from "../../lua/runtime/state.ts";
import { isFunction, noValues, readOnlyTable, Table } from "../../lua/runtime/values.ts";
import type { Closure, NativeFunction, CallResults, Value } from "../../lua/runtime/values.ts";
import {
  throwRedisError,
  loadTimeRedisLuaMembers,
  redisLuaMembers,
  currentRedisLuaState,
} from "./redis-library.ts";
import { luaErrorMessage, invalidScriptError, knownScriptFlags } from "./script.ts";

/** Names are limited in length because they are part of row keys. */
export const FUNCTION_NAME_BYTES_MAX = 256;
const REGISTRATION_BYTES = 500;
const registerName = "redis.register_function";
const namedArguments: readonly Value[] = ["function_name", "callback", "description", "flags"];

/** A function's metadata. All strings are binary. */
export interface LuaFunctionInfo {
  readonly name: string;
  readonly description?: string | undefined;
  readonly flags: readonly string[];
}

export interface LuaFunctionLibrary {
  readonly name: string;
  readonly source: string;
  readonly functions: readonly LuaFunctionInfo[];
}

interface Registration {
  readonly info: LuaFunctionInfo;
  readonly callback: Value;
}

/**
 * The functions registered so far, by lower-case name. `open` is set only while top-level code
 * runs.
 */
const registry = lazyPerRun<{ open?: Map<string, Registration> | undefined }>(() => ({}));

const loadingGlobals = createStrictVariableTable({
  redis: createStrictVariableTable({ ...loadTimeRedisLuaMembers, register_function: register }),
});
const callingGlobals = createGlobals({
  redis: readOnlyTable({ ...redisLuaMembers, register_function: register }),
});

/**
 * Validates a library and finds its functions, or throws INVALID_ARGUMENT. Call it inside runLua().
 */
export function parseLibrary(source: string): LuaFunctionLibrary {
  const name = libraryName(source);
  const topLevel = compileLibrary(source, loadingGlobals);
  const found = protectedCall(() => registeredBy(topLevel));
  if (found instanceof LuaError) {
    throw invalidScriptError(`Error registering functions: ${luaErrorMessage(found)}`);
  }
  if (found.size === 0) throw invalidScriptError("No functions registered");
  return { name, source, functions: Array.from(found.values(), ({ info }) => info) };
}

/** Compiles a library and returns its top-level chunk. Call it inside runLua(). */
export function compileLibrary(source: string, globals = callingGlobals): Closure {
  const code = source.slice(source.indexOf("\n"));
  const topLevel = protectedCall(() => compileLuaChunk(code, "user_function", globals));
  if (!(topLevel instanceof LuaError)) return topLevel;
  throw invalidScriptError(`Error compiling function: ${coerceToLuaString(topLevel.value)}`);
}

/** Returns a native function that instantiates the library afresh and calls the named function. */
export function createFunctionEntryPoint(topLevel: Closure, name: string): NativeFunction {
  return (args) => {
    const redis = currentRedisLuaState();
    const { warn } = redis;
    // Disable logging, because top-level code should log only during FUNCTION LOAD, not on every
    // call.
    redis.warn = undefined;
    const { callback } = must(registeredBy(topLevel).get(name.toLowerCase()));
    redis.warn = warn;
    return callLuaValue(callback, args);
  };
}

function libraryName(source: string): string {
  if (!source.startsWith("#!")) throw invalidScriptError("Missing library metadata");
  const end = source.indexOf("\n");
  if (end < 0) throw invalidScriptError("Invalid library metadata");
  const [engine = "", ...options] = source.slice("#!".length, end).trimEnd().split(/\s+/, 3);
  const names = options.map((option) => {
    if (!/^name=/i.test(option))
      throw invalidScriptError(`Invalid metadata value given: ${option}`);
    return option.slice("name=".length).replace(/^(["'])(.*)\1$/, "$2");
  });
  const [name] = names;
  if (name === undefined) throw invalidScriptError("Library name was not given");
  if (names.length > 1) {
    throw invalidScriptError("Invalid metadata value, name argument was given multiple times");
  }
  const fault = findNameError(name);
  if (fault !== undefined) throw invalidScriptError(fault);
  if (engine.toLowerCase() !== "lua") throw invalidScriptError(`Engine '${engine}' not found`);
  return name;
}

/** Returns the error text for an invalid name. As in Redis, it says "Library" for functions too. */
function findNameError(name: string): string | undefined {
  if (name.length > FUNCTION_NAME_BYTES_MAX) {
    return `Name has ${name.length} bytes: expected at most ${FUNCTION_NAME_BYTES_MAX}`;
  }
  if (/^\w+$/.test(name)) return undefined;
  const allowed = "letters, numbers, or underscores(_)";
  return `Library names can only contain ${allowed} and must be at least one character long`;
}

function registeredBy(topLevel: Closure): ReadonlyMap<string, Registration> {
  const found = (registry().open = new Map<string, Registration>());
  callLuaValue(topLevel, []);
  registry().open = undefined;
  return found;
}

function register(args: Arguments): CallResults {
  const { open } = registry();
  if (open === undefined)
    throwRedisError(`${registerName} can only be called on FUNCTION LOAD command`);
  if (args.length < 1 || args.length > 2)
    throwRedisError(`wrong number of arguments to ${registerName}`);
  chargeAllocation(REGISTRATION_BYTES);
  const registration = args.length === 1 ? fromNamed(args) : fromPositional(args);
  const fault = findNameError(registration.info.name);
  if (fault !== undefined) throwRedisError(fault);
  const name = registration.info.name.toLowerCase();
  if (open.has(name)) throwRedisError("Function already exists in the library");
  open.set(name, registration);
  return noValues;
}

function fromPositional([first, callback]: Arguments): Registration {
  const name =
    coerceToLuaString(first) ??
    throwRedisError(`first argument to ${registerName} must be a string`);
  if (!isFunction(callback))
    throwRedisError(`second argument to ${registerName} must be a function`);
  return { info: { name, flags: [] }, callback };
}

function fromNamed([fields]: Arguments): Registration {
  if (!(fields instanceof Table)) {
    const expected = "Lua table (representing named arguments)";
    throwRedisError(
      `calling ${registerName} with a single argument is only applicable to ${expected}.`,
    );
  }
  const given = `argument given to ${registerName}`;
  if (!fields.keys().every((key) => namedArguments.includes(key)))
    throwRedisError(`unknown ${given}`);
  const textField = (field: string): string | undefined => {
    const value = fields.get(field);
    if (value === undefined) return undefined;
    return coerceToLuaString(value) ?? throwRedisError(`${field} ${given} must be a string`);
  };
  const name = textField("function_name");
  const description = textField("description");
  const callback = fields.get("callback");
  const flags = flagsIn(fields.get("flags"));
  if (name === undefined) throwRedisError(`${registerName} must get a function name argument`);
  if (callback === undefined) throwRedisError(`${registerName} must get a callback argument`);
  if (!isFunction(callback)) throwRedisError(`callback ${given} must be a function`);
  return { info: { name, description, flags }, callback };
}

function flagsIn(list: Value): readonly string[] {
  if (list === undefined) return [];
  if (!(list instanceof Table)) {
    throwRedisError(
      `flags argument to ${registerName} must be a table representing function flags`,
    );
  }
  chargeSteps(list.items.length * knownScriptFlags.length);
  const given = list.items.map((item) =>
    coerceToLuaString(item)?.slice(0, FUNCTION_NAME_BYTES_MAX).toLowerCase(),
  );
  if (!given.every((flag = "") => knownScriptFlags.includes(flag)))
    throwRedisError("unknown flag given");
  return knownScriptFlags.filter((flag) => given.includes(flag));
}
