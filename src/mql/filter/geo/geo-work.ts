/**
 * Pauses and limits for work on shapes. Comparing one point or arc with a shape is an ordinary
 * function; loops over the points or arcs of a shape are generators.
 */
import { workMeter } from "../../../base/work-meter.ts";
import { mqlError } from "../../mql-error.ts";
import { completed, finished, inFrame, isInterruptible, isResumed } from "../../pauses.ts";
import type { Working } from "../../steps.ts";

const SLICE_WORK = 4_096;
/** As for an expression that cannot pause. */
const UNPAUSED_WORK_MAX = 10_000_000;

let sliceEnd = 0;

/** Counts work; true if the caller should yield. */
export function isSliceOver(work = 1): boolean {
  workMeter.done += work;
  if (workMeter.done < sliceEnd) return false;
  sliceEnd = workMeter.done + SLICE_WORK;
  return true;
}

type Verdict = boolean | Working<boolean>;

function* hasVerdict<T>(
  items: Iterable<T>,
  test: (item: T) => Verdict,
  wanted: boolean,
): Working<boolean> {
  for (const item of items) {
    const verdict = test(item);
    if ((typeof verdict === "boolean" ? verdict : yield* verdict) === wanted) return true;
    if (isSliceOver()) yield undefined;
  }
  return false;
}

export function some<T>(items: Iterable<T>, test: (item: T) => Verdict): Working<boolean> {
  return hasVerdict(items, test, true);
}

export function* every<T>(items: Iterable<T>, test: (item: T) => Verdict): Working<boolean> {
  return !(yield* hasVerdict(items, test, false));
}

/** For work that is linear in the size of a value, where the caller cannot pause. */
export function withoutPauses<T>(steps: Working<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** A verdict or a distance in a filter. It pauses as an operator does: see pauses.ts. */
export function decided<T extends boolean | number | undefined>(steps: Working<T>): T {
  if (isResumed()) return inFrame(() => finished(steps))(undefined) as T;
  if (isInterruptible()) return completed(steps);
  for (const end = workMeter.done + UNPAUSED_WORK_MAX; workMeter.done <= end;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
  const text = `Geo condition needs more than ${UNPAUSED_WORK_MAX} steps where it cannot pause`;
  throw mqlError("ExceededMemoryLimit", `${text}: simplify the shapes`);
}
