/**
 * Wraps a cursor and reads one document ahead, so that the last batch can be marked as the last.
 * This saves the client a request for an empty batch.
 */
import type { DocumentCursor, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

/** The maximum size of a batch. Only a batch with a single document may be larger. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

export class LookaheadCursor {
  readonly #found: DocumentCursor;
  /** The next document, if there is one. */
  #held: readonly Buffer[] = [];
  #isClosed = false;

  constructor(found: DocumentCursor) {
    this.#found = found;
  }

  /** Whether all documents have been returned. The value is exact after every call of next(). */
  get isExhausted(): boolean {
    return this.#isClosed;
  }

  /** Returns up to `count` documents. The result is empty only at the end. */
  next(count: number): MaybePromise<readonly Buffer[]> {
    if (this.#isClosed) return [];
    const held = this.#held;
    return andThen(this.#read(count + 1 - held.length), (more) => {
      const documents = [...held, ...more];
      this.#held = documents.slice(count);
      if (this.#held.length > 0) return documents.slice(0, count);
      // A short batch may have hit the size limit, so check whether more documents follow.
      return andThen(this.#read(1), (last) => {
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
