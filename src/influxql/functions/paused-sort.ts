/** Sorting of many values with pauses: runs are sorted at once, then merged step by step. */
import type { PausedWork } from "../select/plan/pacer.ts";

/** Places of a run: a millisecond or two. */
const RUN_PLACES = 4096;
const MERGED_PER_STEP = 16_384;

type Compare = (a: number, b: number) => number;

/** Sorts places by what `compare` says of them; equal ones stay in their order. */
export function* sortPlaces(places: Uint32Array, compare: Compare): PausedWork<Uint32Array> {
  const { length } = places;
  for (let from = 0; from < length; from += RUN_PLACES) {
    places.subarray(from, from + RUN_PLACES).sort(compare);
    yield;
  }
  let source = places;
  let target = length > RUN_PLACES ? new Uint32Array(length) : places;
  for (let width = RUN_PLACES; width < length; width *= 2) {
    for (let from = 0; from < length; from += 2 * width) {
      yield* merge(source, target, { from, width, compare });
    }
    [source, target] = [target, source];
  }
  return source;
}

/** Merges two runs of `width` places that lie side by side. */
function* merge(
  source: Uint32Array,
  target: Uint32Array,
  { from, width, compare }: { readonly from: number; readonly width: number; compare: Compare },
): PausedWork<void> {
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
