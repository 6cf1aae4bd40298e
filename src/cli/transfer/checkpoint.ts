/**
 * How far an import has come, so that `--resume` can go on there. An import has parts, such as a
 * file or a collection. The mark of a part tells up to where the server has acknowledged it; what
 * the mark means is known only to the import. A mark may be old: writing twice does no harm.
 *
 * Not here: where marks outlive the process (checkpoint-file.ts).
 */

/** The mark of a part that is complete. */
export const END_MARK = "end";

export interface Checkpoint {
  /** How far the interrupted run came with this part; undefined: nowhere. */
  markOf(part: string): string | undefined;
  reach(part: string, mark: string): void;
}

/** For exports, dry runs and standard input. */
export const noCheckpoint: Checkpoint = { markOf: () => undefined, reach: () => {} };

/** A part whose items come in the same order each time: its mark is their count. */
export class CountedPart {
  readonly #checkpoint: Checkpoint;
  readonly #part: string;
  readonly #stored: number;
  #count = 0;

  constructor(checkpoint: Checkpoint, part: string) {
    this.#checkpoint = checkpoint;
    this.#part = part;
    this.#stored = Number(checkpoint.markOf(part) ?? 0);
  }

  /** Counts the next items. True: the interrupted run has stored all of them. */
  skips(count = 1): boolean {
    this.#count += count;
    return this.#count <= this.#stored;
  }

  /** Returns what is to be called when the items so far are stored. */
  whenStored(): () => void {
    const mark = String(Math.max(this.#count, this.#stored));
    return () => this.#checkpoint.reach(this.#part, mark);
  }
}
