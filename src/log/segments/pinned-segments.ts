/**
 * Keeps a log's segment files open while the log is written and trimmed, possibly by another
 * process. An open file stays readable after it is deleted.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { listSegmentFiles } from "./log-directory.ts";

/** The polling interval for new segments. A server needs at least seconds to fill and trim one. */
const POLL_MS = 100;

export class PinnedSegments {
  readonly directory: string;
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** The open segment files, keyed by their first record index. */
  readonly #files = new Map<number, DiskFile>();
  #timer: Timer | undefined;
  #polling: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(parts: { readonly disk: Disk; readonly clock: Clock; readonly directory: string }) {
    this.#disk = parts.disk;
    this.#clock = parts.clock;
    this.directory = parts.directory;
  }

  /** The first record index of each open segment, in ascending order. */
  get indexes(): number[] {
    return [...this.#files.keys()].sort((a, b) => a - b);
  }

  file(firstIndex: number): DiskFile | undefined {
    return this.#files.get(firstIndex);
  }

  /** Opens the existing segments and starts polling for new ones. */
  async follow(): Promise<void> {
    await this.poll();
    if (this.#isClosed) return;
    this.#timer = this.#clock.after(POLL_MS, () => void this.follow().catch(() => {}));
  }

  /** Opens any segments that were created since the last poll. */
  poll(): Promise<void> {
    this.#polling = this.#polling.catch(() => {}).then(() => this.#poll());
    return this.#polling;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#polling.catch(() => {});
    for (const file of this.#files.values()) await file.close();
    this.#files.clear();
  }

  async #poll(): Promise<void> {
    if (this.#isClosed) return;
    for (const { firstIndex, path } of await listSegmentFiles(this.#disk, this.directory)) {
      if (this.#files.has(firstIndex)) continue;
      try {
        this.#files.set(firstIndex, await this.#disk.open(path, { mode: "read" }));
      } catch (error) {
        // ENOENT means that the segment was trimmed after the directory was listed.
        if (systemErrorCode(error) !== "ENOENT") throw error;
      }
    }
  }
}
