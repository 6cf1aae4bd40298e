/**
 * Decides when the active memtable is frozen for flushing: when either the memtable or its part of
 * the log has become large. Without the second condition, repeatedly deleting the same rows would
 * never cause a flush. The log could then not be trimmed, and a restart would replay all of it.
 * A large deletion is flushed at once, so that its rows leave the disk and later backups.
 *
 * A large memtable pays off only for many small rows in random order, which then share the pages
 * that a flush rewrites. Other memtables, such as those with the sorted entries of an index build,
 * are frozen up to 48 MB earlier. That saves memory, and time at the next shutdown and startup.
 * Under memory pressure, every memtable is frozen early.
 */
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { Store } from "../store/store.ts";

/** The maximum size of a memtable's log records, as a multiple of the memtable's size limit. */
const LOG_FACTOR = 2;
const SMALL_ROW_BYTES = 320;
/** Rows count as sorted if, on average, this many consecutive writes have adjacent keys. */
const SORTED_RUN_KEYS = 4;
const EARLIER_BYTES = 48 * 1024 * 1024;
const EARLY_BYTES_MIN = 16 * 1024 * 1024;
/** Under memory pressure, a memtable is frozen at this part of its size limit. */
const PRESSURE_PART = 1 / 4;

type ActiveMemtable = Pick<Store, "activeBytes" | "activeRowBytes" | "activeKeys" | "activeJumps"> &
  Partial<Pick<Store, "hasLargeDeletion">>;

export class MemtableFreezePolicy {
  readonly #bytesMax: number;
  readonly #earlyBytes: number;
  #logBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#earlyBytes = Math.min(bytesMax, Math.max(EARLY_BYTES_MIN, bytesMax - EARLIER_BYTES));
  }

  /** Call this once for each record. If it returns true, the caller must freeze the memtable. */
  isDue(store: ActiveMemtable, recordBytes: number, pressure?: MemoryPressure): boolean {
    const { activeBytes, activeRowBytes, activeKeys, activeJumps } = store;
    // Leave overwritten values out of the average row size. A sorted set rewrites its count rows
    // for every added member, which would make small rows look large.
    const areSmall = activeRowBytes < activeKeys * SMALL_ROW_BYTES;
    const areSorted = activeJumps * SORTED_RUN_KEYS <= activeKeys;
    const limit = areSmall && !areSorted ? this.#bytesMax : this.#earlyBytes;
    this.#logBytes += recordBytes;
    const isSmall = activeBytes < limit && this.#logBytes < LOG_FACTOR * limit;
    const isPressed = activeBytes >= this.#bytesMax * PRESSURE_PART && pressure?.isHigh === true;
    if (isSmall && !isPressed && store.hasLargeDeletion !== true) return false;
    this.restart();
    return true;
  }

  /** Call this when the memtable is frozen for another reason, such as an explicit flush. */
  restart(): void {
    this.#logBytes = 0;
  }
}
