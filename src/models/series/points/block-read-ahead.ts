/**
 * Read-ahead for blocks. When the series of a window are requested in ascending id order, one range
 * read also fetches the blocks of the following series.
 *
 *   requested   3   5   6   8   9 …
 *   read        3   5   6…9         10…25        the amount doubles as long as it is useful
 */
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { StoredBlock } from "./block-rows.ts";
import { openStoredBlock } from "./block-rows.ts";
import { windowBlocksKeyRange, readBlockKey } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";

/** The number of requests with ascending ids after which read-ahead starts. */
const RISING_MIN = 8;
const ROWS_MIN = 8;
const ROWS_MAX = 512;
const BYTES_MAX = 4 * 1024 * 1024;
/** Read-ahead beats individual lookups as long as at least one in this many rows is used. */
const SPARSE_MAX = 16;
/** With more blocks per series than this, it is faster to look up only the needed blocks. */
const BLOCKS_OF_SERIES_MAX = 8;
/** Reading this many bytes of other series costs about as much as a lookup. */
const LOOKUP_BYTES = 4096;

export class BlockReadAhead {
  readonly #view: ReadView;
  readonly #at: TimeWindowId;
  #last = 0;
  #rising = 0;
  #limit = ROWS_MIN;
  /** The prefetched rows, which are complete for series ids below `#end`. `#next` is the cursor. */
  #rows: readonly Row[] = [];
  #next = 0;
  #end = 0;
  #used = 0;
  /** The bytes of prefetched blocks that were not requested, less the cost of the saved lookups. */
  #lossBytes = 0;

  constructor(view: ReadView, at: TimeWindowId) {
    this.#view = view;
    this.#at = at;
  }

  /** Returns all blocks of a series in the window, or undefined if the caller must look them up. */
  blocksOf(seriesId: number): readonly StoredBlock[] | undefined {
    const isRising = seriesId > this.#last;
    this.#last = seriesId;
    if (!isRising) {
      this.#forget();
      return undefined;
    }
    if (++this.#rising < RISING_MIN) return undefined;
    if (seriesId >= this.#end && !this.#readFrom(seriesId)) return undefined;
    const blocks: StoredBlock[] = [];
    for (; this.#next < this.#rows.length; this.#next++) {
      const row = this.#rows[this.#next] as Row;
      const id = readBlockKey(row[0]).seriesId;
      if (id > seriesId) break;
      // Do not decode the blocks of other series, so that their corruption cannot fail this read.
      if (id !== seriesId) continue;
      blocks.push(openStoredBlock(row[0], row[1]));
      this.#lossBytes -= row[1].length;
    }
    this.#used += blocks.length;
    this.#lossBytes -= LOOKUP_BYTES;
    return blocks;
  }

  #forget(): void {
    this.#rows = [];
    this.#end = 0;
    this.#rising = 0;
    this.#lossBytes = 0;
    this.#limit = ROWS_MIN;
  }

  /** Prefetches rows. Returns false if individual lookups are cheaper. */
  #readFrom(seriesId: number): boolean {
    if (this.#lossBytes > 0) return this.#backOff();
    const isUseful = this.#end === 0 || this.#used * SPARSE_MAX >= this.#rows.length;
    this.#limit = isUseful ? Math.min(this.#limit * 2, ROWS_MAX) : ROWS_MIN;
    const { start, end } = windowBlocksKeyRange(this.#at, seriesId);
    const rows: Row[] = [];
    let bytes = 0;
    for (const row of this.#view.range(start, end, { limit: this.#limit })) {
      rows.push(row);
      bytes += row[1].length;
      if (bytes >= BYTES_MAX) break;
    }
    const ids = rows.map(([key]) => readBlockKey(key).seriesId);
    const isDense = rows.length > new Set(ids).size * BLOCKS_OF_SERIES_MAX;
    const isLast = rows.length < this.#limit && bytes < BYTES_MAX;
    const last = rows.at(-1);
    this.#rows = rows;
    this.#next = 0;
    this.#used = 0;
    // Unless the read reached the end, treat its last series as not prefetched, because that series
    // may have more blocks.
    this.#end = isLast || last === undefined ? Infinity : readBlockKey(last[0]).seriesId;
    this.#lossBytes = rows.reduce(
      (sum, row, at) => sum + (ids[at] === this.#end ? 0 : row[1].length),
      0,
    );
    return (!isDense && seriesId < this.#end) || this.#backOff();
  }

  /** Leaves the next requests to individual lookups. */
  #backOff(): false {
    this.#forget();
    this.#rising = -ROWS_MAX;
    return false;
  }
}
