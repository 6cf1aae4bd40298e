/**
 * When the active memtable is put aside for the base tree: when it has become large, or the log
 * behind it has. Without the second, deleting the same rows again and again would never freeze
 * anything: the log could not be trimmed, and a start would read all of it.
 *
 * A large memtable pays off only for many small rows in random order, which then share the pages
 * that a flush rewrites. Others, such as the sorted entries of an index build, are frozen up to
 * 48 MB earlier, to save memory and time at the next stop and start.
 */
import type { Store } from "../store/store.ts";

/** Bytes of log that a memtable may stand for, as a multiple of its size limit. */
const LOG_FACTOR = 2;
const SMALL_ROW_BYTES = 320;
/** Rows count as sorted if on average so many in a row are neighbours. */
const SORTED_RUN_KEYS = 4;
const EARLIER_BYTES = 48 * 1024 * 1024;
const EARLY_BYTES_MIN = 16 * 1024 * 1024;

type ActiveMemtable = Pick<Store, "activeBytes" | "activeRowBytes" | "activeKeys" | "activeJumps">;

export class FreezeRule {
  readonly #bytesMax: number;
  readonly #earlyBytes: number;
  #logBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#earlyBytes = Math.min(bytesMax, Math.max(EARLY_BYTES_MIN, bytesMax - EARLIER_BYTES));
  }

  /** To be asked at each record; `true` means that the memtable is frozen now. */
  isDue(store: ActiveMemtable, recordBytes: number): boolean {
    const { activeBytes, activeRowBytes, activeKeys, activeJumps } = store;
    // Without replaced values: a sorted set writes its counts again with every member.
    const areSmall = activeRowBytes < activeKeys * SMALL_ROW_BYTES;
    const areSorted = activeJumps * SORTED_RUN_KEYS <= activeKeys;
    const limit = areSmall && !areSorted ? this.#bytesMax : this.#earlyBytes;
    this.#logBytes += recordBytes;
    if (activeBytes < limit && this.#logBytes < LOG_FACTOR * limit) return false;
    this.#logBytes = 0;
    return true;
  }
}
