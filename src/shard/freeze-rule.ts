/**
 * When the active memtable is put aside for the base tree: when it has become large, or the log
 * behind it has. Without the second, deleting the same rows again and again would never freeze
 * anything: the log could not be trimmed, and a start would read all of it.
 *
 * A large memtable pays off only for many small rows, which then share the pages that a flush
 * rewrites. Others are frozen up to 48 MB earlier, to save memory and time at the next start.
 */
import type { Store } from "../store/store.ts";

/** Bytes of log that a memtable may stand for, as a multiple of its size limit. */
const LOG_FACTOR = 2;
const SMALL_ROW_BYTES = 320;
const EARLIER_BYTES = 48 * 1024 * 1024;
const EARLY_BYTES_MIN = 16 * 1024 * 1024;

export class FreezeRule {
  readonly #bytesMax: number;
  readonly #earlyBytes: number;
  #logBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#earlyBytes = Math.min(bytesMax, Math.max(EARLY_BYTES_MIN, bytesMax - EARLIER_BYTES));
  }

  /** To be asked at each record; `true` means that the memtable is frozen now. */
  isDue(store: Pick<Store, "activeBytes" | "activeKeys">, recordBytes: number): boolean {
    const { activeBytes, activeKeys } = store;
    const limit = activeBytes < activeKeys * SMALL_ROW_BYTES ? this.#bytesMax : this.#earlyBytes;
    this.#logBytes += recordBytes;
    if (activeBytes < limit && this.#logBytes < LOG_FACTOR * limit) return false;
    this.#logBytes = 0;
    return true;
  }
}
