/** Calls of functions. Tail calls of closures run in a loop and take no stack. */
import { ScriptLimitExceeded, scriptUsage, chargeSteps } from "./meter.ts";
import { luaErrorAt, LuaError, luaRunState } from "./state.ts";
import type { SourceLocation } from "./state.ts";
import { Closure, isFunction, noValues, Table, typeName } from "./values.ts";
import type { CallFrame, CallResults, Value } from "./values.ts";

const CALL_STEPS = 4;
/**
 * The estimated stack frames used by a library function that calls back into Lua, such as
 * table.sort().
 */
const LIBRARY_NESTING = 30;

export function metatableOf(value: Value): Table | undefined {
  if (value instanceof Table) return value.metatable;
  return typeof value === "string" ? luaRunState.stringMetatable : undefined;
}

export function findMetamethod(value: Value, name: string): Value {
  return metatableOf(value)?.get(name);
}

/** Describes an operand for an error message, as in "local 'x' (a nil value)". */
export function describeOperand(
  value: Value,
  site: SourceLocation | undefined,
  operand = 0,
): string {
  const origin = site?.operands[operand];
  const type = `a ${typeName(value)} value`;
  return origin === undefined ? type : `${origin.kind} '${origin.name}' (${type})`;
}

/** Calls a function, or a value with a __call metamethod. The callee may modify `args`. */
export function callLuaValue(callee: Value, args: Value[], site?: SourceLocation): CallResults {
  if (typeof callee === "function") {
    luaRunState.site = site;
    return callee(args);
  }
  if (callee instanceof Closure) return callClosure(callee, args, site);
  const handler = findMetamethod(callee, "__call");
  if (isFunction(handler)) return callLuaValue(handler, [callee, ...args], site);
  throw luaErrorAt(site, `attempt to call ${describeOperand(callee, site)}`);
}

/** Calls a Lua value from inside a library function, accounting for the extra depth and stack. */
export function callFromLibrary(callee: Value, args: Value[]): CallResults {
  const { site } = luaRunState;
  chargeSteps(CALL_STEPS + args.length);
  enter(site);
  scriptUsage.nesting += LIBRARY_NESTING;
  const results = callLuaValue(callee, args);
  scriptUsage.nesting -= LIBRARY_NESTING;
  scriptUsage.depth--;
  luaRunState.site = site;
  return results;
}

/** Returns a Lua error instead of throwing it. Limits and errors of the host pass through. */
export function protectedCall<T>(work: () => T): T | LuaError {
  const { depth, nesting } = scriptUsage;
  const { site } = luaRunState;
  try {
    return work();
  } catch (error) {
    if (!(error instanceof LuaError)) throw error;
    scriptUsage.depth = depth;
    scriptUsage.nesting = nesting;
    luaRunState.site = site;
    return error;
  }
}

function enter(site: SourceLocation | undefined): void {
  if (scriptUsage.depth >= scriptUsage.depthMax) throw new ScriptLimitExceeded("depth");
  luaRunState.callers[scriptUsage.depth++] = site;
}

function callClosure(
  first: Closure,
  firstArgs: Value[],
  site: SourceLocation | undefined,
): CallResults {
  const { nesting } = scriptUsage;
  enter(site);
  for (let closure = first, args = firstArgs; ;) {
    const { code, upvalues } = closure;
    chargeSteps(CALL_STEPS + (code.slots >> 2));
    scriptUsage.nesting = nesting + code.nesting;
    const slots = new Array<Value>(code.slots);
    const given = Math.min(code.parameters, args.length);
    for (let at = 0; at < given; at++) slots[at] = args[at];
    const varargs = code.hasVarargs ? args.slice(given) : noValues;
    const frame: CallFrame = { slots, upvalues, varargs, results: noValues, tailCallee: undefined };
    code.body(frame);
    if (frame.tailCallee === undefined) {
      scriptUsage.depth--;
      scriptUsage.nesting = nesting;
      return frame.results;
    }
    closure = frame.tailCallee;
    args = frame.results as Value[];
    luaRunState.callers[scriptUsage.depth - 1] = undefined;
  }
}
