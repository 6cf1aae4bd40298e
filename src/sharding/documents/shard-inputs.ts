/** Cursors on shards as the inputs of a synchronous pipeline, which pauses while it waits. */
import { allEnded } from "../../engine/common/all-ended.ts";
import type { DocumentCursor, MaybePromise } from "../../engine/documents/documents-api.ts";
import type { AwaitedInputs } from "../../engine/documents/step-reader.ts";
import type { Steps, Working } from "../../mql/steps.ts";

/** The first read is answered by the batch that came with the cursor. */
const FIRST_DOCUMENTS = 100;
const BATCH_DOCUMENTS = 5_000;
const BATCH_BYTES = 1024 * 1024;

export class ShardInputs implements AwaitedInputs {
  awaited: Promise<void> | undefined;
  readonly #cursors = new Set<DocumentCursor>();
  #isClosed = false;

  /** The documents of each cursor. If one cannot be opened, all are closed. */
  async open(cursors: readonly MaybePromise<DocumentCursor>[]): Promise<Steps<Buffer>[]> {
    const opening = cursors.map(async (found) => {
      const cursor = await found;
      if (this.#isClosed) cursor.close();
      else this.#cursors.add(cursor);
      return this.#read(cursor);
    });
    return allEnded(opening).catch((error: unknown) => {
      this.close();
      throw error;
    });
  }

  /** The documents of a cursor that is opened when the first is needed. */
  *lazily(open: () => MaybePromise<DocumentCursor>): Steps<Buffer> {
    for (const part of yield* this.wait(async () => this.open([open()]))) yield* part;
  }

  /** The work begins after the running slice, so that readers never run inside of each other. */
  *wait<T>(work: () => MaybePromise<T>): Working<T> {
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

  *#read(cursor: DocumentCursor): Steps<Buffer> {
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
