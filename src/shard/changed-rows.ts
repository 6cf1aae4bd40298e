/** Collects the rows that DerivedState.onWrite() reports, so that a rebuild can read only those. */
import type { Key } from "../base/key.ts";
import type { WriteListener } from "./shard-options.ts";

/** With more changed rows, reading all rows in order is as fast. */
export const CHANGED_ROWS_MAX = 2_000;

export class ChangedRows {
  /** The newest record that has written each row. */
  readonly #writtenAt = new Map<Key, number>();
  /** The newest record whose rows are not all listed. */
  #unlistedAt: number | undefined;

  readonly onWrite: WriteListener = (start, end, index) => {
    if (start === end && this.#writtenAt.size < CHANGED_ROWS_MAX) this.#writtenAt.set(start, index);
    else this.#unlistedAt = index;
  };

  /** Returns the changed rows, or undefined if any row may have changed. */
  peek(): readonly Key[] | undefined {
    return this.#unlistedAt === undefined ? [...this.#writtenAt.keys()] : undefined;
  }

  /** Forgets the changes of the records up to `index`. A follower may already have applied later ones. */
  forget(index: number): void {
    if ((this.#unlistedAt ?? 0) <= index) this.#unlistedAt = undefined;
    for (const [key, newest] of this.#writtenAt) if (newest <= index) this.#writtenAt.delete(key);
  }
}
