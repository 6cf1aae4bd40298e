/**
 * Compiles and calls a script as Redis does, with its shebang line, KEYS, ARGV and error messages.
 */
import { CronosError } from "../../base/errors.ts";
import { compileLuaChunk } from "../../lua/compiler/compile.ts";
import { tostring } from "../../lua/library/base.ts";
import { createGlobals } from "../../lua/library/globals.ts";
import { callLuaValue, protectedCall } from "../../lua/runtime/calls.ts";
import { coerceToLuaString } from "../../lua/runtime/numbers.ts";
import { LuaError } from "../../lua/runtime/state.ts";
import { firstResult, readOnlyTable, Table } from "../../lua/runtime/values.ts";
import type { Closure, NativeFunction, Value } from "../../lua/runtime/values.ts";
import { skipErrorStatsFieldName, redisLuaMembers } from "./redis-library.ts";

export const knownScriptFlags: readonly string[] = [
  "no-writes",
  "allow-oom",
  "allow-stale",
  "no-cluster",
  "allow-cross-slot-keys",
];
const redis = readOnlyTable(redisLuaMembers);
const noArguments = new Table();
const globals = createGlobals({ redis, KEYS: noArguments, ARGV: noArguments });

export interface CompiledLuaScript {
  readonly sha: string;
  /** The Lua source as a binary string. */
  readonly source: string;
  /** The flags from the shebang line, or undefined if there is no such line. */
  readonly flags: readonly string[] | undefined;
  readonly main: Closure | NativeFunction;
  /**
   * Set for a library function, which gets keys and arguments as parameters. `source` is then its
   * library.
   */
  readonly functionName?: string;
}

/** Compiles a script, or throws INVALID_ARGUMENT. Call it inside runLua(). */
export function compileScript(source: string, sha: string): CompiledLuaScript {
  const start = source.startsWith("#!") ? source.indexOf("\n") : 0;
  if (start < 0) throw invalidScriptError("Invalid script shebang");
  const flags = start === 0 ? undefined : flagsOf(source.slice(0, start));
  const main = protectedCall(() => compileLuaChunk(source.slice(start), "user_script", globals));
  if (!(main instanceof LuaError)) return { sha, source, flags, main };
  throw invalidScriptError(
    `Error compiling script (new function): ${coerceToLuaString(main.value)}`,
  );
}

export function invalidScriptError(message: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", Buffer.from(message, "latin1").toString());
}

function flagsOf(shebang: string): readonly string[] {
  const [engine, ...options] = shebang.trimEnd().split(/\s+/);
  if (engine !== "#!lua")
    throw invalidScriptError(`Unexpected engine in script shebang: ${engine}`);
  const flags = options.flatMap((option) => {
    if (!option.startsWith("flags="))
      throw invalidScriptError(`Unknown lua shebang option: ${option}`);
    return option === "flags=" ? [] : option.slice("flags=".length).split(",");
  });
  const unknown = flags.find((flag) => !knownScriptFlags.includes(flag));
  if (unknown !== undefined)
    throw invalidScriptError(`Unexpected flag in script shebang: ${unknown}`);
  return flags;
}

export function luaErrorMessage({ value }: LuaError): string {
  const text =
    value instanceof Table ? value.get("err") : `ERR ${coerceToLuaString(tostring([value]))}`;
  return coerceToLuaString(text) ?? "ERR unknown error";
}

/** Runs a script. An uncaught Lua error is returned as {err = text}. Call it inside runLua(). */
export function callScript(
  { main, sha, functionName }: CompiledLuaScript,
  keys: readonly string[],
  args: readonly string[],
): Value {
  const tables = [new Table(keys.slice()), new Table(args.slice())];
  globals.set("KEYS", tables[0]).set("ARGV", tables[1]);
  try {
    const outcome = protectedCall(() =>
      callLuaValue(main, functionName === undefined ? [] : tables),
    );
    if (!(outcome instanceof LuaError)) return firstResult(outcome);
    const { value, site } = outcome;
    const isCounted = value instanceof Table && value.get(skipErrorStatsFieldName);
    const position = site === undefined ? "" : `, on @${site.chunk}:${site.line}.`;
    const message = `${luaErrorMessage(outcome)} script: ${functionName ?? sha}${position}`;
    return new Table().set("err", message).set(skipErrorStatsFieldName, isCounted);
  } finally {
    globals.set("KEYS", noArguments).set("ARGV", noArguments);
  }
}
