/**
 * Limits computations on geo shapes, and lets them yield to the event loop. Comparing one point or
 * arc with a shape is an ordinary function; loops over the points or arcs of a shape are
 * generators.
 */
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { mqlError } from "../../mql-error.ts";
import {
  runWithinWorkBudget,
  finishOperatorInterruptibly,
  makeOperatorResumable,
  isCurrentCallInterruptible,
  isInResumableCall,
} from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";

const SLICE_WORK = 4_096;
/**
 * The work limit for a geo condition that cannot yield to the event loop. Expressions have the same
 * limit.
 */
const UNPAUSED_WORK_MAX = 10_000_000;

let sliceEnd = 0;

/** Counts work, and returns true if the caller should yield. */
export function countWorkAndCheckYield(work = 1): boolean {
  cpuWorkMeter.done += work;
  if (cpuWorkMeter.done < sliceEnd) return false;
  sliceEnd = cpuWorkMeter.done + SLICE_WORK;
  return true;
}

export type Verdict = boolean | Pausable<boolean>;

function* hasVerdict<T>(
  items: Iterable<T>,
  test: (item: T) => Verdict,
  wanted: boolean,
): Pausable<boolean> {
  for (const item of items) {
    const verdict = test(item);
    if ((typeof verdict === "boolean" ? verdict : yield* verdict) === wanted) return true;
    if (countWorkAndCheckYield()) yield undefined;
  }
  return false;
}

export function someInSteps<T>(items: Iterable<T>, test: (item: T) => Verdict): Pausable<boolean> {
  return hasVerdict(items, test, true);
}

export function* everyInSteps<T>(
  items: Iterable<T>,
  test: (item: T) => Verdict,
): Pausable<boolean> {
  return !(yield* hasVerdict(items, test, false));
}

/**
 * Runs a generator to completion, for callers that cannot yield to the event loop. The work must be
 * linear in the size of the input.
 */
export function runWithoutYielding<T>(steps: Pausable<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/**
 * Runs a geo test or distance computation inside a filter. It can be interrupted like an operator;
 * see pauses.ts.
 */
export function runGeoWorkInterruptibly<T extends boolean | number | undefined>(
  steps: Pausable<T>,
): T {
  if (isInResumableCall())
    return makeOperatorResumable(() => finishOperatorInterruptibly(steps))(undefined) as T;
  if (isCurrentCallInterruptible()) return runWithinWorkBudget(steps);
  for (const end = cpuWorkMeter.done + UNPAUSED_WORK_MAX; cpuWorkMeter.done <= end;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
  const text = `Geo condition needs more than ${UNPAUSED_WORK_MAX} steps where it cannot pause`;
  throw mqlError("ExceededMemoryLimit", `${text}: simplify the shapes`);
}
