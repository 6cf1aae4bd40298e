/** Evaluates an accumulator over the consecutive windows of a $setWindowFields partition. */
import { countCpuWork } from "../../base/work-meter.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { CompiledAccumulator } from "../expression/accumulator.ts";
import { accumulatePausablyIfLarge } from "../expression/value-accumulators.ts";
import type { WindowPartitionInputs } from "../expression/window-function.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import type { SlidingAccumulator } from "./sliding-values.ts";

export interface WindowAccumulator {
  readonly rule: CompiledAccumulator;
  /**
   * Creates the incremental accumulator for long windows, or returns undefined if there is none.
   */
  createSliding(): SlidingAccumulator | undefined;
}

/**
 * Windows up to this length are recomputed from scratch, which is just as fast and sums doubles
 * more accurately.
 */
const LONG_WINDOW = 64;
/** The CPU cost, in `cpuWorkMeter` units, of adding a value to a window or removing it. */
const VALUE_WORK = 4;

export function* accumulateWindows(
  { rule, createSliding }: WindowAccumulator,
  { count, windowOf, inputAt }: WindowPartitionInputs,
): PausableIterable<BsonValue> {
  const moving =
    createSliding() && new MovingWindow(createSliding as () => SlidingAccumulator, inputAt);
  // This accumulator is reused as long as the window only grows.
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
        const steps = accumulator.isFull
          ? undefined
          : accumulatePausablyIfLarge(accumulator, inputAt(to));
        if (steps !== undefined) yield* steps;
        countCpuWork(VALUE_WORK);
        if (shouldYieldToEventLoop()) yield undefined;
      }
      result = accumulator.result() ?? null;
    }
    yield result;
  }
}

/** A sliding window and its incremental accumulator. */
class MovingWindow {
  readonly #create: () => SlidingAccumulator;
  readonly #inputAt: WindowPartitionInputs["inputAt"];
  #content: SlidingAccumulator;
  #start = 0;
  #end = 0;
  #removed = 0;

  constructor(create: () => SlidingAccumulator, inputAt: WindowPartitionInputs["inputAt"]) {
    this.#create = create;
    this.#inputAt = inputAt;
    this.#content = create();
  }

  /**
   * Moves the window and returns its result, or undefined if the caller must recompute it from
   * scratch.
   */
  *moveTo(start: number, end: number): Pausable<BsonValue | undefined> {
    const isUsable = this.#start <= start && start < this.#end && this.#end <= end;
    // Removing doubles accumulates rounding errors, so the state is also rebuilt after a window's
    // worth of removals.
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
      countCpuWork(VALUE_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    return content.result();
  }
}

/** Implements $first and $last, which read only one document of each window. */
export function* firstOrLastOfWindows(
  which: "$first" | "$last",
  { count, windowOf, inputAt }: WindowPartitionInputs,
): PausableIterable<BsonValue> {
  for (let index = 0; index < count; index++) {
    const [start, end] = windowOf(index);
    yield (end > start ? inputAt(which === "$first" ? start : end - 1) : undefined) ?? null;
  }
}
