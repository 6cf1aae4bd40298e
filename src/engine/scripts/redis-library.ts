/**
 * Implements the Lua table `redis`, which sends commands to the running script's
 * ScriptCommandExecutor.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import type { Arguments } from "../../lua/library/arguments.ts";
import {
  chargeAllocation,
  checkDeadline,
  requireStackSpace,
  chargeSteps,
} from "../../lua/runtime/meter.ts";
import {
  truncateAtNul,
  formatNumber,
  coerceToLuaNumber,
  coerceToLuaString,
} from "../../lua/runtime/numbers.ts";
import { LuaError, lazyPerRun } from "../../lua/runtime/state.ts";
import { noValues, Table } from "../../lua/runtime/values.ts";
import type { CallResults, Value } from "../../lua/runtime/values.ts";

const COMMAND_STEPS = 100;
const WORD_BYTES = 100;
const LOG_WARNING = 3;
const LOGGED_BYTES_MAX = 1_000;

/**
 * The Lua table field that flags an error reply as already counted in the error statistics, so that
 * it is not counted again if the script returns it.
 */
export const skipErrorStatsFieldName = "ignore_error_stats_update";

/** Runs a script's commands, whose words are binary strings. Throwing rolls back the script. */
export interface ScriptCommandExecutor {
  /** Runs a command and converts its reply for the RESP version. An error becomes {err = text}. */
  call(words: readonly string[], version: 2 | 3): Value;
  /** Whether the user may run the command; undefined if there is no such command. */
  mayCall(words: readonly string[]): boolean | undefined;
}

interface RedisState {
  host: ScriptCommandExecutor | undefined;
  warn: ((message: string) => void) | undefined;
  version: 2 | 3;
}

export const currentRedisLuaState = lazyPerRun<RedisState>(() => {
  return { host: undefined, warn: undefined, version: 2 };
});

/** The members of `redis` that are available while a function library is being loaded. */
export const loadTimeRedisLuaMembers = {
  log,
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING,
  REDIS_VERSION: "7.0.15",
  REDIS_VERSION_NUM: 0x07_00_0f,
};

export const redisLuaMembers: Readonly<Record<string, Value>> = {
  ...loadTimeRedisLuaMembers,
  call: (args) => {
    const reply = callCommand(args);
    if (reply instanceof Table && reply.get("err") !== undefined) throw new LuaError(reply);
    return reply;
  },
  pcall: callCommand,
  acl_check_cmd: (args) => {
    const words = wordsOf(args);
    if (words instanceof Table) throw new LuaError(words);
    const isAllowed = must(currentRedisLuaState().host).mayCall(words);
    return isAllowed ?? throwRedisError("Invalid command passed to redis.acl_check_cmd()");
  },
  error_reply: (args) => withText(args, errorReply),
  status_reply: (args) => withText(args, (text) => new Table().set("ok", text)),
  sha1hex: (args) => {
    if (args.length !== 1) throwRedisError("wrong number of arguments");
    const text = coerceToLuaString(args[0]) ?? "";
    chargeSteps(COMMAND_STEPS + (text.length >> 2));
    chargeAllocation(WORD_BYTES);
    return sha1Hex(text);
  },
  setresp: (args) => {
    if (args.length !== 1) throwRedisError("redis.setresp() requires one argument.");
    const version = coerceToLuaNumber(args[0]);
    if (version !== 2 && version !== 3) throwRedisError("RESP version must be 2 or 3.");
    currentRedisLuaState().version = version;
    return noValues;
  },
  // The following are no-ops, because every write is replicated and there is no debugger.
  set_repl: (args) => {
    if (args.length !== 1) throwRedisError("redis.set_repl() requires two arguments.");
    if (((coerceToLuaNumber(args[0]) ?? 0) & ~3) === 0) return noValues;
    return throwRedisError(
      "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
    );
  },
  replicate_commands: () => true,
  breakpoint: () => false,
  debug: () => noValues,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
};

export function sha1Hex(bytes: string): string {
  return createHash("sha1").update(bytes, "latin1").digest("hex");
}

function errorTable(message: string): Table {
  return new Table().set("err", `ERR ${message}`);
}

export function throwRedisError(message: string): never {
  throw new LuaError(errorTable(message));
}

function callCommand(args: Value[]): Value {
  const words = wordsOf(args);
  if (words instanceof Table) return words;
  const { host, version } = currentRedisLuaState();
  const reply = must(host).call(words, version);
  checkDeadline();
  return reply;
}

/**
 * Converts the arguments to strings in place and charges the script's budget, or returns an error
 * reply.
 */
function wordsOf(args: Value[]): readonly string[] | Table {
  if (args.length === 0) {
    return errorTable("Please specify at least one argument for this redis lib call");
  }
  let bytes = 0;
  for (let at = 0; at < args.length; at++) {
    const arg = args[at];
    const word = typeof arg === "number" ? formatNumber(arg, 17) : arg;
    if (typeof word !== "string") {
      return errorTable("Lua redis lib command arguments must be strings or integers");
    }
    args[at] = word;
    bytes += WORD_BYTES + word.length;
  }
  chargeSteps(COMMAND_STEPS);
  chargeAllocation(bytes);
  requireStackSpace();
  return args as string[];
}

function withText(args: Arguments, reply: (text: string) => Table): Table {
  const [text] = args;
  if (args.length === 1 && typeof text === "string") return reply(text);
  return errorTable("wrong number or type of arguments");
}

/** Builds an error reply. If the text has several words, the first is the error code. */
function errorReply(given: string): Table {
  chargeAllocation(given.length);
  const text = truncateAtNul(given.startsWith("-") ? given.slice(1) : given);
  return text.includes(" ") ? new Table().set("err", text) : errorTable(text);
}

function log([first, ...parts]: Arguments): CallResults {
  if (parts.length === 0) throwRedisError("redis.log() requires two arguments or more.");
  const level = Math.trunc(
    coerceToLuaNumber(first) ?? throwRedisError("First argument must be a number (log level)."),
  );
  if (!(level >= 0 && level <= LOG_WARNING)) throwRedisError("Invalid debug level.");
  if (level < LOG_WARNING) return noValues;
  chargeSteps(COMMAND_STEPS * parts.length);
  requireStackSpace();
  const text = parts
    .flatMap((part) => coerceToLuaString(part)?.slice(0, LOGGED_BYTES_MAX) ?? [])
    .join(" ");
  currentRedisLuaState().warn?.(Buffer.from(text.slice(0, LOGGED_BYTES_MAX), "latin1").toString());
  return noValues;
}
