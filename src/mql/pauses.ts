/**
 * Pauses inside of ordinary functions that evaluate expressions, such as filters and projections.
 *
 * attempt() calls the function directly, which is enough for nearly all documents. When it has done
 * too much work it is abandoned, and resumed() calls it again, as often as needed: each call ends
 * with an interruption after a slice of work, and the next call continues from there. For that,
 * every operator in progress has a frame with the results of its finished operands, and a loop also
 * has its position. So the function must call its expressions in the same order each time, and must
 * not change anything before the last of them has returned.
 *
 * The state is that of the module: it is only set while a synchronous call runs. Outside of
 * withPauses() nothing is interrupted, and the limit of expression/work.ts applies instead.
 */
import { workMeter } from "../base/work-meter.ts";
import type { BsonValue } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";
import type { SharedMemory } from "./query-context.ts";
import { SharedPart } from "./shared-part.ts";
import type { Working } from "./steps.ts";
import { estimatedBytes } from "./value-memory.ts";

type Value = BsonValue | undefined;

/** Work between two pauses: about a millisecond. */
export const TURN_WORK = 16_384;
/** Work after which a direct call is abandoned. */
export const ATTEMPT_WORK = 4 * TURN_WORK;
/** Intermediate values of one call, also where queries have no memory limit. */
const HELD_BYTES_MAX = 1024 * 1024 * 1024;
/** An operator allocates at most this for each unit of work; the rest of its result is shared. */
const BYTES_PER_WORK = 128;
/** The result of less work is not worth measuring. */
const MEASURED_WORK = 64;

const NEVER = Number.POSITIVE_INFINITY;

/** An operator in progress. */
class Frame {
  readonly results: Value[] = [];
  /** Results that are valid, and how many of them this call has used. */
  count = 0;
  used = 0;
  /** Continues the operator, if it does not begin again with its operands. */
  task: (() => Value) | undefined;
  /** Of the operand in progress; it is used again for the next one. */
  inner: Frame | undefined;
  isOpen = false;
  beganAt = 0;
  /** Memory of the results, and of what the task keeps. */
  resultBytes = 0;
  keptBytes = 0;

  clearResults(): void {
    // Large values must not stay reachable; for small ones this would cost more than it frees.
    if (this.resultBytes > 0) this.results.length = 0;
    this.count = this.used = this.resultBytes = 0;
  }
}

interface State {
  mayPause: boolean;
  memory: SharedMemory | undefined;
  /** Defined inside of resumed(). */
  frame: Frame | undefined;
  /** The reading of the meter at which the call is interrupted. */
  stopAt: number;
  /** The reading at which the call began, while it repeats what it has done before; else -1. */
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

/** Always the same object: making a stack trace would cost more than the pause. */
const interruption = new Error("Evaluation was interrupted for a pause");

/** What attempt() returns instead of a result. */
export const unfinished: unique symbol = Symbol("unfinished");

/** Runs code that reads steps and really pauses between them. Large values count in `memory`. */
export function withPauses<T>(memory: SharedMemory | undefined, run: () => T): T {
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

/** Whether enough work was done since it was last true: then the caller yields a pause. */
export function isTurnDue(): boolean {
  workMeter.done++;
  // Inside of a call the pause would not reach the reader, so the turn must stay due.
  if (state.stopAt !== NEVER) return workMeter.done > state.stopAt;
  if (workMeter.done < state.turnAt) return false;
  state.turnAt = workMeter.done + TURN_WORK;
  return true;
}

/** Whether the running call can be interrupted, and so needs no limit. */
export function isInterruptible(): boolean {
  return state.stopAt !== NEVER || state.frame !== undefined;
}

/** Whether the running call needs expressions that were compiled with inFrame(). */
export function isResumed(): boolean {
  return state.frame !== undefined;
}

/** The result of a function, or `unfinished`: then resumed() has to compute it. */
export function attempt<A, R>(
  compute: (argument: A) => R,
  argument: A,
  workMax = ATTEMPT_WORK,
): R | typeof unfinished {
  if (!state.mayPause || isInterruptible()) return compute(argument);
  state.stopAt = workMeter.done + workMax;
  try {
    return compute(argument);
  } catch (error) {
    if (error === interruption) return unfinished;
    throw error;
  } finally {
    state.stopAt = NEVER;
  }
}

/** The result of a function, computed in slices. */
export function* resumed<A, R>(compute: (argument: A) => R, argument: A): Working<R> {
  const root = new Frame();
  const part = new SharedPart(state.memory);
  try {
    for (;;) {
      yield undefined;
      root.used = 0;
      state.frame = root;
      state.repeatsFrom = workMeter.done;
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

/** attempt() and resumed() in one, for callers that can afford a generator for each call. */
export function* pausing<A, R>(compute: (argument: A) => R, argument: A): Working<R> {
  if (isTurnDue()) yield undefined;
  const result = attempt(compute, argument);
  return result === unfinished ? yield* resumed(compute, argument) : result;
}

function heldBytes(root: Frame): number {
  let bytes = root.resultBytes;
  for (let frame = root.inner; frame?.isOpen === true; frame = frame.inner) {
    bytes += frame.resultBytes + frame.keptBytes;
  }
  if (bytes <= HELD_BYTES_MAX) return bytes;
  const text = `Intermediate values of an expression need more than ${HELD_BYTES_MAX} bytes`;
  throw mqlError("ExceededMemoryLimit", text, { kind: "TOO_LARGE" });
}

/** Runs something that is no part of the running call, such as a compiler. */
export function apart<T>(run: () => T, workMax = NEVER): T | typeof unfinished {
  const { frame, stopAt } = state;
  state.frame = undefined;
  state.stopAt = workMeter.done + workMax;
  try {
    return run();
  } catch (error) {
    if (error === interruption) return unfinished;
    throw error;
  } finally {
    state.frame = frame;
    state.stopAt = stopAt;
  }
}

/** Abandons a direct call that has done too much. A resumed call pauses between operators. */
export function checkpoint(): void {
  if (workMeter.done > state.stopAt && state.frame === undefined) throw interruption;
}

/** The result of steps, in a direct call that is abandoned if they take long. */
export function completed<T>(steps: Working<T>): T {
  for (;;) {
    const step = steps.next();
    checkpoint();
    if (step.done === true) return step.value;
  }
}

/**
 * A value that is computed at its first use, and then shared by all calls. An interruption keeps
 * the progress here and not in a frame.
 */
export function lazyInSteps<T extends object>(begin: () => Working<T>): () => T {
  let value: T | undefined;
  // A call that creates the function would create it again after a pause, and lose the progress.
  if (isInterruptible()) return () => (value ??= apart(() => completed(begin())) as T);
  let paused: Working<T> | undefined;
  const compute = (): T => {
    // Steps that throw begin again, and so throw again, at the next use.
    const steps = paused ?? begin();
    paused = undefined;
    if (state.repeatsFrom >= 0) beginSlice();
    state.repeatsFrom = -1;
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (workMeter.done <= state.stopAt) continue;
      paused = steps;
      throw interruption;
    }
  };
  return () => (value ??= compute());
}

/** At least half of each slice is new work, however long it takes to get back to it. */
function beginSlice(): void {
  state.stopAt = workMeter.done + Math.max(TURN_WORK, workMeter.done - state.repeatsFrom);
}

/** An operator that remembers its result until the operator around it has finished. */
export function inFrame<D, V>(
  evaluate: (document: D, variables?: V) => Value,
): (document: D, variables?: V) => Value {
  return (document, variables) => {
    const outer = state.frame;
    if (outer === undefined) return evaluate(document, variables);
    workMeter.done++;
    if (outer.used < outer.count) return outer.results[outer.used++];
    const frame = enter(outer);
    const value = frame.task === undefined ? evaluate(document, variables) : frame.task();
    leave(outer, frame, value);
    return value;
  };
}

function enter(outer: Frame): Frame {
  const frame = (outer.inner ??= new Frame());
  if (state.repeatsFrom >= 0) {
    beginSlice();
    if (!frame.isOpen) state.repeatsFrom = -1;
  }
  if (!frame.isOpen) {
    frame.isOpen = true;
    frame.beganAt = workMeter.done;
  }
  frame.used = 0;
  state.frame = frame;
  return frame;
}

function leave(outer: Frame, frame: Frame, value: Value): void {
  const work = workMeter.done - frame.beganAt;
  if (work > MEASURED_WORK) {
    outer.resultBytes += Math.min(estimatedBytes(value), work * BYTES_PER_WORK);
  }
  frame.clearResults();
  frame.task = undefined;
  frame.isOpen = false;
  frame.keptBytes = 0;
  outer.results[outer.count++] = value;
  outer.used++;
  state.frame = outer;
  if (workMeter.done > state.stopAt) throw interruption;
}

/** The running operator keeps so much more memory until it returns. */
export function keepBytes(bytes: number): void {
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
 * A loop that can pause: it calls `visit` for each index until that returns true, then `result`.
 * An operator must return what this returns. `visit` may evaluate operands, before it changes
 * anything.
 */
export function eachIndex(
  length: number,
  visit: (at: number) => boolean | void,
  result: () => Value,
): Value {
  if (state.frame !== undefined) return eachIndexInFrame(length, visit, result);
  for (let at = 0; at < length && visit(at) !== true; at++) {
    if (++workMeter.done > state.stopAt) throw interruption;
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
      if (++workMeter.done > state.stopAt) throw interruption;
    }
    return result();
  });
}

/** The result of steps that evaluate no operands. An operator must return what this returns. */
export function finished(steps: Working<Value>): Value {
  return asTask(() => {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (workMeter.done > state.stopAt) throw interruption;
    }
  });
}
