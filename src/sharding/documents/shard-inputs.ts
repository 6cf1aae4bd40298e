/**
 * Adapts cursors on shards to be the inputs of a synchronous pipeline. The pipeline pauses while a
 * batch is being fetched.
 */
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { DocumentCursor, MaybePromise } from "../../engine/documents/documents-api.ts";
import type { PendingRemoteReads } from "../../engine/documents/time-sliced-reader.ts";
import type { PausableIterable, Pausable } from "../../mql/steps.ts";

/**
 * The number of documents in the first read from a cursor. They fit in the batch that arrived when
 * the cursor was opened, so the read needs no round trip.
 */
const FIRST_DOCUMENTS = 100;
const BATCH_DOCUMENTS = 5_000;
const BATCH_BYTES = 1024 * 1024;

export class ShardPipelineInputs implements PendingRemoteReads {
  awaited: Promise<void> | undefined;
  readonly #cursors = new Set<DocumentCursor>();
  #isClosed = false;

  /**
   * Returns an iterator over each cursor's documents. If a cursor fails to open, all are closed.
   */
  async open(
    cursors: readonly MaybePromise<DocumentCursor>[],
  ): Promise<PausableIterable<Buffer>[]> {
    const opening = cursors.map(async (found) => {
      const cursor = await found;
      if (this.#isClosed) cursor.close();
      else this.#cursors.add(cursor);
      return this.#read(cursor);
    });
    return allSettledOrThrow(opening).catch((error: unknown) => {
      this.close();
      throw error;
    });
  }

  /** Yields the documents of a cursor, which is opened only when the first document is needed. */
  *lazily(open: () => MaybePromise<DocumentCursor>): PausableIterable<Buffer> {
    for (const part of yield* this.wait(async () => this.open([open()]))) yield* part;
  }

  /**
   * Pauses the pipeline until `work` has finished, and returns its result. The work starts after
   * the pipeline's current time slice, so that one time-sliced reader never runs inside another.
   */
  *wait<T>(work: () => MaybePromise<T>): Pausable<T> {
    const outcomes: PromiseSettledResult<T>[] = [];
    this.awaited = Promise.allSettled([Promise.resolve().then(work)]).then(([outcome]) => {
      this.awaited = undefined;
      return void outcomes.push(outcome);
    });
    while (outcomes[0] === undefined) yield undefined;
    if (outcomes[0].status === "rejected") throw outcomes[0].reason;
    return outcomes[0].value;
  }

  close(): void {
    this.#isClosed = true;
    for (const cursor of this.#cursors) cursor.close();
    this.#cursors.clear();
  }

  *#read(cursor: DocumentCursor): PausableIterable<Buffer> {
    try {
      for (let count = FIRST_DOCUMENTS; !cursor.isExhausted; count = BATCH_DOCUMENTS) {
        yield* yield* this.wait(() => cursor.next(count, BATCH_BYTES));
      }
    } finally {
      this.#cursors.delete(cursor);
      cursor.close();
    }
  }
}
