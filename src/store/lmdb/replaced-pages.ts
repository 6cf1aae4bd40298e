/**
 * Counts the bytes of pages that commits replace, and how many of those bytes LMDB cannot reuse
 * because a snapshot still reads an earlier commit.
 */
import { replacedPageBytes } from "./lmdb-stats.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";

export class ReplacedPageCounter {
  #bytes = 0;
  /** The previous result of replacedPageBytes(). */
  #seen: number;
  /** One entry for each open snapshot, oldest first. */
  readonly #held = new Set<PinnedPages>();

  constructor(environment: LmdbEnvironment) {
    this.#seen = replacedPageBytes(environment);
  }

  /** The total size of the pages that commits have replaced with new copies so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Updates the total. Call this after each commit. */
  count(environment: LmdbEnvironment): void {
    const seen = replacedPageBytes(environment);
    this.#bytes += Math.max(0, seen - this.#seen);
    this.#seen = seen;
  }

  /** The size of the replaced pages that LMDB cannot reuse because of open snapshots. */
  get pinnedBytes(): number {
    const [oldest] = this.#held;
    return oldest?.pinnedBytes ?? 0;
  }

  /**
   * Starts counting the pages that are replaced from now on, which a snapshot of the newest commit
   * keeps from being reused.
   */
  hold(): PinnedPages {
    const held = new PinnedPages(this);
    this.#held.add(held);
    return held;
  }

  release(held: PinnedPages): void {
    this.#held.delete(held);
  }
}

/** Measures the replaced pages that LMDB cannot reuse while one snapshot is open. */
export class PinnedPages {
  readonly #replaced: ReplacedPageCounter;
  readonly #bytesBefore: number;

  constructor(replaced: ReplacedPageCounter) {
    this.#replaced = replaced;
    this.#bytesBefore = replaced.bytes;
  }

  /** The number of bytes replaced since the snapshot was taken. */
  get pinnedBytes(): number {
    return this.#replaced.bytes - this.#bytesBefore;
  }

  release(): void {
    this.#replaced.release(this);
  }
}
