/**
 * Keeps a part of the disk for what frees space. Without it a disk that writes have filled could
 * not even take the record of a deletion, nor the pages that removing rows needs for a while.
 *
 *   ample ── little is left ──> flush, which trims the log ──┬── enough is left ──> ample
 *                                                            └──> full ── space is back ──> ample
 *
 * While the disk is full, operations are refused unless they free space (frees-space.ts). Those are
 * flushed soon: only then the log gets shorter and the base tree has pages to use again.
 *
 * Three things need room: the log, from when a record is written until it is trimmed; rows in
 * memory, when they are written to the base tree; and the flush itself, for copies of the pages it
 * changes. The base tree's file never shrinks, so what is free inside it counts as well.
 *
 * What snapshots pin is neither free nor used (held-snapshots.ts). Before the reserve is touched
 * for their sake, the one that pins most is ended, while rows are written to the base tree, too.
 *
 * Writing costs a subtraction. The disk is looked at when a part of what was left has been written,
 * and, since others may write to it, once in LOOK_MS while there are writes.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { BaseTree } from "../store/base-tree.ts";
import type { HeldSnapshots } from "./held-snapshots.ts";

/** What is asked of the disk that the log and the base tree are on. */
export interface DiskSpace {
  /** Bytes kept for what frees space; on a small disk RESERVE_PART of it. */
  readonly reserveBytes: number;
  readonly measure: () => Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
}

export interface DiskReserveOptions {
  readonly disk: DiskSpace;
  readonly base: BaseTree;
  readonly clock: Clock;
  readonly snapshots: HeldSnapshots;
  /** Bytes of rows that are not in the base tree yet. */
  readonly memoryBytes: () => number;
  /** Writes them to the base tree and trims the log. */
  readonly flush: () => Promise<void>;
  /** Lets transactions read newer snapshots, where they can. */
  readonly moveOn: () => Promise<void>;
  /** Told when `cause` comes and goes. */
  readonly onChange: () => void;
}

/** The reserve is at most this part of the disk. */
const RESERVE_PART = 1 / 8;
/** Longest time between two looks while there are writes, and between looks at a full disk. */
const LOOK_MS = 1000;
const LOOK_FULL_MS = 250;
/** Rows take up to so many times their size in the base tree: pages are half full at worst. */
const BASE_FACTOR = 2;

/** ... and at least so many times. */
const BASE_FACTOR_MIN = 1.1;
/** What a flush needs at least, for copies of the pages it changes; less on a tiny disk. */
const FLUSH_BYTES_MIN = 512 * 1024;
const FLUSH_PART_MIN = 1 / 64;
/** A snapshot that pins less is not worth a word. */
const PINNED_BYTES_TOLD = 1024 * 1024;
const almostFull = ", which is almost full";

interface SpaceParts {
  readonly disk?: DiskSpace | undefined;
  readonly base: BaseTree;
}

/**
 * Whether the base tree has room for so many bytes of rows. A flush that cannot succeed would use
 * up what is left, and LMDB does not survive many of them.
 */
export async function hasRoomForRows(parts: SpaceParts, rowBytes: number): Promise<boolean> {
  return (await missingForRows(parts, rowBytes)) <= 0;
}

async function missingForRows({ disk, base }: SpaceParts, rowBytes: number): Promise<number> {
  if (disk === undefined) return 0;
  const { freeBytes, totalBytes } = await disk.measure();
  const least = Math.min(FLUSH_BYTES_MIN, totalBytes * FLUSH_PART_MIN);
  return BASE_FACTOR_MIN * rowBytes + least - freeBytes - base.stats().bytesReusable;
}

interface Room {
  readonly freeBytes: number;
  readonly reserveBytes: number;
  /** What rows may still take beyond the reserve. */
  readonly rowBytes: number;
  /** Size of the base tree. */
  readonly baseBytes: number;
}

/** A part of the reserve that is worth something. */
function leastOf({ reserveBytes }: Room): number {
  return reserveBytes / 8;
}

export class DiskReserve {
  readonly #options: DiskReserveOptions;
  #cause: CronosError | undefined;
  /** Bytes that may be written before the next look. */
  #left = 0;
  /** What was measured last, and how much was written to the log since. */
  #room: Room | undefined;
  #loggedBytes = 0;
  #lookedAt: number;
  #logHeldBytesMax: number | undefined;
  #looking: Promise<void> | undefined;
  #timer: Timer | undefined;
  /** Something was written that was not flushed from here. */
  #hasWritten = true;
  #closed = false;

  constructor(options: DiskReserveOptions) {
    this.#options = options;
    this.#lookedAt = options.clock.monotonic();
  }

  /** Why only what frees space is taken now, if so. */
  get cause(): CronosError | undefined {
    return this.#cause;
  }

  /** How long the log may be for the sake of who reads it later; undefined while space is ample. */
  get logHeldBytesMax(): number | undefined {
    return this.#logHeldBytesMax;
  }

  /** What to wait for before the next write: that there is more room than was known. */
  room(): Promise<void> | undefined {
    return this.#left < 0 ? this.#looking : undefined;
  }

  /** A record of so many bytes is on its way to the log. */
  wrote(bytes: number): void {
    this.#left -= bytes;
    this.#loggedBytes += bytes;
    this.#hasWritten = true;
    const isOld = this.#options.clock.monotonic() - this.#lookedAt > LOOK_MS;
    if (this.#left < 0 || isOld) void this.look();
  }

  /** The log could not be written for want of space, whatever was known of the disk. */
  failed(cause: CronosError): void {
    // The log of a cluster is not on this disk, so the advice would be wrong.
    const isElsewhere = cause.details["stream"] !== undefined;
    this.#become(isElsewhere ? cause : this.#fullError(cause.message, "delete data", { cause }));
    this.#lookLater();
  }

  /** Like hasRoomForRows(), after ending snapshots if that makes room. */
  async hasRoom(rowBytes: number): Promise<boolean> {
    for (;;) {
      const missing = await missingForRows(this.#options, rowBytes);
      if (missing <= 0) return true;
      if (!this.#endLargest(missing)) return false;
    }
  }

  /** To be called while the base tree is written to: ends snapshots that make it grow too much. */
  keepReserve(): void {
    const room = this.#room;
    if (room === undefined) return;
    const { base } = this.#options;
    const free = room.freeBytes - this.#loggedBytes + room.baseBytes;
    let missing: number;
    do {
      const { bytesOnDisk, bytesReusable } = base.stats();
      missing = room.reserveBytes + bytesOnDisk - free - bytesReusable;
    } while (missing > 0 && this.#endLargest(Math.max(missing, leastOf(room))));
  }

  /** Finds out how much is left, after a flush if it is little. */
  look(): Promise<void> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
      if (this.#cause !== undefined) this.#lookLater();
    });
    return this.#looking;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#looking;
  }

  async #look(): Promise<void> {
    if (this.#closed) return;
    const { clock, flush, memoryBytes, moveOn } = this.#options;
    this.#lookedAt = clock.monotonic();
    try {
      let room = await this.#measure();
      const isLittle = room.rowBytes <= 0 || room.freeBytes < room.reserveBytes / 2;
      this.#logHeldBytesMax = isLittle ? room.reserveBytes / 2 : undefined;
      const isWanted = this.#hasWritten && (isLittle || this.#cause !== undefined);
      if (isWanted) await moveOn();
      if (isWanted && (await this.hasRoom(memoryBytes())) && !this.#closed) {
        this.#hasWritten = false;
        // If it fails that is told, and tried again, by the flusher.
        await flush().catch(() => {});
        room = await this.#measure();
      }
      while (this.#isShort(room) && this.#endLargest(leastOf(room) - Math.min(0, room.rowBytes))) {
        room = await this.#measure();
      }
      this.#judge(room);
    } catch (error) {
      // A disk that does not tell its size is written to until it refuses.
      this.#left = Number.POSITIVE_INFINITY;
      this.#become(toCronosError(error).code === "DISK_FULL" ? this.#cause : undefined);
    }
  }

  async #measure(): Promise<Room> {
    const { disk, base, memoryBytes } = this.#options;
    const { freeBytes, totalBytes } = await disk.measure();
    const reserveBytes = Math.min(disk.reserveBytes, totalBytes * RESERVE_PART);
    const inMemory = BASE_FACTOR * memoryBytes();
    const { bytesReusable, bytesOnDisk } = base.stats();
    const rowBytes = freeBytes + bytesReusable - inMemory - reserveBytes;
    this.#loggedBytes = 0;
    this.#room = { freeBytes, reserveBytes, rowBytes, baseBytes: bytesOnDisk };
    return this.#room;
  }

  #isShort(room: Room): boolean {
    // Some more must be free before writes go on, or they would stop again at once.
    return room.rowBytes <= (this.#cause === undefined ? 0 : leastOf(room));
  }

  /** Ends the snapshot that pins most, if without it nothing is missing any more. */
  #endLargest(missingBytes: number): boolean {
    const { snapshots } = this.#options;
    return snapshots.stats.pinnedBytes >= missingBytes && snapshots.endLargest(almostFull);
  }

  #judge(room: Room): void {
    const { freeBytes, rowBytes } = room;
    const least = leastOf(room);
    const isFull = this.#isShort(room) || freeBytes < least;
    // A record takes its size in the log, and BASE_FACTOR times that later.
    this.#left = (isFull ? least : Math.min(rowBytes, freeBytes)) / 4;
    this.#become(isFull ? this.#causeOf(room) : undefined);
  }

  #causeOf(room: Room): CronosError {
    const { freeBytes, rowBytes } = room;
    const left = `Disk is full: the remaining ${Math.floor(freeBytes / 1024)} KB are`;
    if (freeBytes >= leastOf(room)) {
      return this.#fullError(`${left} reserved for writes that free space`, "delete data");
    }
    // The reserve is gone, and deleted rows only free pages inside the base tree's file.
    const missingBytes = leastOf(room) - Math.min(freeBytes, rowBytes);
    const remedy = `free about ${Math.ceil(missingBytes / 2 ** 20)} MB outside the database`;
    return this.#fullError(`${left} not enough, and deleting data may not help`, remedy);
  }

  #become(cause: CronosError | undefined): void {
    const isNew = (cause === undefined) !== (this.#cause === undefined);
    this.#cause = cause;
    if (isNew) this.#options.onChange();
  }

  #fullError(state: string, remedy: string, options?: { cause: CronosError }): CronosError {
    const { ageMs, pinnedBytes } = this.#options.snapshots.stats;
    const held = `a transaction or query open for ${Math.ceil(ageMs / 1000)} s prevents the reuse of`;
    const size = `${Math.ceil(pinnedBytes / 2 ** 20)} MB`;
    const pinned = pinnedBytes < PINNED_BYTES_TOLD ? "" : `${held} ${size}: end it, or `;
    const advice = `${pinned}${remedy} or enlarge the disk`;
    return new CronosError("DISK_FULL", `${state}; ${advice}`, options);
  }

  #lookLater(): void {
    this.#timer?.cancel();
    if (this.#closed) return;
    this.#timer = this.#options.clock.after(LOOK_FULL_MS, () => void this.look());
  }
}
