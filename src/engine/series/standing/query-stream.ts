/**
 * A streaming query returns every new row as it is written or, with GROUP BY time, every window as
 * it closes. A window is sent again if it receives late points.
 *
 *   without windows   each write ──▶ SELECT over only its points ──▶ rows
 *   with windows      each write marks its windows; when a marked window has ended
 *                     ──▶ SELECT over all its stored points ──▶ rows of the window
 *   with fill()       every window is sent when it ends, even if nothing was written
 *
 * Every item has a token. A client that resumes from it misses nothing, but may get a window twice.
 * The stream is pull-based: while the consumer does not read, nothing is computed and writes wait
 * in the log.
 */
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { MILLISECOND_NS, SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { EmptyWindowFiller } from "./empty-window-filler.ts";
import type { SeriesFeedItem, SeriesFeedPoints } from "../results/feed-item.ts";
import type { SeriesWriteFeed } from "../results/series-feed.ts";

/** How long late points are collected before their window is sent again. */
export const LATE_WINDOW_RESEND_DELAY_MS = 50;
/**
 * The maximum number of open windows. Further windows are sent early, without waiting for their
 * end.
 */
const OPEN_WINDOWS_MAX = 10_000;
/**
 * How long a window with fill() waits for points in flight, whose groups would otherwise appear
 * empty.
 */
export const FILL_WINDOW_SEND_DELAY_MS = 1000;
/**
 * The maximum number of missed windows that a stream with fill() catches up on. Older windows
 * become a gap.
 */
const MISSED_WINDOWS_MAX = 10_000n;

export interface StreamWindow {
  readonly start: bigint;
  /** The exclusive end of the window. */
  readonly end: bigint;
}

export type QueryStreamItem =
  | { readonly kind: "rows"; readonly chunk: SeriesChunk; readonly token: string }
  /**
   * The stream has missed data: the log was trimmed before the stream read it, or retention deleted
   * points of an unsent window.
   */
  | { readonly kind: "gap"; readonly token: string };

/**
 * A stream's interface to its query. The stream does not cache the results, because the schema can
 * change.
 */
export interface QueryStreamSource {
  /** Returns true if the query reads this measurement in this retention policy. */
  readonly reads: (policyId: number, measurementId: number) => boolean;
  /**
   * Returns false if a query without windows certainly has no rows for a write. It never throws.
   */
  readonly mayHave?: (batches: readonly WriteBatch[]) => boolean;
  /**
   * Returns the GROUP BY time window that contains a time. It is undefined if the query has no
   * windows.
   */
  readonly windowOf: ((time: bigint) => StreamWindow) | undefined;
  /** Runs the query over only the points of these batches. */
  readonly selectFrom: (batches: readonly WriteBatch[]) => AsyncIterable<SeriesChunk>;
  /** Runs the query over all stored points of a window. */
  readonly selectWindow: (window: StreamWindow) => AsyncIterable<SeriesChunk>;
  /** Creates a stream's `EmptyWindowFiller`. It is set only if the query has fill(). */
  readonly fill?: () => EmptyWindowFiller;
  /**
   * Returns the time before which retention may have deleted points. If omitted, no points expire.
   */
  readonly keptFrom?: () => bigint;
}

export interface QueryStreamOptions {
  readonly feed: SeriesWriteFeed;
  readonly clock: Clock;
  readonly source: QueryStreamSource;
  /** The token to resume from. By default the stream starts now. */
  readonly token?: StreamResumeToken;
  /** The record after which the feed is complete. Earlier writes may have bypassed it. */
  readonly completeAfter?: number | undefined;
}

/** A parsed resume token. Its text form is "index", or "index-time" with fill(). */
export interface StreamResumeToken {
  /** The last record whose rows were sent. */
  readonly index: LogIndex;
  /** The start of the next window of a stream with fill(), in Unix nanoseconds. */
  readonly time?: bigint;
}

/** Starts a stream. Breaking out of the loop closes it. */
export function streamQuery(options: QueryStreamOptions): AsyncIterableIterator<QueryStreamItem> {
  const { feed, token, completeAfter = 0 } = options;
  const { reads, mayHave } = options.source;
  const from = token && logIndex(Math.max(token.index, completeAfter) + 1);
  const reader = feed.read(from, reads, mayHave);
  if (token !== undefined && token.index < completeAfter) reader.beginWithGap();
  const items =
    options.source.windowOf === undefined
      ? rowItems(reader, options.source)
      : new WindowStream(reader, options).items();
  const iterator: AsyncIterableIterator<QueryStreamItem> = {
    next: () => items.next(),
    return: async () => {
      // Close the reader first, because a waiting generator would handle return() only after the
      // next write.
      await reader.return?.();
      return items.return(undefined);
    },
    [Symbol.asyncIterator]: () => iterator,
  };
  return iterator;
}

async function* rowItems(
  reader: AsyncIterableIterator<SeriesFeedItem>,
  source: QueryStreamSource,
): AsyncGenerator<QueryStreamItem, undefined> {
  for await (const fed of reader) {
    const token = String(fed.index);
    if (fed.kind === "gap") yield { kind: "gap", token };
    else {
      // Hold back one chunk, so that only the last chunk of a write gets the token that resumes
      // after that write.
      let held: SeriesChunk | undefined;
      for await (const chunk of source.selectFrom(fed.batches)) {
        if (held !== undefined) yield { kind: "rows", chunk: held, token: String(fed.index - 1) };
        held = chunk;
      }
      if (held !== undefined) yield { kind: "rows", chunk: held, token };
    }
  }
  return undefined;
}

interface OpenWindow extends StreamWindow {
  /** The first record that changed the window since it was last sent. */
  readonly since: number;
  /** The Unix ms at which the window is due to be sent. */
  readonly at: number;
}

class WindowStream {
  readonly #reader: AsyncIterableIterator<SeriesFeedItem>;
  readonly #clock: Clock;
  readonly #source: QueryStreamSource;
  readonly #windowOf: (time: bigint) => StreamWindow;
  /** The windows that have unsent changes, by start time. */
  readonly #open = new Map<bigint, OpenWindow>();
  readonly #filled: EmptyWindowFiller | undefined;
  /**
   * The next window that a stream with fill() sends. Only earlier windows are tracked in `#open`.
   */
  #next: StreamWindow | undefined;
  #last = 0;

  constructor(
    reader: AsyncIterableIterator<SeriesFeedItem>,
    { clock, source, token }: QueryStreamOptions,
  ) {
    this.#reader = reader;
    this.#clock = clock;
    this.#source = source;
    this.#windowOf = source.windowOf ?? ((time) => ({ start: time, end: time }));
    this.#last = token?.index ?? 0;
    this.#filled = source.fill?.();
    if (this.#filled === undefined) return;
    this.#next = this.#windowOf(token?.time ?? BigInt(clock.now()) * MILLISECOND_NS);
  }

  async *items(): AsyncGenerator<QueryStreamItem, undefined> {
    let next = this.#reader.next();
    if (this.#next !== undefined) await this.#filled?.begin(spanOf(this.#next));
    for (;;) {
      const result = await this.#nextOrDue(next);
      if (result === "due") {
        await backgroundPacerOf(this.#clock).admit();
        yield* this.#sendDue();
      } else if (result.done === true) return undefined;
      else {
        next = this.#reader.next();
        this.#last = result.value.index;
        if (result.value.kind === "gap") {
          if (this.#next !== undefined) await this.#filled?.begin(spanOf(this.#next));
          yield { kind: "gap", token: this.#token() };
        } else this.#markWindows(result.value);
      }
    }
  }

  /** Waits for the next write, or resolves with "due" if a window becomes due first. */
  #nextOrDue(
    next: Promise<IteratorResult<SeriesFeedItem>>,
  ): Promise<IteratorResult<SeriesFeedItem> | "due"> {
    const ats = Array.from(this.#open.values(), ({ at }) => at);
    if (this.#next !== undefined) ats.push(filledAt(this.#next));
    const first = Math.min(...ats);
    if (!Number.isFinite(first)) return next;
    let timer: Timer | undefined;
    const due = new Promise<"due">((resolve) => {
      timer = this.#clock.at(first, () => resolve("due"));
    });
    return Promise.race([next, due]).finally(() => timer?.cancel());
  }

  /** Sends the windows of a stream with fill() that have ended. */
  async *#sendFilled(now: number): AsyncGenerator<QueryStreamItem, undefined> {
    let next = this.#next;
    const filled = this.#filled;
    if (next === undefined || filled === undefined) return undefined;
    const time = BigInt(now) * MILLISECOND_NS;
    const first = this.#windowOf(time - MISSED_WINDOWS_MAX * (next.end - next.start));
    if (first.start > next.start) {
      this.#next = next = first;
      await filled.begin(spanOf(first));
      yield { kind: "gap", token: this.#token() };
    }
    while (filledAt(next) <= now) {
      const window = next;
      let held: SeriesChunk | undefined;
      for await (const chunk of filled.rowsOf(spanOf(window), this.#source.selectWindow(window))) {
        if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
        held = chunk;
      }
      this.#next = next = this.#windowOf(window.end);
      if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
    }
    return undefined;
  }

  async *#sendDue(): AsyncGenerator<QueryStreamItem, undefined> {
    const now = this.#clock.now();
    yield* this.#sendFilled(now);
    const due = [...this.#open.values()].filter(({ at }) => at <= now);
    const kept = this.#source.keptFrom?.();
    const lost = due.filter(({ start }) => kept !== undefined && start < kept);
    for (const { start } of lost) this.#open.delete(start);
    if (lost.length > 0) yield { kind: "gap", token: this.#token() };
    for (const window of due.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
      if (lost.includes(window)) continue;
      const chunks = this.#source.selectWindow(window);
      let held: SeriesChunk | undefined;
      for await (const chunk of this.#filled?.rowsOfLateWindow(spanOf(window), chunks) ?? chunks) {
        if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
        held = chunk;
      }
      this.#open.delete(window.start);
      if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
    }
    return undefined;
  }

  #markWindows({ batches, removals }: SeriesFeedPoints): void {
    const { reads } = this.#source;
    for (const { policyId, measurementId, time } of removals) {
      if (reads(policyId, measurementId)) this.#touch(this.#windowOf(time));
    }
    let window: StreamWindow | undefined;
    for (const batch of batches) {
      for (let row = 0; row < batch.rows; row++) {
        if (!reads(batch.policyId, batch.measurementIds[row] as number)) continue;
        const seconds = BigInt(batch.seconds[row] as number);
        const time = seconds * SECOND_NS + BigInt(batch.nanos[row] as number);
        if (window !== undefined && time >= window.start && time < window.end) continue;
        this.#touch((window = this.#windowOf(time)));
      }
    }
  }

  #touch(window: StreamWindow): void {
    if (this.#open.has(window.start)) return;
    if (this.#next !== undefined && window.start >= this.#next.start) return;
    const now = this.#clock.now();
    const end = Number(window.end / 1_000_000n) + 1;
    const isFull = this.#open.size >= OPEN_WINDOWS_MAX;
    const at = end > now && !isFull ? end : now + LATE_WINDOW_RESEND_DELAY_MS;
    this.#open.set(window.start, { ...window, at, since: this.#last });
  }

  /** Returns a token that resumes before the first write to any open window. */
  #token(): string {
    const since = Math.min(...Array.from(this.#open.values(), (window) => window.since - 1));
    const index = String(Math.min(this.#last, since));
    return this.#next === undefined ? index : `${index}-${this.#next.start}`;
  }
}

function spanOf({ start, end }: StreamWindow): TimeSpan {
  return { from: start, to: end };
}

/**
 * Returns the Unix ms at which a stream with fill() sends a window, by when most points in flight
 * have arrived.
 */
function filledAt({ end }: StreamWindow): number {
  return Number(end / MILLISECOND_NS) + FILL_WINDOW_SEND_DELAY_MS;
}
