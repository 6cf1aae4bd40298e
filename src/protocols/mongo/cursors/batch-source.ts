/** The sources from which cursors read their batches of documents. */
import type { BsonDocument } from "../../../bson/types.ts";
import type { DocumentCursor, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

/** The maximum total size of the documents in one reply. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The size limit of later batches if the client sets no batchSize. It is lower because encoding a
 * reply blocks other clients.
 */
const OPEN_BATCH_BYTES = 2 * 1024 * 1024;

export interface CursorBatch {
  readonly documents: readonly Buffer[];
  /** Whether this is the last batch. */
  readonly isLast: boolean;
  /** The position from which a change stream can resume after this batch. */
  readonly resumeToken?: BsonDocument | undefined;
}

/** How long to wait for documents. */
export interface CursorWaitOptions {
  readonly ms: number;
  /** Resolves when the client or the server cancels the wait. */
  readonly cancelled: Promise<void>;
}

export interface CursorBatchSource {
  /** Returns up to `count` documents. It waits for new documents only if `wait` is given. */
  next(count: number, wait?: CursorWaitOptions): MaybePromise<CursorBatch>;
  close(): void;
}

/** A batch source that reads the result of a query. */
export class QueryBatchSource implements CursorBatchSource {
  readonly #cursor: DocumentCursor;
  /** The number of documents left until the query's limit is reached. */
  #left: number;
  /**
   * Whether the next batch is the first. That batch gets the full size limit, because the client
   * may not ask for another.
   */
  #isFirst = true;

  constructor(cursor: DocumentCursor, limit = 0) {
    this.#cursor = cursor;
    this.#left = limit === 0 ? Number.POSITIVE_INFINITY : limit;
  }

  next(count: number): MaybePromise<CursorBatch> {
    const isOpen = count === Number.POSITIVE_INFINITY && !this.#isFirst;
    const bytesMax = isOpen ? OPEN_BATCH_BYTES : BATCH_BYTES_MAX;
    this.#isFirst = false;
    return andThen(this.#cursor.next(count, bytesMax), (documents) => {
      this.#left -= documents.length;
      // As in MongoDB, a full batch is not marked as the last unless it reaches the query's limit.
      const isLast = this.#left <= 0 || (documents.length < count && this.#cursor.isExhausted);
      return { documents, isLast };
    });
  }

  close(): void {
    this.#cursor.close();
  }
}

/** A batch source for documents that are already in memory. */
export class ArrayBatchSource implements CursorBatchSource {
  readonly #documents: readonly Buffer[];
  #at = 0;

  constructor(documents: readonly Buffer[]) {
    this.#documents = documents;
  }

  next(count: number): CursorBatch {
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
