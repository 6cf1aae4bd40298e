/** The values of an accumulator for one window of $setWindowFields after the other. */
import { countWork } from "../../base/work-meter.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { AccumulatorRule } from "../expression/accumulator.ts";
import { addOrSteps } from "../expression/value-accumulators.ts";
import type { Partition } from "../expression/window-function.ts";
import { isTurnDue } from "../pauses.ts";
import type { Steps, Working } from "../steps.ts";
import type { Sliding } from "./sliding-values.ts";

export interface WindowAccumulator {
  readonly rule: AccumulatorRule;
  /** For long windows; it returns undefined if the accumulator has no such form. */
  createSliding(): Sliding | undefined;
}

/** Shorter windows are read anew: that is as fast, and sums of doubles are more exact. */
const LONG_WINDOW = 64;
/** Adding a value to a window, or removing it. */
const VALUE_WORK = 4;

export function* accumulatedValues(
  { rule, createSliding }: WindowAccumulator,
  { count, windowOf, inputAt }: Partition,
): Steps<BsonValue> {
  const moving = createSliding() && new MovingWindow(createSliding as () => Sliding, inputAt);
  // As long as a window only grows, documents are added to this one.
  let accumulator = rule.create();
  let from = 0;
  let to = 0;
  let lastStart = -1;
  let lastEnd = -1;
  let result: BsonValue | undefined;
  for (let index = 0; index < count; index++) {
    const [start, end] = windowOf(index);
    if (start !== lastStart || end !== lastEnd) {
      lastStart = start;
      lastEnd = end;
      const isLong = moving !== undefined && start !== from && end - start > LONG_WINDOW;
      result = isLong ? yield* moving.moveTo(start, end) : undefined;
    }
    if (result === undefined) {
      if (start !== from || end < to) {
        accumulator = rule.create();
        from = start;
        to = start;
      }
      for (; to < end; to++) {
        const steps = accumulator.isFull ? undefined : addOrSteps(accumulator, inputAt(to));
        if (steps !== undefined) yield* steps;
        countWork(VALUE_WORK);
        if (isTurnDue()) yield undefined;
      }
      result = accumulator.result() ?? null;
    }
    yield result;
  }
}

/** A window that moves, with what it holds. */
class MovingWindow {
  readonly #create: () => Sliding;
  readonly #inputAt: Partition["inputAt"];
  #content: Sliding;
  #start = 0;
  #end = 0;
  #removed = 0;

  constructor(create: () => Sliding, inputAt: Partition["inputAt"]) {
    this.#create = create;
    this.#inputAt = inputAt;
    this.#content = create();
  }

  /** Undefined: the window has to be read anew. */
  *moveTo(start: number, end: number): Working<BsonValue | undefined> {
    const isUsable = this.#start <= start && start < this.#end && this.#end <= end;
    // Taking out doubles is not exact, so that after a while it begins anew, too.
    if (!isUsable || this.#removed > end - start) {
      this.#content = this.#create();
      this.#start = start;
      this.#end = start;
      this.#removed = 0;
    }
    const content = this.#content;
    while (this.#end < end || this.#start < start) {
      if (this.#end < end) {
        const steps = content.add(this.#inputAt(this.#end), this.#end++);
        if (steps !== undefined) yield* steps;
      } else {
        content.remove(this.#inputAt(this.#start), this.#start++);
        this.#removed++;
      }
      countWork(VALUE_WORK);
      if (isTurnDue()) yield undefined;
    }
    return content.result();
  }
}

/** $first and $last: the value of one document of each window. */
export function* endValues(
  which: "$first" | "$last",
  { count, windowOf, inputAt }: Partition,
): Steps<BsonValue> {
  for (let index = 0; index < count; index++) {
    const [start, end] = windowOf(index);
    yield (end > start ? inputAt(which === "$first" ? start : end - 1) : undefined) ?? null;
  }
}
