/**
 * Sorts the points of a series with a natural merge sort, which suits the long ascending runs that
 * concurrent writers produce.
 */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { HEAD_ROWS_PER_STEP } from "./head-buffer.ts";

/** Up to this many rows, an insertion sort costs less than a generator and its temporary arrays. */
const INSERTION_ROWS_MAX = 32;

/** Works like sortByTime(), without a pause. */
export function sortByTimeAtOnce(rows: Int32Array, offsets: Float64Array): void {
  if (rows.length > INSERTION_ROWS_MAX) return finishSteps(sortByTime(rows, offsets));
  for (let at = 1; at < rows.length; at++) {
    const row = rows[at] as number;
    const offset = offsets[at] as number;
    let to = at;
    for (; to > 0 && (offsets[to - 1] as number) > offset; to--) {
      rows[to] = rows[to - 1] as number;
      offsets[to] = offsets[to - 1] as number;
    }
    rows[to] = row;
    offsets[to] = offset;
  }
}

/** Sorts both arrays by `offsets`. Equal times keep their order. */
export function* sortByTime(rows: Int32Array, offsets: Float64Array): Steps<void> {
  let work = 0;
  const starts = [0];
  for (let at = 1; at < rows.length; at++) {
    if ((offsets[at] as number) < (offsets[at - 1] as number)) starts.push(at);
    if (++work % HEAD_ROWS_PER_STEP === 0) yield;
  }
  if (starts.length === 1) return;
  const leftRows = new Int32Array(rows.length);
  const leftOffsets = new Float64Array(rows.length);
  for (let width = 1; width < starts.length; width *= 2) {
    for (let run = 0; run + width < starts.length; run += 2 * width) {
      const start = starts[run] as number;
      const middle = starts[run + width] as number;
      const end = starts[run + 2 * width] ?? rows.length;
      // Only the part of the left run that overlaps the right one has to move.
      let left = middle;
      while (left > start && (offsets[left - 1] as number) > (offsets[middle] as number)) {
        leftRows[--left] = rows[left] as number;
        leftOffsets[left] = offsets[left] as number;
        if (++work % HEAD_ROWS_PER_STEP === 0) yield;
      }
      for (let to = left, right = middle; left < middle; to++) {
        const isRight = right < end && (offsets[right] as number) < (leftOffsets[left] as number);
        rows[to] = (isRight ? rows[right] : leftRows[left]) as number;
        offsets[to] = (isRight ? offsets[right++] : leftOffsets[left++]) as number;
        if (++work % HEAD_ROWS_PER_STEP === 0) yield;
      }
      if (++work % HEAD_ROWS_PER_STEP === 0) yield;
    }
  }
}
