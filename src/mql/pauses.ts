/**
 * Lets ordinary functions that evaluate expressions, such as filters and projections, pause (yield
 * to the event loop) so that they do not block other requests. Progress is measured in the work
 * units of `cpuWorkMeter`.
 *
 * tryWithoutYielding() calls the function directly, which is enough for nearly all documents. If
 * the call does too much work, it is abandoned, and computeInSlices() calls the function again as
 * often as needed. Each of these calls is interrupted by an exception after a slice of work, and
 * the next call continues from that point. To make this possible, every operator in progress has a
 * frame with the results of its finished operands and, for a loop, its position. The function must
 * therefore evaluate its expressions in the same order each time, and must have no side effects
 * until the last expression has returned.
 *
 * The state is global to this module and is only set during a synchronous call. Outside of
 * withYieldingEnabled(), nothing is interrupted, and the limit in expression/expression-limits.ts
 * applies instead.
 */
import { cpuWorkMeter } from "../base/work-meter.ts";
import type { BsonValue } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";
import type { SharedMemoryBudget } from "./query-context.ts";
import { MemoryReservation } from "./memory-reservation.ts";
import type { Pausable } from "./steps.ts";
import { estimateValueMemory } from "./value-memory.ts";

type Value = BsonValue | undefined;

/** The number of work units between two yields to the event loop: about a millisecond of work. */
export const WORK_UNITS_PER_SLICE = 16_384;
/** The number of work units after which tryWithoutYielding() abandons a call. */
export const UNYIELDING_WORK_UNITS_MAX = 4 * WORK_UNITS_PER_SLICE;
/**
 * The memory limit for the intermediate values of one call. It applies even if queries have no
 * memory limit.
 */
const HELD_BYTES_MAX = 1024 * 1024 * 1024;
/**
 * The most that an operator can allocate per work unit. The rest of a larger result must be shared
 * with its inputs.
 */
const BYTES_PER_WORK = 128;
/** A result that took no more than this much work is too small to be worth measuring. */
const MEASURED_WORK = 64;

const NEVER = Number.POSITIVE_INFINITY;

/** The saved state of an operator in progress. */
class OperatorResumeFrame {
  readonly results: Value[] = [];
  /**
   * `count` is the number of saved operand results, and `used` is how many of them the current call
   * has consumed.
   */
  count = 0;
  used = 0;
  /**
   * The function that continues the operator. If it is undefined, the operator restarts and replays
   * its saved operand results.
   */
  task: (() => Value) | undefined;
  /** The frame of the operand in progress. The object is reused for the next operand. */
  inner: OperatorResumeFrame | undefined;
  isOpen = false;
  beganAt = 0;
  /** The memory used by the saved results, and the memory that the task retains. */
  resultBytes = 0;
  keptBytes = 0;

  clearResults(): void {
    // Large values must be released for garbage collection. For small values, clearing the array is
    // not worth its cost.
    if (this.resultBytes > 0) this.results.length = 0;
    this.count = this.used = this.resultBytes = 0;
  }
}

interface State {
  mayPause: boolean;
  memory: SharedMemoryBudget | undefined;
  /** The current frame. It is only set inside computeInSlices(). */
  frame: OperatorResumeFrame | undefined;
  /** The work meter reading at which the call is interrupted. */
  stopAt: number;
  /**
   * The work meter reading at the start of the call while it is replaying earlier work, and -1
   * otherwise.
   */
  repeatsFrom: number;
  turnAt: number;
}

const state: State = {
  mayPause: false,
  memory: undefined,
  frame: undefined,
  stopAt: NEVER,
  repeatsFrom: -1,
  turnAt: 0,
};

/**
 * The exception that interrupts a call. It is reused because capturing a stack trace would cost
 * more than the pause.
 */
const interruption = new Error("Evaluation was interrupted for a pause");

/** The value that tryWithoutYielding() returns if it abandoned the call. */
export const workBudgetExceeded: unique symbol = Symbol("unfinished");

/**
 * Enables interruptions during `run`, which must consume generators and really pause when they
 * yield. Large intermediate values are charged to `memory`.
 */
export function withYieldingEnabled<T>(memory: SharedMemoryBudget | undefined, run: () => T): T {
  const { mayPause, memory: outer } = state;
  state.mayPause = true;
  state.memory = memory;
  try {
    return run();
  } finally {
    state.mayPause = mayPause;
    state.memory = outer;
  }
}

/**
 * Returns true once per slice of work. The caller must then yield undefined, which lets the event
 * loop run.
 */
export function shouldYieldToEventLoop(): boolean {
  cpuWorkMeter.done++;
  // Inside an interruptible call, leave `turnAt` unchanged. A yield there does not reach the
  // query's consumer, so yielding to the event loop must remain due.
  if (state.stopAt !== NEVER) return cpuWorkMeter.done > state.stopAt;
  if (cpuWorkMeter.done < state.turnAt) return false;
  state.turnAt = cpuWorkMeter.done + WORK_UNITS_PER_SLICE;
  return true;
}

/** Counts `units` of work, and then works like shouldYieldToEventLoop(). */
export function shouldYieldAfter(units: number): boolean {
  cpuWorkMeter.done += units;
  return shouldYieldToEventLoop();
}

/** Whether the running call can be interrupted, and so needs no limit. */
export function isCurrentCallInterruptible(): boolean {
  return state.stopAt !== NEVER || state.frame !== undefined;
}

/**
 * Returns whether the call runs inside computeInSlices(), where operators must use
 * makeOperatorResumable().
 */
export function isInResumableCall(): boolean {
  return state.frame !== undefined;
}

/**
 * Calls `compute` with a work limit. Returns `workBudgetExceeded` if the limit is exceeded, in
 * which case the caller must use computeInSlices().
 */
export function tryWithoutYielding<A, R>(
  compute: (argument: A) => R,
  argument: A,
  workMax = UNYIELDING_WORK_UNITS_MAX,
): R | typeof workBudgetExceeded {
  if (!state.mayPause || isCurrentCallInterruptible()) return compute(argument);
  state.stopAt = cpuWorkMeter.done + workMax;
  try {
    return compute(argument);
  } catch (error) {
    if (error === interruption) return workBudgetExceeded;
    throw error;
  } finally {
    state.stopAt = NEVER;
  }
}

/**
 * Calls `compute` repeatedly, yielding to the event loop before each slice of work, until it
 * returns a result.
 */
export function* computeInSlices<A, R>(compute: (argument: A) => R, argument: A): Pausable<R> {
  const root = new OperatorResumeFrame();
  const part = new MemoryReservation(state.memory);
  try {
    for (;;) {
      yield undefined;
      root.used = 0;
      state.frame = root;
      state.repeatsFrom = cpuWorkMeter.done;
      try {
        return compute(argument);
      } catch (error) {
        if (error !== interruption) throw error;
      } finally {
        state.frame = undefined;
        state.stopAt = NEVER;
        state.repeatsFrom = -1;
      }
      part.set(heldBytes(root));
    }
  } finally {
    part.end();
  }
}

/**
 * Combines tryWithoutYielding() and computeInSlices(), for callers that can afford a generator for
 * each call.
 */
export function* computeYieldingIfSlow<A, R>(
  compute: (argument: A) => R,
  argument: A,
): Pausable<R> {
  if (shouldYieldToEventLoop()) yield undefined;
  const result = tryWithoutYielding(compute, argument);
  return result === workBudgetExceeded ? yield* computeInSlices(compute, argument) : result;
}

function heldBytes(root: OperatorResumeFrame): number {
  let bytes = root.resultBytes;
  for (let frame = root.inner; frame?.isOpen === true; frame = frame.inner) {
    bytes += frame.resultBytes + frame.keptBytes;
  }
  if (bytes <= HELD_BYTES_MAX) return bytes;
  const text = `Intermediate values of an expression need more than ${HELD_BYTES_MAX} bytes`;
  throw mqlError("ExceededMemoryLimit", text, { kind: "TOO_LARGE" });
}

/**
 * Runs unrelated code, such as compilation, outside the frames and work limit of the current call.
 */
export function runOutsideResumableCall<T>(
  run: () => T,
  workMax = NEVER,
): T | typeof workBudgetExceeded {
  const { frame, stopAt } = state;
  state.frame = undefined;
  state.stopAt = cpuWorkMeter.done + workMax;
  try {
    return run();
  } catch (error) {
    if (error === interruption) return workBudgetExceeded;
    throw error;
  } finally {
    state.frame = frame;
    state.stopAt = stopAt;
  }
}

/**
 * Abandons a tryWithoutYielding() call that has exceeded its work limit. It has no effect in a
 * resumed call, which pauses between operators.
 */
export function interruptIfOverBudget(): void {
  if (cpuWorkMeter.done > state.stopAt && state.frame === undefined) throw interruption;
}

/**
 * Runs a generator to completion. Inside tryWithoutYielding(), the call is abandoned if the
 * generator takes too long.
 */
export function runWithinWorkBudget<T>(steps: Pausable<T>): T {
  for (;;) {
    const step = steps.next();
    interruptIfOverBudget();
    if (step.done === true) return step.value;
  }
}

/**
 * Returns a getter that computes a value on first use and then shares it among all calls. After an
 * interruption, the progress is kept in the getter instead of in a frame.
 */
export function createInterruptibleLazy<T extends object>(begin: () => Pausable<T>): () => T {
  let value: T | undefined;
  // A getter created inside an interruptible call would be recreated after a pause and lose its
  // progress, so it must not pause.
  if (isCurrentCallInterruptible())
    return () => (value ??= runOutsideResumableCall(() => runWithinWorkBudget(begin())) as T);
  let paused: Pausable<T> | undefined;
  const compute = (): T => {
    // If the generator throws, the next use starts it again and gets the same error.
    const steps = paused ?? begin();
    paused = undefined;
    if (state.repeatsFrom >= 0) beginSlice();
    state.repeatsFrom = -1;
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (cpuWorkMeter.done <= state.stopAt) continue;
      paused = steps;
      throw interruption;
    }
  };
  return () => (value ??= compute());
}

/**
 * Sets the end of the slice so that at least half of it is new work, however long the replay took.
 */
function beginSlice(): void {
  state.stopAt =
    cpuWorkMeter.done + Math.max(WORK_UNITS_PER_SLICE, cpuWorkMeter.done - state.repeatsFrom);
}

/**
 * Wraps an operator so that its result is saved across interruptions until the enclosing operator
 * has finished.
 */
export function makeOperatorResumable<D, V>(
  evaluate: (document: D, variables?: V) => Value,
): (document: D, variables?: V) => Value {
  return (document, variables) => {
    const outer = state.frame;
    if (outer === undefined) return evaluate(document, variables);
    cpuWorkMeter.done++;
    if (outer.used < outer.count) return outer.results[outer.used++];
    const frame = enter(outer);
    const value = frame.task === undefined ? evaluate(document, variables) : frame.task();
    leave(outer, frame, value);
    return value;
  };
}

function enter(outer: OperatorResumeFrame): OperatorResumeFrame {
  const frame = (outer.inner ??= new OperatorResumeFrame());
  if (state.repeatsFrom >= 0) {
    beginSlice();
    if (!frame.isOpen) state.repeatsFrom = -1;
  }
  if (!frame.isOpen) {
    frame.isOpen = true;
    frame.beganAt = cpuWorkMeter.done;
  }
  frame.used = 0;
  state.frame = frame;
  return frame;
}

function leave(outer: OperatorResumeFrame, frame: OperatorResumeFrame, value: Value): void {
  const work = cpuWorkMeter.done - frame.beganAt;
  if (work > MEASURED_WORK) {
    outer.resultBytes += Math.min(estimateValueMemory(value), work * BYTES_PER_WORK);
  }
  frame.clearResults();
  frame.task = undefined;
  frame.isOpen = false;
  frame.keptBytes = 0;
  outer.results[outer.count++] = value;
  outer.used++;
  state.frame = outer;
  if (cpuWorkMeter.done > state.stopAt) throw interruption;
}

/** Records that the current operator retains `bytes` more memory until it returns. */
export function trackRetainedBytes(bytes: number): void {
  if (state.frame !== undefined) state.frame.keptBytes += bytes;
}

function asTask(task: () => Value): Value {
  const { frame } = state;
  if (frame !== undefined) {
    frame.task = task;
    frame.keptBytes += frame.resultBytes;
    frame.clearResults();
  }
  return task();
}

/**
 * Runs an interruptible loop: it calls `visit` for each index until `visit` returns true, and then
 * returns `result()`. The operator must return this value directly. `visit` may evaluate operands,
 * but only before it has any side effects.
 */
export function interruptibleLoop(
  length: number,
  visit: (at: number) => boolean | void,
  result: () => Value,
): Value {
  if (state.frame !== undefined) return eachIndexInFrame(length, visit, result);
  for (let at = 0; at < length && visit(at) !== true; at++) {
    if (++cpuWorkMeter.done > state.stopAt) throw interruption;
  }
  return result();
}

function eachIndexInFrame(
  length: number,
  visit: (at: number) => boolean | void,
  result: () => Value,
): Value {
  let at = 0;
  return asTask(() => {
    while (at < length) {
      at = visit(at) === true ? length : at + 1;
      state.frame?.clearResults();
      if (++cpuWorkMeter.done > state.stopAt) throw interruption;
    }
    return result();
  });
}

/**
 * Runs a generator as the interruptible last step of an operator, which must return the result
 * directly. The generator must not evaluate operands.
 */
export function finishOperatorInterruptibly(steps: Pausable<Value>): Value {
  return asTask(() => {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (cpuWorkMeter.done > state.stopAt) throw interruption;
    }
  });
}
