/**
 * Draws random rows from a range that has no index of ranks, such as the fields of a hash.
 *
 * One scan divides the range into segments with the same number of rows, and their bounds stay in
 * memory. A draw picks a segment and a position of up to twice that number, and tries again if there
 * is no row. So all rows are equally likely, also after writes, unless a segment has more than
 * doubled. The range is divided again when draws notice that.
 *
 * The segments always cover the whole range and every row is read from the caller's view, so writes,
 * rollbacks and moves need not update them.
 */
import { must } from "../../base/assert.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Random } from "../../ports/random.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";
import { rangeWithStops, TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

const SEGMENT_ROWS_MIN = 16;
const SEGMENTS_MAX = 8192;
/** The memory for the bounds of all ranges. The range that was used last is always kept. */
const BOUNDS_BYTES_MAX = 4 * 1024 * 1024;
const BOUND_OVERHEAD_BYTES = 48;
/** The share of rows that may be added, or be out of reach, before the range is divided again. */
const DRIFT_MAX = 1 / 8;
const SHORTFALL_SEGMENTS_MAX = 8;

export interface SampledRange {
  readonly prefix: Key;
  /** The number of rows with the prefix. */
  readonly size: number;
}

interface Segments {
  readonly starts: readonly Key[];
  /** The size of the range when it was divided. */
  readonly size: number;
  readonly bytes: number;
  /**
   * The number of rows that recent draws have expected but not found. Those rows are in overgrown
   * segments, which may be too few for any draw to hit.
   */
  shortfall: number;
}

/** Returns about how many rows one draw reads. */
export function rowsPerDraw(size: number): number {
  return 2 * segmentRows(size);
}

export class RowSampler {
  readonly random: Random;
  /** The segments by prefix, least recently used first. */
  readonly #ranges = new Map<Key, Segments>();
  #bytes = 0;

  constructor(random: Random) {
    this.random = random;
  }

  /** Draws rows until `take` returns false. It ends early if the range lacks some of its rows. */
  *draw(view: ReadView, range: SampledRange, take: (row: Row) => boolean): Steps<void> {
    let segments = this.#ranges.get(range.prefix);
    for (;;) {
      if (segments === undefined || isOutdated(segments, range))
        segments = yield* divide(view, range);
      if (isOutdated(segments, range)) return;
      this.#remember(range.prefix, segments);
      const row = yield* this.#probe(view, range, segments);
      if (row !== undefined && !take(row)) return;
      yield;
    }
  }

  *#probe(view: ReadView, range: SampledRange, segments: Segments): Steps<Row | undefined> {
    const { starts } = segments;
    const capacity = rowsPerDraw(segments.size);
    const at = this.random.below(starts.length);
    const position = this.random.below(capacity);
    const end = starts[at + 1] ?? keyAfterPrefix(range.prefix);
    const meter = new StepMeter();
    let count = 0;
    let found: Row | undefined;
    const segment = { start: must(starts[at]), end };
    for (const row of rangeWithStops(view, segment, { limit: capacity + 1 })) {
      if (row !== undefined && count++ === position) found = row;
      if (meter.add(row?.[1].length ?? 0)) yield;
    }
    const expected = ((1 - DRIFT_MAX) * range.size) / starts.length;
    segments.shortfall =
      count > capacity ? Infinity : Math.max(0, segments.shortfall + expected - count);
    return found;
  }

  #remember(prefix: Key, segments: Segments): void {
    this.#bytes += segments.bytes - (this.#ranges.get(prefix)?.bytes ?? 0);
    this.#ranges.delete(prefix);
    for (const [oldest, { bytes }] of this.#ranges) {
      if (this.#bytes <= BOUNDS_BYTES_MAX) break;
      this.#ranges.delete(oldest);
      this.#bytes -= bytes;
    }
    this.#ranges.set(prefix, segments);
  }
}

function segmentRows(size: number): number {
  return Math.max(SEGMENT_ROWS_MIN, Math.ceil(size / SEGMENTS_MAX));
}

function isOutdated({ size, shortfall }: Segments, range: SampledRange): boolean {
  if (range.size > (1 + DRIFT_MAX) * size || range.size < size / 2) return true;
  return shortfall > SHORTFALL_SEGMENTS_MAX * segmentRows(size);
}

function* divide(view: ReadView, range: SampledRange): Steps<Segments> {
  const rows = segmentRows(range.size);
  const starts = [range.prefix];
  const meter = new StepMeter();
  const scan = new TombstoneLimitedScan(range.prefix, keyAfterPrefix(range.prefix));
  let size = 0;
  while (scan.next !== undefined) {
    for (const [key, value] of scan.rows(view)) {
      if (size++ === starts.length * rows) starts.push(key);
      if (meter.add(value.length)) yield;
    }
    yield;
  }
  const bytes = starts.reduce((sum, key) => sum + key.length + BOUND_OVERHEAD_BYTES, 0);
  return { starts, size, bytes, shortfall: 0 };
}
