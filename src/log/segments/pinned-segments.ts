/**
 * Keeps a log's segment files open while the log is written and trimmed, possibly by another
 * process. An open file stays readable after it is deleted.
 *
 * A log can have more segments than a process may open. Then only the oldest segments that have not
 * been read yet are kept open, because they are trimmed first.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { readOpenFileLimit } from "../../ports/open-files.ts";
import { listSegmentFiles } from "./log-directory.ts";

/** The polling interval for new segments. A server needs at least seconds to fill and trim one. */
const POLL_MS = 100;

/** Returns how many segments each of a backup's logs may keep open. */
export function pinnedFilesMax(logs: number): number {
  // Most descriptors are left to the store and to the connections of a server.
  return Math.max(1, Math.floor(readOpenFileLimit() / 4 / logs));
}

interface PinnedSegmentsOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly directory: string;
  readonly filesMax?: number;
}

export class PinnedSegments {
  readonly directory: string;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #filesMax: number;
  /** The paths of the segments that have been seen, keyed by their first record index. */
  readonly #paths = new Map<number, string>();
  readonly #files = new Map<number, DiskFile>();
  /** The first record index of the segment that is being read. */
  #current = 0;
  #timer: Timer | undefined;
  #polling: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(parts: PinnedSegmentsOptions) {
    this.#disk = parts.disk;
    this.#clock = parts.clock;
    this.#filesMax = parts.filesMax ?? pinnedFilesMax(1);
    this.directory = parts.directory;
  }

  /** The first record index of each segment, in ascending order. */
  get indexes(): number[] {
    return [...this.#paths.keys()].sort((a, b) => a - b);
  }

  has(firstIndex: number): boolean {
    return this.#paths.has(firstIndex);
  }

  /**
   * Returns the file of one of `indexes`, and closes the earlier segments. Rejects with OUT_OF_RANGE
   * if the segment was trimmed before it could be opened.
   */
  advanceTo(firstIndex: number): Promise<DiskFile> {
    return this.#inTurn(async () => {
      this.#current = firstIndex;
      for (const [index, file] of this.#files) {
        if (index >= firstIndex) continue;
        this.#files.delete(index);
        await file.close();
      }
      const file = await this.#open(firstIndex, must(this.#paths.get(firstIndex)));
      if (file !== undefined) return file;
      const state = `The log in ${this.directory} was trimmed during the backup`;
      const advice = "raise the limit of open files (ulimit -n), or keep more with --log-keep";
      throw new CronosError("OUT_OF_RANGE", `${state}: ${advice}`);
    });
  }

  /** Opens the existing segments and starts polling for new ones. */
  async follow(): Promise<void> {
    await this.poll();
    if (this.#isClosed) return;
    this.#timer = this.#clock.after(POLL_MS, () => void this.follow().catch(() => {}));
  }

  /** Opens any segments that were created since the last poll. */
  poll(): Promise<void> {
    return this.#inTurn(() => this.#poll());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#polling.catch(() => {});
    for (const file of this.#files.values()) await file.close();
    this.#files.clear();
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#polling.catch(() => {}).then(work);
    this.#polling = done;
    return done;
  }

  async #poll(): Promise<void> {
    if (this.#isClosed) return;
    for (const { firstIndex, path } of await listSegmentFiles(this.#disk, this.directory)) {
      const isPinned = firstIndex >= this.#current && this.#files.size < this.#filesMax;
      if (isPinned && (await this.#open(firstIndex, path)) === undefined) continue;
      this.#paths.set(firstIndex, path);
    }
  }

  /** Returns undefined if the segment was trimmed after the directory was listed. */
  async #open(firstIndex: number, path: string): Promise<DiskFile | undefined> {
    try {
      const file = this.#files.get(firstIndex) ?? (await this.#disk.open(path, { mode: "read" }));
      this.#files.set(firstIndex, file);
      return file;
    } catch (error) {
      if (systemErrorCode(error) !== "ENOENT") throw error;
      return undefined;
    }
  }
}
