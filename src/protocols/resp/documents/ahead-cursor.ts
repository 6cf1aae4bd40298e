/**
 * Reads one document ahead, so that with the last batch it is known that it is the last one: a
 * client then need not ask for an empty one.
 */
import type { DocumentCursor, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { afterwards } from "../../../engine/documents/soon.ts";

/** Most bytes of a batch, but for its first document. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

export class AheadCursor {
  readonly #found: DocumentCursor;
  /** The next document, if there is one. */
  #held: readonly Buffer[] = [];
  #isClosed = false;

  constructor(found: DocumentCursor) {
    this.#found = found;
  }

  /** Nothing is left. Exact after every next(). */
  get isExhausted(): boolean {
    return this.#isClosed;
  }

  /** At most so many documents; none only at the end. */
  next(count: number): MaybePromise<readonly Buffer[]> {
    if (this.#isClosed) return [];
    const held = this.#held;
    return afterwards(this.#read(count + 1 - held.length), (more) => {
      const documents = [...held, ...more];
      this.#held = documents.slice(count);
      if (this.#held.length > 0) return documents.slice(0, count);
      // Large documents: the batch ended for its bytes.
      return afterwards(this.#read(1), (last) => {
        this.#held = last;
        if (last.length === 0) this.close();
        return documents;
      });
    });
  }

  #read(count: number): MaybePromise<readonly Buffer[]> {
    return this.#found.isExhausted ? [] : this.#found.next(count, BATCH_BYTES_MAX);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#held = [];
    this.#found.close();
  }
}
