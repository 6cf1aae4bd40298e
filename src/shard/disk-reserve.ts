/**
 * Reserves part of the disk for operations that free space. Without a reserve, a full disk could
 * store neither the log record of a deletion nor the pages that removing rows needs temporarily.
 *
 *   ample ── space is low ──> flush, which trims the log ──┬── enough is left ──> ample
 *                                                          └──> full ── space is freed ──> ample
 *
 * While the disk is full, operations are rejected unless they free space (frees-space.ts). Accepted
 * operations are flushed soon, because only a flush shortens the log and frees pages in the base
 * tree.
 *
 * Three things need space: log records, until they are trimmed; rows in memory, once they are
 * written to the base tree; and the flush itself, which copies the pages that it changes. The base
 * tree's file never shrinks, so its free pages count as free space.
 *
 * Pages that snapshots pin cannot be reused (snapshot-tracker.ts). Before pinned pages can use up
 * the reserve, the snapshot that pins the most is aborted, even in the middle of a flush.
 *
 * Shards on one disk do not know each other's rows in memory. So each flushes as soon as its own rows
 * need more than an equal share of the free space.
 *
 * A write only decrements a budget. The disk is measured again when the budget is spent. Because
 * other programs may write to the disk, it is also measured every CHECK_INTERVAL_MS while there are
 * writes.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { BaseTree } from "../store/base-tree.ts";
import type { SnapshotTracker } from "./snapshot-tracker.ts";

/** The reserve and the free space of the disk that holds the log and the base tree. */
export interface DiskSpaceProbe {
  /**
   * The number of bytes reserved for operations that free space. At most RESERVE_FRACTION of the
   * disk is reserved.
   */
  readonly reserveBytes: number;
  /** Whether other shards may have their files on the same disk. */
  readonly isShared?: boolean;
  /** The number of shards that write to the disk, including this one. The default is 1. */
  readonly shardCount?: number | undefined;
  readonly measure: () => Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
}

export interface DiskReserveOptions {
  readonly disk: DiskSpaceProbe;
  readonly base: BaseTree;
  readonly clock: Clock;
  readonly snapshots: SnapshotTracker;
  /** Returns the size of the rows that are not in the base tree yet. */
  readonly memoryBytes: () => number;
  /** Writes the rows in memory to the base tree and trims the log. */
  readonly flush: () => Promise<void>;
  /** Moves open transactions to newer snapshots where possible. */
  readonly moveOn: () => Promise<void>;
  /** Called when the disk becomes full or stops being full. */
  readonly onChange: () => void;
}

/** The largest fraction of the disk that is reserved. */
const RESERVE_FRACTION = 1 / 8;
/** The intervals between measurements of the disk: while there are writes, and while it is full. */
const CHECK_INTERVAL_MS = 1000;
const FULL_CHECK_INTERVAL_MS = 250;
/**
 * Rows take up to this many times their size in the base tree, where pages are half full at worst.
 */
const BASE_FACTOR = 2;

/** Rows take at least this many times their size in the base tree. */
const BASE_FACTOR_MIN = 1.1;
/**
 * The minimum space that a flush needs to copy the pages that it changes. On a tiny disk, the
 * fraction FLUSH_FRACTION_MIN of the disk is used instead.
 */
const FLUSH_BYTES_MIN = 512 * 1024;
const FLUSH_FRACTION_MIN = 1 / 64;
/**
 * The DISK_FULL error mentions an open snapshot only if it keeps at least this many bytes from
 * being reused.
 */
const PINNED_BYTES_REPORTED_MIN = 1024 * 1024;
const SHARED_DISK_ADVICE =
  ". Space freed in another shard's file is available only after db.compact() or cronosdb compact";
const almostFull = ", which is almost full";

interface SpaceDependencies {
  readonly disk?: DiskSpaceProbe | undefined;
  readonly base: BaseTree;
}

/**
 * Returns whether the base tree has space for `rowBytes` of rows. A flush that cannot succeed would
 * use up the remaining space, and LMDB does not survive repeated failed flushes.
 */
export async function hasDiskSpaceForRows(
  deps: SpaceDependencies,
  rowBytes: number,
): Promise<boolean> {
  return (await missingForRows(deps, rowBytes)) <= 0;
}

async function missingForRows(
  { disk, base }: SpaceDependencies,
  rowBytes: number,
): Promise<number> {
  if (disk === undefined) return 0;
  const { freeBytes, totalBytes } = await disk.measure();
  const least = Math.min(FLUSH_BYTES_MIN, totalBytes * FLUSH_FRACTION_MIN);
  return BASE_FACTOR_MIN * rowBytes + least - freeBytes - base.stats().bytesReusable;
}

interface SpaceMeasurement {
  readonly freeBytes: number;
  readonly reserveBytes: number;
  /** The space that is available for new rows without using the reserve. */
  readonly rowBytes: number;
  /** The part of `rowBytes` that is left if each shard on the disk uses its whole share. */
  readonly ownRowBytes: number;
  /** The size of the base tree on disk. */
  readonly baseBytes: number;
}

/** Returns how much space must be free before a full disk accepts all writes again. */
function usefulBytesMin({ reserveBytes }: SpaceMeasurement): number {
  return reserveBytes / 8;
}

export class DiskReserve {
  readonly #options: DiskReserveOptions;
  #cause: CronosError | undefined;
  /** The number of bytes that may be written before the disk is measured again. */
  #budgetBytes = 0;
  /** The latest measurement. `#loggedBytes` counts the bytes appended to the log since then. */
  #measurement: SpaceMeasurement | undefined;
  #loggedBytes = 0;
  #checkedAt: number;
  #logHeldBytesMax: number | undefined;
  #checking: Promise<void> | undefined;
  #timer: Timer | undefined;
  /** Whether anything was written since this class last requested a flush. */
  #hasWritten = true;
  #closed = false;

  constructor(options: DiskReserveOptions) {
    this.#options = options;
    this.#checkedAt = options.clock.monotonic();
  }

  /** The error for operations that do not free space, or undefined if the disk is not full. */
  get cause(): CronosError | undefined {
    return this.#cause;
  }

  /** Consumers may use half of the reserve (Transaction.consume()). The rest is for deleting. */
  get consumerRoomBytes(): number {
    const space = this.#measurement;
    if (space === undefined) return 0;
    const left = Math.min(space.freeBytes, space.rowBytes + space.reserveBytes);
    return Math.max(0, left - this.#loggedBytes - space.reserveBytes / 2);
  }

  /**
   * Returns whether the log and the base tree can take a large record without the space that is kept
   * for deleting. If not, it measures the disk again for the next attempt.
   */
  checkRoomForRecord(bytes: number): boolean {
    if (this.#measurement === undefined) return true;
    const hasRoom = (1 + BASE_FACTOR) * bytes <= this.consumerRoomBytes;
    if (!hasRoom) void this.check();
    return hasRoom;
  }

  /** Whether all rows in memory can be flushed without the space that is kept for deleting. */
  get fitsRowsInMemory(): boolean {
    return BASE_FACTOR * this.#options.memoryBytes() < this.consumerRoomBytes;
  }

  /**
   * The maximum number of log bytes to keep for readers that lag behind while disk space is low. It
   * is undefined while space is ample.
   */
  get logHeldBytesMax(): number | undefined {
    return this.#logHeldBytesMax;
  }

  /**
   * Returns a promise for the running disk measurement if more was written than the last
   * measurement allowed. Writers must wait for it.
   */
  backpressure(): Promise<void> | undefined {
    return this.#budgetBytes < 0 ? this.#checking : undefined;
  }

  /** Accounts for a record of this size that is being appended to the log. */
  wrote(bytes: number): void {
    this.#budgetBytes -= bytes;
    this.#loggedBytes += bytes;
    this.#hasWritten = true;
    const isOld = this.#options.clock.monotonic() - this.#checkedAt > CHECK_INTERVAL_MS;
    if (this.#budgetBytes < 0 || isOld) void this.check();
  }

  /**
   * Marks the disk as full because an append ran out of space, regardless of the last measurement.
   */
  failed(cause: CronosError): void {
    // Add advice on freeing disk space, unless the error is from a cluster's log stream, which is
    // not on this disk.
    const isElsewhere = cause.details["stream"] !== undefined;
    this.#setCause(isElsewhere ? cause : this.#fullError(cause.message, "delete data", { cause }));
    this.#scheduleCheck();
  }

  /** Works like hasDiskSpaceForRows(), but first aborts snapshots if that frees enough space. */
  async hasSpace(rowBytes: number): Promise<boolean> {
    for (;;) {
      const missing = await missingForRows(this.#options, rowBytes);
      if (missing <= 0) return true;
      if (!this.#abortLargestSnapshot(missing)) return false;
    }
  }

  /**
   * Aborts open snapshots if the pages that they keep from being reused make the base tree grow
   * into the reserved disk space. Call this during a flush.
   */
  keepReserve(): void {
    const space = this.#measurement;
    if (space === undefined) return;
    const { base } = this.#options;
    const free = space.freeBytes - this.#loggedBytes + space.baseBytes;
    let missing: number;
    do {
      const { bytesOnDisk, bytesReusable } = base.stats();
      missing = space.reserveBytes + bytesOnDisk - free - bytesReusable;
    } while (missing > 0 && this.#abortLargestSnapshot(Math.max(missing, usefulBytesMin(space))));
  }

  /**
   * Measures the free space and decides whether the disk is full. If space is low, it first
   * flushes, which trims the log, and measures again.
   */
  check(): Promise<void> {
    this.#checking ??= this.#check().finally(() => {
      this.#checking = undefined;
      if (this.#cause !== undefined) this.#scheduleCheck();
    });
    return this.#checking;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#checking;
  }

  async #check(): Promise<void> {
    if (this.#closed) return;
    const { clock, flush, memoryBytes, moveOn } = this.#options;
    this.#checkedAt = clock.monotonic();
    try {
      let space = await this.#measure();
      const isLittle = space.ownRowBytes <= 0 || space.freeBytes < space.reserveBytes / 2;
      this.#logHeldBytesMax = isLittle ? space.reserveBytes / 2 : undefined;
      const isWanted = this.#hasWritten && (isLittle || this.#cause !== undefined);
      if (isWanted) await moveOn();
      if (isWanted && (await this.hasSpace(memoryBytes())) && !this.#closed) {
        this.#hasWritten = false;
        // Ignore a failure, because the flusher reports it and retries by itself.
        await flush().catch(() => {});
        space = await this.#measure();
      }
      // If even a flush leaves hardly any space, the next record could already use the reserve.
      const marginBytes = isWanted ? usefulBytesMin(space) : 0;
      while (
        (this.#isShort(space) || space.rowBytes <= marginBytes) &&
        this.#abortLargestSnapshot(usefulBytesMin(space) - Math.min(0, space.rowBytes))
      ) {
        space = await this.#measure();
      }
      this.#applyMeasurement(space);
    } catch (error) {
      // If the disk cannot be measured, writes continue until one fails.
      this.#budgetBytes = Number.POSITIVE_INFINITY;
      this.#setCause(toCronosError(error).code === "DISK_FULL" ? this.#cause : undefined);
    }
  }

  async #measure(): Promise<SpaceMeasurement> {
    const { disk, base, memoryBytes } = this.#options;
    const { freeBytes, totalBytes } = await disk.measure();
    const reserveBytes = Math.min(disk.reserveBytes, totalBytes * RESERVE_FRACTION);
    const inMemory = BASE_FACTOR * memoryBytes();
    const { bytesReusable, bytesOnDisk } = base.stats();
    const rowBytes = freeBytes + bytesReusable - inMemory - reserveBytes;
    this.#loggedBytes = 0;
    const othersBytes = Math.max(0, freeBytes - reserveBytes) * (1 - 1 / (disk.shardCount ?? 1));
    const ownRowBytes = rowBytes - othersBytes;
    this.#measurement = { freeBytes, reserveBytes, rowBytes, ownRowBytes, baseBytes: bytesOnDisk };
    return this.#measurement;
  }

  #isShort(space: SpaceMeasurement): boolean {
    // Writes resume only when some extra space is free, or they would stop again at once.
    return space.rowBytes <= (this.#cause === undefined ? 0 : usefulBytesMin(space));
  }

  /**
   * Aborts the snapshot that keeps the most disk space from being reused, if that frees at least
   * `missingBytes`. Returns whether it did.
   */
  #abortLargestSnapshot(missingBytes: number): boolean {
    const { snapshots } = this.#options;
    return snapshots.stats.pinnedBytes >= missingBytes && snapshots.abortLargest(almostFull);
  }

  #applyMeasurement(space: SpaceMeasurement): void {
    const { freeBytes, rowBytes } = space;
    const least = usefulBytesMin(space);
    const isFull = this.#isShort(space) || freeBytes < least;
    // Allow only a quarter of the space to be written before the next measurement. A record takes
    // its size in the log, and later up to BASE_FACTOR times that in the base tree.
    const shardCount = this.#options.disk.shardCount ?? 1;
    const ownBytes = Math.max(space.ownRowBytes, Math.min(rowBytes, least) / shardCount);
    this.#budgetBytes = (isFull ? least : Math.min(ownBytes, freeBytes / shardCount)) / 4;
    this.#setCause(isFull ? this.#causeOf(space) : undefined);
  }

  #causeOf(space: SpaceMeasurement): CronosError {
    const { freeBytes, rowBytes } = space;
    const left = `Disk is full: the remaining ${Math.floor(freeBytes / 1024)} KB are`;
    if (freeBytes >= usefulBytesMin(space)) {
      return this.#fullError(`${left} reserved for writes that free space`, "delete data");
    }
    // Advise freeing space outside the database: the reserve is used up, and deleting rows only
    // frees pages inside the base tree's file.
    const missingBytes = usefulBytesMin(space) - Math.min(freeBytes, rowBytes);
    const remedy = `free about ${Math.ceil(missingBytes / 2 ** 20)} MB outside the database`;
    return this.#fullError(`${left} not enough, and deleting data may not help`, remedy);
  }

  #setCause(cause: CronosError | undefined): void {
    const isNew = (cause === undefined) !== (this.#cause === undefined);
    this.#cause = cause;
    if (isNew) this.#options.onChange();
  }

  #fullError(state: string, remedy: string, options?: { cause: CronosError }): CronosError {
    const { ageMs, pinnedBytes } = this.#options.snapshots.stats;
    const held = `a transaction or query open for ${Math.ceil(ageMs / 1000)} s prevents the reuse of`;
    const size = `${Math.ceil(pinnedBytes / 2 ** 20)} MB`;
    const pinned = pinnedBytes < PINNED_BYTES_REPORTED_MIN ? "" : `${held} ${size}: end it, or `;
    const shared = this.#options.disk.isShared === true ? SHARED_DISK_ADVICE : "";
    const advice = `${pinned}${remedy} or enlarge the disk${shared}`;
    return new CronosError("DISK_FULL", `${state}; ${advice}`, options);
  }

  #scheduleCheck(): void {
    this.#timer?.cancel();
    if (this.#closed) return;
    this.#timer = this.#options.clock.after(FULL_CHECK_INTERVAL_MS, () => void this.check());
  }
}
