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
  places: Uint32Array,
  compare: Compare,
): PausableWork<Uint32Array> {
  const { length } = places;
  for (let from = 0; from < length; from += RUN_LENGTH) {
    places.subarray(from, from + RUN_LENGTH).sort(compare);
    yield;
  }
  let source = places;
  let target = length > RUN_LENGTH ? new Uint32Array(length) : places;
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
  const place = (at: number): number => source[at] as number;
  if (middle === end || compare(place(middle - 1), place(middle)) <= 0) {
    target.set(source.subarray(from, end), from);
    return;
  }
  let left = from;
  let right = middle;
  for (let at = from; at < end; at++) {
    const isLeft = right === end || (left < middle && compare(place(left), place(right)) <= 0);
    target[at] = isLeft ? place(left++) : place(right++);
    if (at % MERGED_PER_STEP === 0) yield;
  }
}
