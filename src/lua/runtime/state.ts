/** The state of the running script, and Lua errors, which take their position from it. */
import { chargeAllocation, scriptUsage, runWithLimits, chargeSteps } from "./meter.ts";
import type { TimeAndHeapGauges, ScriptLimits } from "./meter.ts";
import type { Table, Value } from "./values.ts";

/**
 * The steps charged for raising an error, which are high because JavaScript exceptions are slow.
 */
const ERROR_STEPS = 300;

/** The variable or field that a value came from, for error messages such as "local 'x'". */
export interface OperandOrigin {
  readonly kind: "local" | "upvalue" | "global" | "field" | "method";
  readonly name: string;
}

/** The source location of an operation and the origins of its operands, for error messages. */
export interface SourceLocation {
  readonly chunk: string;
  readonly line: number;
  readonly operands: readonly (OperandOrigin | undefined)[];
}

interface State {
  /**
   * The call site of the running library function, or undefined if another library function called
   * it.
   */
  site: SourceLocation | undefined;
  /** The call site of each active function. Only the first `meter.depth` entries are valid. */
  readonly callers: (SourceLocation | undefined)[];
  stringMetatable: Table | undefined;
  seed: number;
  locals: Map<unknown, unknown> | undefined;
}

export const luaRunState: State = {
  site: undefined,
  callers: [],
  stringMetatable: undefined,
  seed: 0,
  locals: undefined,
};

export interface RunOptions {
  readonly limits: ScriptLimits;
  readonly gauges: TimeAndHeapGauges;
  /** The seed for math.random(). */
  readonly seed: number;
}

/**
 * Runs `work` under the limits. All compiling and calling of Lua code must happen inside it. Throws
 * LuaError or ScriptLimitExceeded.
 */
export function runLua<T>({ limits, gauges, seed }: RunOptions, work: () => T): T {
  luaRunState.seed = seed;
  try {
    return runWithLimits(limits, gauges, work);
  } finally {
    luaRunState.site = luaRunState.locals = undefined;
  }
}

/** State of a library that is created on first use in each run, so that runs share nothing. */
export function lazyPerRun<T>(create: () => T): () => T {
  return () => {
    const locals = (luaRunState.locals ??= new Map());
    if (!locals.has(create)) locals.set(create, create());
    return locals.get(create) as T;
  };
}

/**
 * An error that pcall() can catch. It does not extend Error, to avoid the cost of a stack trace.
 */
export class LuaError {
  readonly value: Value;
  /** The innermost position in Lua code. */
  readonly site: SourceLocation | undefined;

  constructor(value: Value, site = luaRunState.site) {
    chargeSteps(ERROR_STEPS);
    this.value = value;
    this.site = site ?? luaRunState.callers.findLast((each, at) => at < scriptUsage.depth && each);
  }
}

export function prefixWithSourceLocation(
  message: string,
  site: SourceLocation | undefined,
): string {
  chargeAllocation(message.length);
  return site === undefined ? message : [site.chunk, ":", site.line, ": ", message].join("");
}

export function luaErrorAt(site: SourceLocation | undefined, message: string): LuaError {
  return new LuaError(prefixWithSourceLocation(message, site), site);
}

/** Returns an error of a library function, at the position of its call. */
export function libraryCallError(message: string): LuaError {
  return luaErrorAt(luaRunState.site, message);
}
