/**
 * Counts the bytes of pages that commits replace, and how many of them LMDB cannot use again
 * because somebody still reads a commit of before.
 */
import { pagesReplaced } from "./lmdb-stats.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";

export class ReplacedPages {
  #bytes = 0;
  /** What the environment told last. */
  #seen: number;
  /** Oldest first. */
  readonly #held = new Set<HeldPages>();

  constructor(environment: LmdbEnvironment) {
    this.#seen = pagesReplaced(environment);
  }

  /** Replaced so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** To be called after each commit. */
  count(environment: LmdbEnvironment): void {
    const seen = pagesReplaced(environment);
    this.#bytes += Math.max(0, seen - this.#seen);
    this.#seen = seen;
  }

  /** Of all that is held. */
  get pinnedBytes(): number {
    const [oldest] = this.#held;
    return oldest?.pinnedBytes ?? 0;
  }

  /** Holds the newest commit. */
  hold(): HeldPages {
    const held = new HeldPages(this);
    this.#held.add(held);
    return held;
  }

  release(held: HeldPages): void {
    this.#held.delete(held);
  }
}

/** A commit that is held. */
export class HeldPages {
  readonly #replaced: ReplacedPages;
  readonly #bytesBefore: number;

  constructor(replaced: ReplacedPages) {
    this.#replaced = replaced;
    this.#bytesBefore = replaced.bytes;
  }

  /** Bytes that were replaced since. */
  get pinnedBytes(): number {
    return this.#replaced.bytes - this.#bytesBefore;
  }

  release(): void {
    this.#replaced.release(this);
  }
}
