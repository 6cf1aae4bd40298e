/** A cursor on the part of a bucket that another shard has. */
import { must } from "../../base/assert.ts";
import type { DocumentCursor, MaybePromise } from "../../engine/documents/documents-api.ts";

export interface PartBatch {
  readonly documents: readonly Buffer[];
  /** Absent: nothing is left, and the cursor is closed. */
  readonly cursor?: number | undefined;
}

interface Source {
  more(cursor: number): Promise<PartBatch>;
  close(cursor: number): void;
}

export class PartCursor implements DocumentCursor {
  readonly #source: Source;
  #batch: PartBatch;
  #at = 0;
  #isClosed = false;

  constructor(first: PartBatch, source: Source) {
    [this.#batch, this.#source] = [first, source];
  }

  get isExhausted(): boolean {
    const { cursor, documents } = this.#batch;
    return this.#isClosed || (cursor === undefined && this.#at === documents.length);
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    return this.#fill([], count, bytesMax);
  }

  close(): void {
    if (!this.#isClosed && this.#batch.cursor !== undefined) this.#source.close(this.#batch.cursor);
    this.#isClosed = true;
  }

  #fill(taken: Buffer[], count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    for (let left = bytesMax; taken.length < count && !this.isExhausted; this.#at++) {
      const document = this.#batch.documents[this.#at];
      if (document === undefined) {
        return this.#source.more(must(this.#batch.cursor)).then((batch) => {
          [this.#batch, this.#at] = [batch, 0];
          return this.#fill(taken, count, left);
        });
      }
      if ((left -= document.length) < 0 && taken.length > 0) break;
      taken.push(document);
    }
    return taken;
  }
}
