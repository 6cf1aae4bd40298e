/**
 * Long computations, written as generators that yield after a small amount of work. The caller
 * decides whether to pause between two steps, so the same code serves sliced and synchronous calls.
 *
 * For frequent calls, declare the generator at the top level. V8 needs a few microseconds for the
 * first call of a generator function, so one that is created inside a call costs that every time.
 */

export type Steps<T> = Generator<undefined, T, undefined>;

/** A step handles this many bytes, and each item counts as its size plus ITEM_BYTES. */
const STEP_BYTES = 64 * 1024;
const ITEM_BYTES = 256;
/** A whole step of smaller rows is read within a few milliseconds. */
const LARGE_ROW_BYTES = 16 * 1024;
/** Keeps a total within V8's small integers. */
const TOTAL_MASK = 2 ** 30 - 1;
const SORT_STEP_ITEMS = 1024;
const MERGE_STEP_ITEMS = 8192;

/** Runs all steps without a pause. */
export function finishSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** A value that is computed once, in steps or on demand. Each caller continues the same work. */
export class SharedSteps<T> {
  readonly #steps: Steps<T>;
  #done: IteratorReturnResult<T> | undefined;

  /** The steps must not throw. */
  constructor(steps: Steps<T>) {
    this.#steps = steps;
  }

  finish(): T {
    return this.#done === undefined ? finishSteps(this.inSteps()) : this.#done.value;
  }

  *inSteps(): Steps<T> {
    while (this.#done === undefined) {
      const step = this.#steps.next();
      if (step.done === true) this.#done = step;
      else yield;
    }
    return this.#done.value;
  }
}

/** Calls `run` as the only step. */
export function* asOneStep<T>(run: () => T): Steps<T> {
  yield* [];
  return run();
}

/** Runs each step inside `wrap`, for a setting that must not apply to others during a pause. */
export function* wrapEachStep<T>(steps: Steps<T>, wrap: <R>(step: () => R) => R): Steps<T> {
  for (;;) {
    const step = wrap(() => steps.next());
    if (step.done === true) return step.value;
    yield;
  }
}

/** A running total of the large rows that the thread has read from disk. It wraps around. */
let largeReadBytes = 0;

/**
 * Counts a row that was read from disk towards the running step. A loop such as that of DEL or
 * EXISTS copies and verifies whole rows without seeing their size.
 */
export function countRowRead(bytes: number): void {
  if (bytes >= LARGE_ROW_BYTES) largeReadBytes = (largeReadBytes + bytes) & TOTAL_MASK;
}

/** Divides a loop into steps. Large rows that others read during a pause only shorten one step. */
export class StepMeter {
  #bytes = 0;
  #largeReadBytes = largeReadBytes;

  /** Counts an item, and returns whether the loop must now yield. */
  add(bytes: number): boolean {
    this.#bytes += bytes + ITEM_BYTES + ((largeReadBytes - this.#largeReadBytes) & TOTAL_MASK);
    this.#largeReadBytes = largeReadBytes;
    if (this.#bytes < STEP_BYTES) return false;
    this.#bytes = 0;
    return true;
  }
}

/** Calls `visit` for each item. It returns the item's approximate size in bytes. */
export function* forEachInSteps<T>(items: Iterable<T>, visit: (item: T) => number): Steps<void> {
  const meter = new StepMeter();
  for (const item of items) if (meter.add(visit(item))) yield;
}

/** Works like Array.map(), for a function that takes about as long as reading a row. */
export function* mapInSteps<T, R>(items: Iterable<T>, map: (item: T) => R): Steps<R[]> {
  const meter = new StepMeter();
  const results: R[] = [];
  for (const item of items) {
    results.push(map(item));
    if (meter.add(0)) yield;
  }
  return results;
}

/** Calls `test` for each text in order, and returns how often it has returned true. */
export function* countInSteps<T extends string>(
  texts: Iterable<T>,
  test: (text: T) => boolean,
): Steps<number> {
  const meter = new StepMeter();
  let count = 0;
  for (const text of texts) {
    if (test(text)) count++;
    if (meter.add(text.length)) yield;
  }
  return count;
}

type Comparison<T> = (a: T, b: T) => number;

/** Returns the items in stable order. It may reorder `items` too. */
export function* sortInSteps<T>(items: T[], compare: Comparison<T>): Steps<T[]> {
  if (items.length <= SORT_STEP_ITEMS) return items.sort(compare);
  const half = items.length >> 1;
  const left = yield* sortInSteps(items.slice(0, half), compare);
  yield;
  const right = yield* sortInSteps(items.slice(half), compare);
  const isOrdered = compare(left[half - 1] as T, right[0] as T) <= 0;
  for (let at = 0, l = 0, r = 0; at < items.length; at++) {
    const isLeft =
      r === right.length || (l < half && (isOrdered || compare(left[l] as T, right[r] as T) <= 0));
    items[at] = (isLeft ? left[l++] : right[r++]) as T;
    if (at % MERGE_STEP_ITEMS === 0) yield;
  }
  return items;
}
