/** A cursor that fetches documents in batches from the part of a bucket on another shard. */
import type { DocumentCursor, MaybePromise } from "../../engine/documents/documents-api.ts";

export interface RemoteCursorBatch {
  readonly documents: readonly Buffer[];
  /** Whether the remote cursor is still open. It closes itself after the last document. */
  readonly isOpen: boolean;
  /**
   * The time of the oldest change that the read may have missed (see missed-remote-changes.ts).
   * Only the first batch has it.
   */
  readonly unseenSince?: number | undefined;
}

interface Source {
  more(): Promise<RemoteCursorBatch>;
  close(): void;
}

export class RemoteCursor implements DocumentCursor {
  readonly #source: Source;
  #batch: RemoteCursorBatch;
  #at = 0;
  #isClosed = false;

  constructor(first: RemoteCursorBatch, source: Source) {
    this.#batch = first;
    this.#source = source;
  }

  get isExhausted(): boolean {
    const { isOpen, documents } = this.#batch;
    return this.#isClosed || (!isOpen && this.#at === documents.length);
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    return this.#fill([], count, bytesMax);
  }

  close(): void {
    if (!this.#isClosed && this.#batch.isOpen) this.#source.close();
    this.#isClosed = true;
  }

  #fill(taken: Buffer[], count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    for (let left = bytesMax; taken.length < count && !this.isExhausted; this.#at++) {
      const document = this.#batch.documents[this.#at];
      if (document === undefined) {
        return this.#source.more().then((batch) => {
          this.#batch = batch;
          this.#at = 0;
          return this.#fill(taken, count, left);
        });
      }
      if ((left -= document.length) < 0 && taken.length > 0) break;
      taken.push(document);
    }
    return taken;
  }
}
