/** Finds which of many keys an index already has, without opening a cursor for each of them. */
import { must } from "../../base/assert.ts";
import { joinKey, keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Steps } from "../../base/steps.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import type { KeyRange } from "../../shard/commit-history.ts";
import type { ConflictCheckedView } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { indexEntryPrefix } from "./rows.ts";

const STEP_KEYS = 256;
/** Opening a cursor takes about as long as reading this many rows. */
const CURSOR_ROWS = 6;
/** The same in `cpuWorkMeter` units. */
const CURSOR_WORK = 200;
/** A scan ends when it has cost this many cursors more than it has saved. */
const WASTED_CURSORS_MAX = 3;

/** `keys` must be sorted. A transaction conflicts only with writes of these keys. */
export function* findTakenKeys(
  view: ConflictCheckedView,
  indexId: number,
  keys: readonly Key[],
): Steps<Key[]> {
  const head = indexEntryPrefix(indexId);
  const taken: Key[] = [];
  for (let at = 0; at < keys.length; at += STEP_KEYS) {
    const ranges = keys.slice(at, at + STEP_KEYS).map((key) => {
      const start = joinKey(head, key);
      return { start, end: keyAfterPrefix(start) };
    });
    for (const { start } of rangesWithRows(view.forRanges?.(ranges) ?? view, ranges))
      taken.push(start.slice(head.length));
    yield;
  }
  return taken;
}

/** Merges the ranges with one scan. Where many rows lie between them, it looks up each range. */
function rangesWithRows(view: ReadView, ranges: readonly KeyRange[]): KeyRange[] {
  const found: KeyRange[] = [];
  const scan = new TombstoneLimitedScan(must(ranges[0]).start, must(ranges.at(-1)).end);
  let at = 0;
  let rows = 0;
  let isSparse = false;
  for (const [row] of scan.rows(view)) {
    for (let range = ranges[at]; range !== undefined && range.start <= row; range = ranges[++at])
      if (range.end === undefined || row < range.end) found.push(range);
    isSparse = ++rows > (at + WASTED_CURSORS_MAX) * CURSOR_ROWS;
    if (isSparse) break;
  }
  if (!isSparse && scan.next === undefined) return found;
  countCpuWork((ranges.length - at) * CURSOR_WORK);
  for (const range of ranges.slice(at)) {
    const [row] = view.range(range.start, range.end);
    if (row !== undefined) found.push(range);
  }
  return found;
}
