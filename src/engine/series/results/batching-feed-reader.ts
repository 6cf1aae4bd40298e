/**
 * Wraps a feed reader and combines all queued writes into one item. A consumer with a high cost per
 * item, such as a commit or a network request, can then keep up with the writers.
 */
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { MeasurementInPolicy } from "./readers-by-measurement.ts";
import type { SeriesFeedItem, SeriesFeedPoints } from "./feed-item.ts";
import type { SeriesFeedReader } from "./series-feed.ts";

/**
 * Queued writes are combined into one feed item until it has this many rows, or
 * `FEED_BATCH_BYTES_MAX` bytes.
 */
export const FEED_BATCH_ROWS_MAX = 10_000;
export const FEED_BATCH_BYTES_MAX = 2 * 1024 * 1024;

type Next = Promise<IteratorResult<SeriesFeedItem>>;

export class BatchingFeedReader implements Omit<SeriesFeedReader, "wasUpToDate"> {
  readonly #reader: SeriesFeedReader;
  readonly #clock: Clock;
  /** The pending read of the next write. */
  #next: Next | undefined;
  /** The position before the item that the consumer is processing, if any. */
  #positionBeforeItem: LogIndex | undefined;
  #upToDateAt: number;

  constructor(reader: SeriesFeedReader, clock: Clock) {
    this.#reader = reader;
    this.#clock = clock;
    this.#upToDateAt = clock.now();
  }

  get position(): LogIndex {
    return this.#positionBeforeItem ?? this.#reader.position;
  }

  get isUpToDate(): boolean {
    return this.#positionBeforeItem === undefined && this.#reader.isUpToDate;
  }

  /** The time in ms since the consumer was last up to date. */
  get lagMs(): number {
    return this.isUpToDate ? 0 : Math.max(0, this.#clock.now() - this.#upToDateAt);
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<SeriesFeedItem> {
    return this;
  }

  async next(): Next {
    const first = await this.#first();
    if (first.done === true) return first;
    this.#positionBeforeItem = this.#reader.position;
    if (first.value.kind === "gap") return first;
    const writes = [first.value];
    let rows = rowsOf(first.value);
    let { bytes } = first.value;
    const soon = this.#soon();
    while (rows < FEED_BATCH_ROWS_MAX && bytes < FEED_BATCH_BYTES_MAX) {
      const more = await Promise.race([this.#requestNext(), soon]);
      if (more === undefined || more.done === true || more.value.kind === "gap") break;
      this.#next = undefined;
      writes.push(more.value);
      rows += rowsOf(more.value);
      bytes += more.value.bytes;
    }
    return { done: false, value: writes.length === 1 ? first.value : joined(writes) };
  }

  return(): Next {
    return this.#reader.return?.() ?? Promise.resolve({ done: true, value: undefined });
  }

  async #first(): Next {
    const next = this.#next ?? this.#requestNext();
    // Treat the previous item as processed, because the consumer is asking for the next one.
    this.#positionBeforeItem = undefined;
    const { isUpToDate, wasUpToDate } = this.#reader;
    const first = await next;
    // The reader may catch up during this wait, and then be idle for long.
    if (isUpToDate || (!wasUpToDate && this.#reader.wasUpToDate))
      this.#upToDateAt = this.#clock.now();
    this.#next = undefined;
    return first;
  }

  #requestNext(): Next {
    const next = this.#reader.next();
    // Avoid an unhandled rejection. The next() call that awaits this read gets the error.
    next.catch(() => {});
    this.#next = next;
    return next;
  }

  #soon(): Promise<undefined> {
    return new Promise((resolve) => this.#clock.soon(() => resolve(undefined)));
  }
}

function rowsOf({ batches }: SeriesFeedPoints): number {
  return batches.reduce((rows, batch) => rows + batch.rows, 0);
}

function joined(writes: readonly SeriesFeedPoints[]): SeriesFeedPoints {
  const places = new Map<string, MeasurementInPolicy>();
  for (const write of writes) {
    for (const at of write.places) places.set(`${at.policyId} ${at.measurementId}`, at);
  }
  return {
    kind: "points",
    index: logIndex(Math.max(...writes.map(({ index }) => index))),
    batches: writes.flatMap(({ batches }) => batches),
    removals: writes.flatMap(({ removals }) => removals),
    places: [...places.values()],
    bytes: writes.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
