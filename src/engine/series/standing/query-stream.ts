/**
 * A streaming query: it returns every new row as it is written, or, with GROUP BY time, every
 * window as it closes. Windows that late points touch after that are given again.
 *
 *   without windows   each write ──▶ SELECT over its points alone ──▶ rows
 *   with windows      each write ──▶ notes the windows it touches; one that is over, or was before,
 *                     ──▶ SELECT over everything in it ──▶ rows of the window
 *   with fill()       each window when it is over, whether anything was written or not
 *
 * Every item has a token: a client that starts again from it misses nothing, and may get windows
 * twice. The stream is pulled: while its consumer requests nothing, nothing is computed, and writes
 * wait in the log.
 */
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { MS_NS, SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { FilledWindows } from "./filled-windows.ts";
import type { Fed, FedPoints, SeriesFeed } from "../results/series-feed.ts";

/** Late points wait so long for others of their window. */
export const LATE_WAIT_MS = 50;
/** Windows that are open at once; when there are more the oldest are given as they are. */
const OPEN_WINDOWS_MAX = 10_000;
/** With fill() windows wait so long for points on their way: without them a group seems silent. */
export const FILL_WAIT_MS = 1000;
/** Windows that a stream with fill() has missed; more are a gap. */
const MISSED_WINDOWS_MAX = 10_000n;

export interface StreamWindow {
  readonly start: bigint;
  /** Not included. */
  readonly end: bigint;
}

export type StreamItem =
  | { readonly kind: "rows"; readonly chunk: SeriesChunk; readonly token: string }
  /**
   * Something was lost for this stream: writes that left the log before it read them, or points of
   * a window that retention removed before it was given.
   */
  | { readonly kind: "gap"; readonly token: string };

/** What a stream needs of the query; called anew each time, since measurements come and go. */
export interface StreamSource {
  /** Whether a write has points that the query reads. */
  readonly reads: (policyId: number, measurementId: number) => boolean;
  /** For a query without windows: false if it certainly has no rows of a write; never throws. */
  readonly mayHave?: (batches: readonly WriteBatch[]) => boolean;
  /** The window of GROUP BY time that an instant is in; undefined: the query has none. */
  readonly windowOf: ((time: bigint) => StreamWindow) | undefined;
  /** Runs it over the points of these batches only. */
  readonly selectFrom: (batches: readonly WriteBatch[]) => AsyncIterable<SeriesChunk>;
  /** Runs it over all that is stored in a window. */
  readonly selectWindow: (window: StreamWindow) => AsyncIterable<SeriesChunk>;
  /** With fill(): for each stream, what adds rows of groups without points. */
  readonly fill?: () => FilledWindows;
  /** Retention may have removed points of windows that begin earlier; absent: of none. */
  readonly keptFrom?: () => bigint;
}

export interface QueryStreamOptions {
  readonly feed: SeriesFeed;
  readonly clock: Clock;
  readonly source: StreamSource;
  /** The token to continue from; from now on if not given. */
  readonly token?: StreamToken;
  /** Writes up to this record may not be in the feed. */
  readonly completeAfter?: number | undefined;
}

/** Text "index", or with fill() "index-time". */
export interface StreamToken {
  /** The last record whose rows were given. */
  readonly index: LogIndex;
  /** With fill(): where the next window begins, ns. */
  readonly time?: bigint;
}

/** Leave the loop to end it. */
export function streamQuery(options: QueryStreamOptions): AsyncIterableIterator<StreamItem> {
  const { feed, token, completeAfter = 0 } = options;
  const { reads, mayHave } = options.source;
  const from = token && logIndex(Math.max(token.index, completeAfter) + 1);
  const reader = feed.read(from, reads, mayHave);
  if (token !== undefined && token.index < completeAfter) reader.beginWithGap();
  const items =
    options.source.windowOf === undefined
      ? rowItems(reader, options.source)
      : new WindowStream(reader, options).items();
  const iterator: AsyncIterableIterator<StreamItem> = {
    next: () => items.next(),
    return: async () => {
      // A waiting generator would handle return() only after the next write.
      await reader.return?.();
      return items.return(undefined);
    },
    [Symbol.asyncIterator]: () => iterator,
  };
  return iterator;
}

async function* rowItems(
  reader: AsyncIterableIterator<Fed>,
  source: StreamSource,
): AsyncGenerator<StreamItem, undefined> {
  for await (const fed of reader) {
    const token = String(fed.index);
    if (fed.kind === "gap") yield { kind: "gap", token };
    else {
      // Only the last chunk of a write has its token: the write is complete then.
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
  /** The first record that touched it since it was given last. */
  readonly since: number;
  /** Unix ms at which it is given. */
  readonly at: number;
}

class WindowStream {
  readonly #reader: AsyncIterableIterator<Fed>;
  readonly #clock: Clock;
  readonly #source: StreamSource;
  readonly #windowOf: (time: bigint) => StreamWindow;
  /** By start. */
  readonly #open = new Map<bigint, OpenWindow>();
  readonly #filled: FilledWindows | undefined;
  /** With fill(): the window that is given next. Only earlier ones are noted as open. */
  #next: StreamWindow | undefined;
  #last = 0;

  constructor(reader: AsyncIterableIterator<Fed>, { clock, source, token }: QueryStreamOptions) {
    this.#reader = reader;
    this.#clock = clock;
    this.#source = source;
    this.#windowOf = source.windowOf ?? ((time) => ({ start: time, end: time }));
    this.#last = token?.index ?? 0;
    this.#filled = source.fill?.();
    if (this.#filled === undefined) return;
    this.#next = this.#windowOf(token?.time ?? BigInt(clock.now()) * MS_NS);
  }

  async *items(): AsyncGenerator<StreamItem, undefined> {
    let next = this.#reader.next();
    if (this.#next !== undefined) await this.#filled?.begin(spanOf(this.#next));
    for (;;) {
      const result = await this.#nextOrDue(next);
      if (result === "due") yield* this.#giveDue();
      else if (result.done === true) return undefined;
      else {
        next = this.#reader.next();
        this.#last = result.value.index;
        if (result.value.kind === "gap") {
          if (this.#next !== undefined) await this.#filled?.begin(spanOf(this.#next));
          yield { kind: "gap", token: this.#token() };
        } else this.#note(result.value);
      }
    }
  }

  /** What comes next: a write, or the time of a window. */
  #nextOrDue(next: Promise<IteratorResult<Fed>>): Promise<IteratorResult<Fed> | "due"> {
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

  /** With fill(): the windows that are over. */
  async *#giveFilled(now: number): AsyncGenerator<StreamItem, undefined> {
    let next = this.#next;
    const filled = this.#filled;
    if (next === undefined || filled === undefined) return undefined;
    const time = BigInt(now) * MS_NS;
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

  async *#giveDue(): AsyncGenerator<StreamItem, undefined> {
    const now = this.#clock.now();
    yield* this.#giveFilled(now);
    const due = [...this.#open.values()].filter(({ at }) => at <= now);
    const kept = this.#source.keptFrom?.();
    const lost = due.filter(({ start }) => kept !== undefined && start < kept);
    for (const { start } of lost) this.#open.delete(start);
    if (lost.length > 0) yield { kind: "gap", token: this.#token() };
    for (const window of due.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
      if (lost.includes(window)) continue;
      const chunks = this.#source.selectWindow(window);
      let held: SeriesChunk | undefined;
      for await (const chunk of this.#filled?.noted(spanOf(window), chunks) ?? chunks) {
        if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
        held = chunk;
      }
      this.#open.delete(window.start);
      if (held !== undefined) yield { kind: "rows", chunk: held, token: this.#token() };
    }
    return undefined;
  }

  #note({ batches, removals }: FedPoints): void {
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
    const at = end > now && !isFull ? end : now + LATE_WAIT_MS;
    this.#open.set(window.start, { ...window, at, since: this.#last });
  }

  /** Nothing before the windows that are open has to be read again. */
  #token(): string {
    const since = Math.min(...Array.from(this.#open.values(), (window) => window.since - 1));
    const index = String(Math.min(this.#last, since));
    return this.#next === undefined ? index : `${index}-${this.#next.start}`;
  }
}

function spanOf({ start, end }: StreamWindow): TimeSpan {
  return { from: start, to: end };
}

/** Unix ms at which a window is given with fill(): most points on their way are there then. */
function filledAt({ end }: StreamWindow): number {
  return Number(end / MS_NS) + FILL_WAIT_MS;
}
