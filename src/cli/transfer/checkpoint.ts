/**
 * Tracks the progress of an import for `--resume`. An import consists of parts, such as files or
 * collections. Each part has a *mark*: an opaque position up to which the server has acknowledged
 * the data. A stale mark is safe, because writing the same data twice is harmless.
 *
 * checkpoint-file.ts saves the marks to disk.
 */

/** The checkpoint position of a file or collection that has been imported completely. */
export const CHECKPOINT_COMPLETED_MARK = "end";

export interface ImportCheckpoint {
  /**
   * Returns the position that the interrupted run reached in `part`, or undefined if there is none.
   */
  markOf(part: string): string | undefined;
  reach(part: string, mark: string): void;
}

/** A checkpoint that records nothing, used for exports, dry runs and standard input. */
export const noCheckpoint: ImportCheckpoint = { markOf: () => undefined, reach: () => {} };

/**
 * Tracks a source whose items always come in the same order, using the item count as its position.
 */
export class ItemCountCheckpoint {
  readonly #checkpoint: ImportCheckpoint;
  readonly #part: string;
  readonly #stored: number;
  #count = 0;

  constructor(checkpoint: ImportCheckpoint, part: string) {
    this.#checkpoint = checkpoint;
    this.#part = part;
    this.#stored = Number(checkpoint.markOf(part) ?? 0);
  }

  /** Advances by `count` items. Returns true if the interrupted run already stored all of them. */
  skips(count = 1): boolean {
    this.#count += count;
    return this.#count <= this.#stored;
  }

  /** Returns a callback to call once the items counted so far are stored. */
  whenStored(): () => void {
    const mark = String(Math.max(this.#count, this.#stored));
    return () => this.#checkpoint.reach(this.#part, mark);
  }
}
