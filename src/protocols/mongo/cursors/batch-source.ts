/** What a cursor takes its documents from. */
import type { BsonDocument } from "../../../bson/types.ts";
import type { DocumentCursor, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { afterwards } from "../../../engine/documents/soon.ts";

/** Bytes of documents in an answer. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/** The same where the client leaves it to us: an answer is written in one go, while others wait. */
const OPEN_BATCH_BYTES = 2 * 1024 * 1024;

export interface Batch {
  readonly documents: readonly Buffer[];
  /** There is no more. */
  readonly isLast: boolean;
  /** Of a change stream: where it can be continued. */
  readonly resumeToken?: BsonDocument | undefined;
}

/** How long to wait for documents. */
export interface Wait {
  readonly ms: number;
  /** Resolves when the client or the server wants no more waiting. */
  readonly cancelled: Promise<void>;
}

export interface BatchSource {
  /** At most so many documents. Those that are there, unless it is told to wait for some. */
  next(count: number, wait?: Wait): MaybePromise<Batch>;
  close(): void;
}

/** The result of a query. */
export class FoundDocuments implements BatchSource {
  readonly #cursor: DocumentCursor;
  /** How many it can still have; with a limit it is known when all are there. */
  #left: number;
  /** The first batch may be the only one that is asked for. */
  #isFirst = true;

  constructor(cursor: DocumentCursor, limit = 0) {
    this.#cursor = cursor;
    this.#left = limit === 0 ? Number.POSITIVE_INFINITY : limit;
  }

  next(count: number): MaybePromise<Batch> {
    const isOpen = count === Number.POSITIVE_INFINITY && !this.#isFirst;
    const bytesMax = isOpen ? OPEN_BATCH_BYTES : BATCH_BYTES_MAX;
    this.#isFirst = false;
    return afterwards(this.#cursor.next(count, bytesMax), (documents) => {
      this.#left -= documents.length;
      // As in MongoDB, a full batch does not tell whether it is the last.
      const isLast = this.#left <= 0 || (documents.length < count && this.#cursor.isExhausted);
      return { documents, isLast };
    });
  }

  close(): void {
    this.#cursor.close();
  }
}

/** Documents that are there. */
export class ListedDocuments implements BatchSource {
  readonly #documents: readonly Buffer[];
  #at = 0;

  constructor(documents: readonly Buffer[]) {
    this.#documents = documents;
  }

  next(count: number): Batch {
    let bytes = 0;
    let end = this.#at;
    while (end < this.#documents.length && end - this.#at < count) {
      bytes += this.#documents[end]?.length ?? 0;
      if (bytes > BATCH_BYTES_MAX && end > this.#at) break;
      end++;
    }
    const documents = this.#documents.slice(this.#at, end);
    this.#at = end;
    return { documents, isLast: end >= this.#documents.length };
  }

  close(): void {}
}
