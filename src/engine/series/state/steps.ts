/**
 * Pausable work, written as a generator that yields at least about once per millisecond. A query
 * uses these points to yield to the event loop, and synchronous code runs the generator to its end.
 */
import { compareKeys } from "../../../base/key.ts";

export type PausableSteps<T> = Generator<undefined, T, undefined>;

/** The number of small items to process between two yields. */
export const ITEMS_BETWEEN_PAUSES = 256;

/**
 * Returns the strings in UTF-16 order, using a pausable merge sort. The input array is overwritten.
 */
export function* sortStringsPausable(texts: string[]): PausableSteps<string[]> {
  let from = texts;
  for (let start = 0; start < from.length; start += ITEMS_BETWEEN_PAUSES) {
    const run = from.slice(start, start + ITEMS_BETWEEN_PAUSES).toSorted(compareKeys);
    for (let i = 0; i < run.length; i++) from[start + i] = run[i] as string;
    yield;
  }
  let to = new Array<string>(from.length);
  for (let length = ITEMS_BETWEEN_PAUSES; length < from.length; length *= 2) {
    for (let start = 0; start < from.length; start += 2 * length) {
      yield* mergeRuns(from, to, { start, length });
    }
    [from, to] = [to, from];
  }
  return from;
}

/** Merges the sorted run of `length` strings at `start` with the following run. */
function* mergeRuns(
  from: readonly string[],
  to: string[],
  { start, length }: { readonly start: number; readonly length: number },
): PausableSteps<void> {
  const middle = Math.min(start + length, from.length);
  const end = Math.min(start + 2 * length, from.length);
  let left = start;
  let right = middle;
  for (let at = start; at < end; at++) {
    const takesLeft =
      right === end || (left < middle && (from[left] as string) <= (from[right] as string));
    to[at] = from[takesLeft ? left++ : right++] as string;
    if (at % ITEMS_BETWEEN_PAUSES === 0) yield;
  }
}

/**
 * Lets steps wait for a promise. The code that runs the steps must await `pending` after each step.
 */
export class GeneratorPromiseAwaiter {
  pending: Promise<void> | undefined;

  *wait<T>(answer: Promise<T>): PausableSteps<T> {
    const given: T[] = [];
    this.pending = answer.then((value) => {
      given.push(value);
      this.pending = undefined;
    });
    while (given.length === 0) yield;
    return given[0] as T;
  }
}
