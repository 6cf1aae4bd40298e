/**
 * A merge sort that yields regularly. It sorts short runs directly and then merges them in steps.
 */
import type { PausableWork } from "../select/plan/pacer.ts";

/** The length of an initial run, which takes a millisecond or two to sort. */
const RUN_LENGTH = 4096;
const MERGED_PER_STEP = 16_384;

type Compare = (a: number, b: number) => number;

/** Sorts an array of indexes with `compare`. The sort is stable. */
export function* stableSortIndexes(
  indexes: Uint32Array,
  compare: Compare,
): PausableWork<Uint32Array> {
  const { length } = indexes;
  for (let from = 0; from < length; from += RUN_LENGTH) {
    indexes.subarray(from, from + RUN_LENGTH).sort(compare);
    yield;
  }
  let source = indexes;
  let target = length > RUN_LENGTH ? new Uint32Array(length) : indexes;
  for (let width = RUN_LENGTH; width < length; width *= 2) {
    for (let from = 0; from < length; from += 2 * width) {
      yield* merge(source, target, { from, width, compare });
    }
    [source, target] = [target, source];
  }
  return source;
}

/** Merges two adjacent runs of `width` elements. */
function* merge(
  source: Uint32Array,
  target: Uint32Array,
  { from, width, compare }: { readonly from: number; readonly width: number; compare: Compare },
): PausableWork<void> {
  const middle = Math.min(from + width, source.length);
  const end = Math.min(middle + width, source.length);
  const indexAt = (at: number): number => source[at] as number;
  if (middle === end || compare(indexAt(middle - 1), indexAt(middle)) <= 0) {
    target.set(source.subarray(from, end), from);
    return;
  }
  let left = from;
  let right = middle;
  for (let at = from; at < end; at++) {
    const isLeft = right === end || (left < middle && compare(indexAt(left), indexAt(right)) <= 0);
    target[at] = isLeft ? indexAt(left++) : indexAt(right++);
    if (at % MERGED_PER_STEP === 0) yield;
  }
}

export function sequentialIndexes({ length }: { readonly length: number }): Uint32Array {
  const indexes = new Uint32Array(length);
  for (let index = 0; index < length; index++) indexes[index] = index;
  return indexes;
}
