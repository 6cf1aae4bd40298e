/** The general cursor, which collects the documents of a `TimeSlicedReader` into batches. */
import { assert } from "../../base/assert.ts";
import { toCronosError } from "../../base/errors.ts";
import type { DocumentCursor, MaybePromise } from "./documents-api.ts";
import type { QueryResourceTracker, IdleCursor } from "./query-resource-tracker.ts";
import { andThen } from "./maybe-promise.ts";
import type { SpoolableCursor } from "./spooled-cursor.ts";
import type { ItemConsumer, TimeSlicedReader } from "./time-sliced-reader.ts";

export interface TimeSlicedCursorOptions {
  readonly limit?: number | undefined;
  readonly use?: QueryResourceTracker | undefined;
  /** The memory that the query holds. */
  readonly memory?: { readonly heldBytes: number } | undefined;
}

export class TimeSlicedCursor implements SpoolableCursor, IdleCursor {
  readonly #reader: TimeSlicedReader<Buffer>;
  /**
   * The number of documents that the limit still allows. At 0 the cursor ends without reading
   * further.
   */
  #left: number;
  /** A document that was read but did not fit into the previous batch. */
  #ahead: Buffer | undefined;
  readonly #options: TimeSlicedCursorOptions;
  /**
   * Why the cursor failed or was evicted. Later reads throw this error, so that a truncated result
   * never looks complete.
   */
  #reason: Error | undefined;

  constructor(reader: TimeSlicedReader<Buffer>, options: TimeSlicedCursorOptions = {}) {
    this.#reader = reader;
    this.#options = options;
    this.#left = options.limit ?? Number.POSITIVE_INFINITY;
  }

  get heldBytes(): number {
    return this.#options.memory?.heldBytes ?? 0;
  }

  endWith(reason: Error): void {
    this.close();
    this.#reason = reason;
  }

  get isExhausted(): boolean {
    if (this.#reason !== undefined) return false;
    return this.#left <= 0 || (this.#reader.isDone && this.#ahead === undefined);
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    return this.#batch(count, bytesMax, (taker) => this.#reader.read(taker));
  }

  readAhead(count: number, bytesMax: number): readonly Buffer[] {
    const batch = this.#batch(count, bytesMax, (taker) => this.#reader.readAhead(taker));
    assert(!(batch instanceof Promise), "Reading ahead must not wait");
    return batch;
  }

  dropSnapshot(): boolean {
    return this.#reader.dropSnapshot();
  }

  #batch(
    count: number,
    bytesMax: number,
    read: (taker: ItemConsumer<Buffer>) => MaybePromise<void>,
  ): MaybePromise<readonly Buffer[]> {
    if (this.#reason !== undefined) throw this.#reason;
    if (count <= 0 || this.isExhausted) return [];
    const { use } = this.#options;
    use?.removeIdle(this);
    const first = this.#ahead;
    const batch: Buffer[] = [];
    let bytes = 0;
    const clear = (): void => {
      batch.length = 0;
      bytes = 0;
      this.#ahead = undefined;
      if (first !== undefined) take(first);
    };
    const take = (document: Buffer): "more" | "pause" | "end" => {
      bytes += document.length;
      if (batch.length > 0 && bytes > bytesMax) {
        this.#ahead = document;
        return "pause";
      }
      batch.push(document);
      if (batch.length === this.#left) return "end";
      return batch.length < count ? "more" : "pause";
    };
    clear();
    const end = (): readonly Buffer[] => {
      this.#left -= batch.length;
      use?.recordReturned(batch.length, this.isExhausted ? undefined : this);
      return batch;
    };
    if (batch.length === count || batch.length === this.#left) return end();
    let reading: MaybePromise<void>;
    try {
      reading = read({ take, clear });
    } catch (error) {
      return this.#fail(error);
    }
    return reading === undefined ? end() : reading.then(end, (error) => this.#fail(error));
  }

  #fail(error: unknown): never {
    this.endWith(toCronosError(error));
    throw error;
  }

  close(): void {
    this.#options.use?.removeIdle(this);
    this.#ahead = undefined;
    this.#left = 0;
    this.#reader.close();
  }
}

/** Returns the first document of a cursor, and closes the cursor. */
export function firstDocument(
  found: MaybePromise<DocumentCursor>,
): MaybePromise<Buffer | undefined> {
  return andThen(found, (cursor) => {
    return andThen(cursor.next(1, 0), ([first]) => {
      cursor.close();
      return first;
    });
  });
}
