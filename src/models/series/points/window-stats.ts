/**
 * The statistics of a window, which can be read without its blocks. They are stored in one row that
 * is updated in the same transaction as the blocks.
 *
 *   value   format u8 (1), points, blocks, bytes, spans, seals, dirty from, dirty to, newest;
 *           numbers as in series-bytes.ts
 *
 * A point that is in several overlapping blocks is counted in each. `spans` has a bit for each
 * duration class that the window's blocks have ever used. `seals` counts the heads sealed into the
 * window since its last merge. The dirty offsets cover the points of those heads, and are 1 and 0
 * if there are none. `newest` is 1 if the window may have newest-point rows.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readWindowStatsKey, windowStatsKey, policyWindowsKeyRange } from "../catalog/rows.ts";
import type { KeyRange, TimeWindowId } from "../catalog/rows.ts";
import { corruptPointsError, SeriesByteReader, SeriesByteWriter } from "../columns/series-bytes.ts";

const FORMAT = 1;

export interface WindowStats {
  readonly points: number;
  readonly blocks: number;
  /** The total size of the blocks, excluding their keys. */
  readonly bytes: number;
  readonly spans: number;
  readonly seals: number;
  readonly dirtyFrom: number;
  readonly dirtyTo: number;
  readonly newest: number;
}

export interface TimeWindowWithStats extends TimeWindowId {
  readonly stats: WindowStats;
}

export const emptyWindowStats: WindowStats = {
  points: 0,
  blocks: 0,
  bytes: 0,
  spans: 0,
  seals: 0,
  dirtyFrom: 1,
  dirtyTo: 0,
  newest: 0,
};

export function readWindowStats(view: ReadView, at: TimeWindowId): WindowStats {
  const bytes = view.get(windowStatsKey(at));
  return bytes === undefined ? emptyWindowStats : decode(bytes);
}

/** Stores a window's statistics, or deletes them if the window has no blocks. */
export function writeWindowStats(tx: Transaction, at: TimeWindowId, stats: WindowStats): void {
  if (stats.blocks === 0) return tx.delete(windowStatsKey(at));
  const writer = new SeriesByteWriter();
  writer.u8(FORMAT);
  const { points, blocks, bytes, spans, seals, dirtyFrom, dirtyTo, newest } = stats;
  const numbers = [points, blocks, bytes, spans, seals, dirtyFrom, dirtyTo, newest];
  for (const number of numbers) writer.integer(number);
  tx.put(windowStatsKey(at), writer.written());
}

/** Returns the windows in a key range, ordered by policy and time. */
export function readWindowsWithStats(
  view: ReadView,
  range: KeyRange,
): readonly TimeWindowWithStats[] {
  return Array.from(view.range(range.start, range.end), ([key, bytes]) => {
    return { ...readWindowStatsKey(key), stats: decode(bytes) };
  });
}

/** Caches the windows of each policy for all views of the same database state. */
export class PolicyTimeWindowCache {
  readonly #windows = new Map<number, readonly TimeWindowWithStats[]>();

  of(view: ReadView, policyId: number): readonly TimeWindowWithStats[] {
    return getOrCreate(this.#windows, policyId, () =>
      readWindowsWithStats(view, policyWindowsKeyRange(policyId)),
    );
  }
}

function decode(bytes: Uint8Array): WindowStats {
  const reader = new SeriesByteReader(bytes);
  if (reader.u8() !== FORMAT) throw corruptPointsError("the format of a window is not 1");
  const next = (): number => reader.integerInRange(0, Number.MAX_SAFE_INTEGER);
  return {
    points: next(),
    blocks: next(),
    bytes: next(),
    spans: next(),
    seals: next(),
    dirtyFrom: next(),
    dirtyTo: next(),
    newest: next(),
  };
}
