/**
 * Divides a large read set into groups of neighboring rows. A commit cannot pause, and rules out a
 * whole group with one lookup if nothing was written within its bounds.
 */
import { compareKeys } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import { mapInSteps, sortInSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { KeyRange, ReadSet } from "./commit-history.ts";

const GROUP_READS = 256;

/** Returns read sets with bounds, which together have the same keys and ranges. */
export function* groupReads(reads: ReadSet): Steps<ReadSet[]> {
  const groups: ReadSet[] = [];
  const allKeys = yield* sortInSteps(yield* mapInSteps(reads.keys, (key) => key), compareKeys);
  for (let at = 0; at < allKeys.length; at += GROUP_READS) {
    const keys = allKeys.slice(at, at + GROUP_READS);
    groups.push({ keys, ranges: [], bounds: { start: keys[0] as Key, end: `${keys.at(-1)}\0` } });
    yield;
  }
  const allRanges = yield* sortInSteps([...reads.ranges], (a, b) => compareKeys(a.start, b.start));
  for (let at = 0; at < allRanges.length; at += GROUP_READS) {
    const ranges = allRanges.slice(at, at + GROUP_READS);
    groups.push({ keys: [], ranges, bounds: ranges.reduce(extendRange) });
    yield;
  }
  return groups;
}

/** `later` must not start before `range`. */
function extendRange(range: KeyRange, later: KeyRange): KeyRange {
  if (range.end === undefined || (later.end !== undefined && later.end <= range.end)) return range;
  return { start: range.start, end: later.end };
}
