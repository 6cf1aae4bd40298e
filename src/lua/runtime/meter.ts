/**
 * The limits of a run. Runs are synchronous and never nested, so their counters are global.
 *
 * A step is roughly one node of the syntax tree, or 32 bytes that are copied or compared. Steps are
 * granted in slices; the clock and the heap are checked only between two slices.
 *
 * Allocations are added up, but the runtime does not know which of them are garbage. So a run
 * exceeds the memory limit when both that sum and the growth of the real heap do.
 */
import { assert } from "../../base/assert.ts";
import { isError } from "../../base/any-realm.ts";

/** All limits except `depth` may grow during a run. */
export interface ScriptLimits {
  readonly steps: number;
  readonly memoryBytes: number;
  /** The maximum depth of nested calls. */
  readonly depth: number;
  readonly timeMs: number;
}

export interface TimeAndHeapGauges {
  processorMs(): number;
  heapBytes(): number;
  /** Whether the process would be close to being killed after allocating `bytes`. */
  wouldExhaust?(bytes: number): boolean;
}

/**
 * Aborts a run and cannot be caught by Lua code. The limit "stack" is a JavaScript stack overflow,
 * and "system" is the memory of the process.
 */
export class ScriptLimitExceeded extends Error {
  readonly limit: keyof ScriptLimits | "stack" | "system";

  constructor(limit: ScriptLimitExceeded["limit"]) {
    super(`Script exceeded a limit: ${limit}`);
    this.limit = limit;
  }
}

const SLICE_STEPS = 50_000;
const BYTES_PER_STEP = 32;
/** The largest single allocation, which is just below V8's maximum string length. */
const ALLOCATION_BYTES_MAX = 500 * 1024 * 1024;
/** A run that uses no more than this is not the reason why the process runs out of memory. */
const HARMLESS_BYTES = 16 * 1024 * 1024;
/** Up to this nesting, most of the stack is certainly free. */
const SHALLOW_NESTING = 400;
/** requireStackSpace() passes this array as call arguments, which takes 160 KiB of stack. */
const stackFiller: readonly number[] = new Array<number>(20 * 1024).fill(0);

interface Run {
  readonly limits: ScriptLimits;
  readonly gauges: TimeAndHeapGauges;
  readonly startedAtMs: number;
  /** The steps granted so far, including those that are left in `scriptUsage.slice`. */
  steps: number;
  /** The smallest heap size seen during the run, from which heap growth is measured. */
  heapBytes: number;
}

export const scriptUsage = {
  /** The steps left until the clock and the heap are checked again. */
  slice: 0,
  allocatedBytes: 0,
  depth: 0,
  depthMax: 0,
  /** The sum of the syntax depths of all active functions: an estimate of the stack in use. */
  nesting: 0,
};

let current: Run | undefined;

/** Runs `work` under the given limits. Throws ScriptLimitExceeded if it exceeds one. */
export function runWithLimits<T>(
  limits: ScriptLimits,
  gauges: TimeAndHeapGauges,
  work: () => T,
): T {
  assert(current === undefined, "Scripts must not be nested");
  scriptUsage.slice = Math.min(limits.steps, SLICE_STEPS);
  scriptUsage.allocatedBytes = scriptUsage.depth = scriptUsage.nesting = 0;
  scriptUsage.depthMax = limits.depth;
  current = {
    limits,
    gauges,
    startedAtMs: gauges.processorMs(),
    steps: scriptUsage.slice,
    heapBytes: Infinity,
  };
  try {
    return work();
  } catch (error) {
    throw isStackOverflow(error) ? new ScriptLimitExceeded("stack") : error;
  } finally {
    current = undefined;
  }
}

export function isStackOverflow(error: unknown): boolean {
  return isError(error) && error.name === "RangeError" && error.message.includes("call stack");
}

export function chargeSteps(steps: number): void {
  if ((scriptUsage.slice -= steps) < 0) nextSlice(0);
}

/** Charges the steps for one pass of native code over `bytes` bytes. */
export function chargeStepsForBytes(bytes: number): void {
  chargeSteps((bytes / BYTES_PER_STEP) | 0);
}

/** Charges an allocation against the run's limits. Call this before allocating. */
export function chargeAllocation(bytes: number): void {
  if (bytes > ALLOCATION_BYTES_MAX) throw new ScriptLimitExceeded("memoryBytes");
  scriptUsage.allocatedBytes += bytes;
  if ((scriptUsage.slice -= (bytes / BYTES_PER_STEP) | 0) < 0) nextSlice(bytes);
}

/** Throws if the deadline has passed. Use it after work in the host, which steps do not measure. */
export function checkDeadline(): void {
  if (current === undefined) return;
  const usedMs = current.gauges.processorMs() - current.startedAtMs;
  if (usedMs > current.limits.timeMs) throw new ScriptLimitExceeded("timeMs");
}

/** Overflows the stack now if it is nearly full, so that this cannot happen inside the host. */
export function requireStackSpace(): void {
  if (scriptUsage.nesting > SHALLOW_NESTING) Reflect.apply(Array.of, undefined, stackFiller);
}

function nextSlice(neededBytes: number): void {
  const run = current;
  if (run === undefined) {
    // No script is running, as when the libraries are first built, so no limit applies.
    scriptUsage.slice = SLICE_STEPS;
    return;
  }
  checkMemory(run, neededBytes);
  const usedSteps = run.steps - scriptUsage.slice;
  if (usedSteps > run.limits.steps) throw new ScriptLimitExceeded("steps");
  scriptUsage.slice = Math.min(run.limits.steps - usedSteps, SLICE_STEPS);
  run.steps = usedSteps + scriptUsage.slice;
  checkDeadline();
}

function checkMemory(run: Run, neededBytes: number): void {
  const heapBytes = run.gauges.heapBytes();
  run.heapBytes = Math.min(run.heapBytes, heapBytes);
  const usedBytes = Math.min(scriptUsage.allocatedBytes, heapBytes - run.heapBytes + neededBytes);
  if (usedBytes > run.limits.memoryBytes) throw new ScriptLimitExceeded("memoryBytes");
  if (usedBytes > HARMLESS_BYTES && run.gauges.wouldExhaust?.(neededBytes) === true) {
    throw new ScriptLimitExceeded("system");
  }
}
