/**
 * A feed of all durable point writes in commit order. Streams, subscriptions and the late-data
 * handling of continuous queries are built on it.
 *
 *   log ──▶ pump: reads and decodes each record once ──▶ queue of each reader that keeps up
 *    └───▶ a reader that fell behind (or starts in the past) reads the log by itself until it
 *          has caught up with the pump, and joins it again
 *
 * A slow reader therefore costs no memory. It prevents trimming of the log from its position, up to
 * LOG_RETAINED_BYTES_MAX. If the log is trimmed anyway, the reader continues with the stored writes
 * that are not yet sealed (compacted into blocks), and receives a "gap" item in place of the sealed
 * ones.
 */
import { isCronosError } from "../../../base/errors.ts";
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { LogRecord } from "../../../log/log.ts";
import { readSealedHeadWatermark } from "../../../models/series/points/sealer.ts";
import { readNextLoggedPointWrite } from "../../../models/series/points/logged-point-writes.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import { feedItemOf, pointsOf } from "./feed-item.ts";
import type { SeriesFeedItem, SeriesFeedPoints } from "./feed-item.ts";
import { ReadersByMeasurement } from "./readers-by-measurement.ts";
import type { MeasurementFilter, MeasurementNames } from "./readers-by-measurement.ts";

/** A reader of the feed. Breaking out of the loop closes it. */
export interface SeriesFeedReader extends AsyncIterableIterator<SeriesFeedItem> {
  /** The last record that was fully processed. A reader that restarts after it misses nothing. */
  readonly position: LogIndex;
  /** Whether the reader has processed all durable writes and is waiting for the next one. */
  readonly isUpToDate: boolean;
  /** Whether it was up to date at some time during the last call of next(). */
  readonly wasUpToDate: boolean;
}

/**
 * The maximum size of a reader's queue. Beyond it, the reader drops the queue and reads the log
 * directly.
 */
export const FEED_QUEUE_BYTES_MAX = 8 * 1024 * 1024;

/** The number of readers that catch up by themselves after a restart, and so delay no others. */
const SEPARATE_READERS_MAX = 4;
/** The work of the pump between two pauses, and that of waking a reader, in calls of a filter. */
const SLICE_COST = 10_000;
const WAKE_COST = 20;

/** Returns false if the batches certainly contain nothing that a reader wants. */
export type WriteBatchFilter = (batches: readonly WriteBatch[]) => boolean;

type Source = Pick<Shard, "observe" | "visitRecord" | "durableIndex" | "durable" | "holdLog">;

export interface SeriesWriteFeedOptions {
  readonly clock: SchedulerClock;
  /** Returns true if other shards also store points. */
  readonly isSharded?: () => boolean;
  /** It is required if filters have names, or if their results can change. */
  readonly names?: MeasurementNames;
}

export class SeriesWriteFeed {
  readonly #shard: Source;
  readonly #clock: SchedulerClock;
  readonly #live: ReadersByMeasurement<FeedReader>;
  readonly #isSharded: () => boolean;
  #sharedReader: AsyncIterableIterator<LogRecord> | undefined;
  /** The last record that the shared log reader (`#sharedReader`) has dispatched. */
  #lastDispatched: LogIndex;
  /** It is set while resumeTogether() creates readers. */
  #opening: Promise<void> | undefined;

  constructor(shard: Source, { clock, isSharded, names }: SeriesWriteFeedOptions) {
    this.#shard = shard;
    this.#clock = clock;
    this.#isSharded = isSharded ?? (() => false);
    this.#live = new ReadersByMeasurement(
      names ?? { generation: () => 0, nameOf: () => undefined },
    );
    this.#lastDispatched = shard.durableIndex;
  }

  /**
   * Returns a reader of the writes that `wants` and `mayHave` accept, starting at `from` or now.
   * `mayHave` runs before the reader is woken, and must not throw.
   */
  read(
    from?: LogIndex,
    wants: MeasurementFilter = () => true,
    mayHave: WriteBatchFilter = () => true,
  ): SeriesFeedReader & Pick<FeedReader, "beginWithGap"> {
    const first = from ?? logIndex(this.#shard.durableIndex + 1);
    return new FeedReader(this, first, { wants, mayHave });
  }

  /**
   * Calls `open`, which creates readers that continue after `positions`. If there are many, as after
   * a restart, the log is read once for all of them but the oldest few. If `open` continues in
   * slices, the log is retained and no record is dispatched until it has ended. It must not reject.
   */
  resumeTogether(positions: readonly number[], open: () => Promise<void> | void): void {
    const { durableIndex } = this.#shard;
    const sorted = positions.toSorted((a, b) => a - b);
    const last = sorted[SEPARATE_READERS_MAX];
    if (last !== undefined && this.#sharedReader === undefined)
      this.#startAfter(logIndex(Math.min(last, durableIndex)));
    const oldest = logIndex((sorted[0] ?? durableIndex) + 1);
    const opened = open();
    const release = this.hold(() => oldest);
    this.#opening = Promise.resolve(opened).then(() => {
      this.#opening = undefined;
      release();
      if (this.#live.size === 0) this.close();
    });
  }

  /** Stops the shared log reader. Feed readers end when the shard closes. */
  close(): void {
    void this.#sharedReader?.return?.();
    this.#sharedReader = undefined;
  }

  /** Returns the log records starting at `from`, for a reader that has to catch up. */
  records(from: LogIndex): AsyncIterableIterator<LogRecord> {
    return this.#shard.observe(from);
  }

  pointsOf(record: LogRecord): Promise<SeriesFeedPoints | undefined> {
    return pointsOf(this.#shard, record);
  }

  /**
   * Reads the first write after record `last` from the store, when the log has been trimmed.
   * Returns a "gap" item if later writes are already compacted into blocks or are on other shards,
   * and undefined if there is no such write.
   */
  storedAfter(last: LogIndex): SeriesFeedItem | undefined {
    const { durable, durableIndex } = this.#shard;
    if (this.#isSharded()) return { kind: "gap", index: durableIndex };
    const sealed = readSealedHeadWatermark(durable).record;
    if (sealed > last) return { kind: "gap", index: logIndex(sealed) };
    const write = readNextLoggedPointWrite(durable, last);
    return write === undefined ? undefined : feedItemOf(logIndex(write.record), write.batches);
  }

  get durableIndex(): LogIndex {
    return this.#shard.durableIndex;
  }

  /** The last record that the shared log reader has dispatched to the feed readers. */
  get pumped(): LogIndex {
    return this.#lastDispatched;
  }

  /** Prevents trimming of the log. See Shard.holdLog(). */
  hold(from: () => LogIndex): () => void {
    return this.#shard.holdLog(from);
  }

  /**
   * Attaches a feed reader that has read up to `last` to the shared log reader. Returns false if it
   * has not caught up yet.
   */
  join(reader: FeedReader, last: LogIndex): boolean {
    if (this.#sharedReader === undefined) {
      if (last < this.#shard.durableIndex) return false;
      this.#startAfter(last);
    } else if (last < this.#lastDispatched) return false;
    this.#live.add(reader);
    return true;
  }

  leave(reader: FeedReader): void {
    this.#live.delete(reader);
    if (this.#live.size === 0) this.close();
  }

  #startAfter(last: LogIndex): void {
    this.#lastDispatched = last;
    this.#sharedReader = this.#shard.observe(logIndex(last + 1));
    void this.#run(this.#sharedReader);
  }

  async #run(pump: AsyncIterableIterator<LogRecord>): Promise<void> {
    let failure: unknown;
    let cost = 0;
    const pause = (): Promise<void> => {
      cost = 0;
      return nextUpkeepSlice(this.#clock, "feed of points");
    };
    try {
      for await (const record of pump) {
        if (this.#opening !== undefined) await this.#opening;
        const fed = await this.pointsOf(record);
        if (this.#sharedReader !== pump) return;
        this.#lastDispatched = record.index;
        if (fed === undefined) continue;
        // All readers get the item in one step, because their positions follow #lastDispatched.
        const { readers, asked } = this.#live.of(fed.places);
        const takers = readers.filter((reader) => reader.take(fed));
        cost += asked + readers.length;
        for (const reader of takers) {
          reader.wake();
          if ((cost += WAKE_COST) >= SLICE_COST) await pause();
        }
        if (cost >= SLICE_COST) await pause();
      }
    } catch (error) {
      failure = error;
    }
    if (this.#sharedReader !== pump) return;
    this.#sharedReader = undefined;
    for (const reader of this.#live.takeAll()) {
      if (isCronosError(failure, "OUT_OF_RANGE")) reader.fellBehind();
      else reader.ended(failure);
    }
  }
}

/** One reader of the feed. Calls of next() must not overlap. */
class FeedReader implements SeriesFeedReader {
  readonly #feed: SeriesWriteFeed;
  /** The items that the shared log reader has queued, oldest first. */
  #queue: SeriesFeedItem[] = [];
  #queuedBytes = 0;
  #isLive = false;
  #hasEnded = false;
  #failure: unknown;
  #wake: (() => void) | undefined;
  #catchUpRecords: AsyncIterableIterator<LogRecord> | undefined;
  /** The last record that was returned or skipped. */
  #last: LogIndex;
  /**
   * The last record that was fully processed. A returned item counts as processed when next() is
   * called again.
   */
  #done: LogIndex;
  /** Whether a call of next() is in progress. */
  #isReading = false;
  wasUpToDate = false;
  readonly wants: MeasurementFilter;
  readonly #mayHave: WriteBatchFilter;
  readonly #release: () => void;

  constructor(
    feed: SeriesWriteFeed,
    from: LogIndex,
    { wants, mayHave }: { readonly wants: MeasurementFilter; readonly mayHave: WriteBatchFilter },
  ) {
    this.#feed = feed;
    this.wants = wants;
    this.#mayHave = mayHave;
    this.#last = logIndex(from - 1);
    this.#done = this.#last;
    this.#isLive = feed.join(this, this.#last);
    this.#release = feed.hold(() => logIndex(this.position + 1));
  }

  /**
   * Makes the first item a gap, to report that earlier writes were missed. Must be called before
   * next().
   */
  beginWithGap(): void {
    this.#queue.unshift({ kind: "gap", index: this.#last });
  }

  get isUpToDate(): boolean {
    return this.#isReading && this.#isLive && this.#queue.length === 0;
  }

  get position(): LogIndex {
    return this.isUpToDate ? logIndex(Math.max(this.#done, this.#feed.pumped)) : this.#done;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<SeriesFeedItem> {
    return this;
  }

  async next(): Promise<IteratorResult<SeriesFeedItem>> {
    this.#isReading = true;
    this.wasUpToDate = false;
    try {
      return await this.#next();
    } finally {
      this.#isReading = false;
    }
  }

  async #next(): Promise<IteratorResult<SeriesFeedItem>> {
    for (;;) {
      this.#done = this.#last;
      const queued = this.#queue.shift();
      if (queued !== undefined) return { done: false, value: this.#give(queued) };
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#hasEnded) return { done: true, value: undefined };
      if (this.#isLive) {
        this.wasUpToDate = true;
        await new Promise<void>((resolve) => (this.#wake = resolve));
      } else {
        const fed = await this.#readFromLog();
        if (fed !== undefined) return { done: false, value: fed };
      }
    }
  }

  return(): Promise<IteratorResult<SeriesFeedItem>> {
    this.#leave();
    this.ended(undefined);
    return Promise.resolve({ done: true, value: undefined });
  }

  /**
   * Receives an item with a wanted measurement from the shared log reader. Returns true if wake()
   * must be called.
   */
  take(fed: SeriesFeedPoints): boolean {
    if (fed.index <= this.#last || !this.#mayHave(fed.batches)) return false;
    this.#skipTo(logIndex(fed.index - 1));
    this.#queuedBytes += fed.bytes;
    this.#queue.push(fed);
    if (this.#queuedBytes > FEED_QUEUE_BYTES_MAX && this.#queue.length > 1) {
      // Discard the queue. This reader will read the same writes from the log instead.
      this.#queue = [];
      this.#queuedBytes = 0;
      this.#leave();
    }
    return true;
  }

  wake(): void {
    this.#wake?.();
  }

  /** Called when the log was trimmed before the shared log reader had read it. */
  fellBehind(): void {
    this.#skipTo(this.#feed.pumped);
    this.#isLive = false;
    this.#wake?.();
  }

  /** Passes over the records that the shared log reader has not handed to this reader. */
  #skipTo(index: LogIndex): void {
    if (this.#queue.length > 0 || index <= this.#last) return;
    this.#last = index;
    if (this.#isReading) this.#done = index;
  }

  /** Ends the reader, with an error if `failure` is defined. */
  ended(failure: unknown): void {
    this.#isLive = false;
    this.#hasEnded = true;
    this.#failure = failure;
    this.#release();
    void this.#catchUpRecords?.return?.();
    this.#catchUpRecords = undefined;
    this.#wake?.();
  }

  #give(fed: SeriesFeedItem): SeriesFeedItem {
    this.#last = fed.index;
    if (fed.kind === "points") this.#queuedBytes -= fed.bytes;
    return fed;
  }

  #isWanted(fed: SeriesFeedItem): boolean {
    if (fed.kind === "gap") return true;
    const isThere = fed.places.some((at) => this.wants(at.policyId, at.measurementId));
    return isThere && this.#mayHave(fed.batches);
  }

  #leave(): void {
    this.#isLive = false;
    this.#feed.leave(this);
  }

  /**
   * Reads one record directly from the log, or rejoins the shared log reader. Returns undefined if
   * that produced no wanted item.
   */
  async #readFromLog(): Promise<SeriesFeedItem | undefined> {
    if (this.#feed.join(this, this.#last)) {
      this.#isLive = true;
      void this.#catchUpRecords?.return?.();
      this.#catchUpRecords = undefined;
      return undefined;
    }
    this.#catchUpRecords ??= this.#feed.records(logIndex(this.#last + 1));
    try {
      const { done, value } = await this.#catchUpRecords.next();
      if (done === true) {
        this.#hasEnded = true;
        return undefined;
      }
      const fed = await this.#feed.pointsOf(value);
      this.#last = value.index;
      return fed !== undefined && this.#isWanted(fed) ? fed : undefined;
    } catch (error) {
      if (!isCronosError(error, "OUT_OF_RANGE")) throw error;
      this.#catchUpRecords = undefined;
      const fed = this.#feed.storedAfter(this.#last);
      this.#last = fed?.index ?? this.#feed.durableIndex;
      return fed !== undefined && this.#isWanted(fed) ? fed : undefined;
    }
  }
}
