/**
 * Streaming queries: opens streams (query-stream.ts) over the feed of writes. A thousand streams
 * must not make a write late, so what they have in common is done once:
 *
 *   write ──▶ its measurements, once ──▶ streams that read one of them
 *         ──▶ its rows, once for each different statement among those
 *
 * The same holds for windows that close in many streams at once.
 */
import { logIndex } from "../../../base/ids.ts";
import { CronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import type { QueryParameters } from "../../../influxql/bind-parameters.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { databaseNotFound } from "../../../models/series/catalog/series-error.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { allRowsOf, countOf, FilledWindows } from "./filled-windows.ts";
import { streamQuery } from "./query-stream.ts";
import type { StreamItem, StreamSource, StreamToken, StreamWindow } from "./query-stream.ts";
import { ResumeHold } from "./resume-hold.ts";
import type { SelectRunner } from "./select-runner.ts";
import type { SeriesFeed } from "../results/series-feed.ts";
import { withinSpan } from "./statement-span.ts";
import { LagWarnings } from "../results/standing-report.ts";
import type { StandingReport } from "../results/standing-report.ts";
import { keptFrom, policyIdsOf, statementReads } from "../results/statement-places.ts";
import type { StatementPlace } from "../results/statement-places.ts";
import { streamStatement } from "./stream-statement.ts";
import type { StreamStatement } from "./stream-statement.ts";

/** Streams that are open at once. */
export const STREAMS_MAX = 10_000;
/** Results of windows, cached for streams with the same statement. */
const SHARED_WINDOWS_MAX = 64;
/** Results with more rows are not kept. */
const SHARED_ROWS_MAX = 1000;
/** How often the lags of open streams are looked at. */
const LAG_CHECK_MS = 15_000;

export interface StreamRequest {
  readonly text: string;
  readonly parameters?: QueryParameters;
  readonly database: string;
  readonly policy?: string;
  /** Of the last item that was taken: what came after it is given first. */
  readonly token?: string;
}

export interface SeriesStreamsOptions {
  readonly shard: Pick<Shard, "durableIndex" | "holdLog">;
  readonly clock: Clock;
  readonly catalog: Catalog;
  readonly feed: SeriesFeed;
  readonly runner: SelectRunner;
  /** See FeedBypass.streamOpens(). */
  readonly onOpen: () => number;
  readonly warn: (message: string) => void;
}

/** What streams of one statement share. */
interface SharedStatement {
  readonly source: StreamSource;
  /** Throws when a database or policy that it reads is gone. */
  readonly check: () => void;
  readonly warnings: OpenedStream["warnings"];
  streams: number;
}

export interface OpenedStream extends AsyncIterableIterator<StreamItem> {
  /** What is probably a mistake in a new stream, such as names that there are not. */
  readonly warnings: () => readonly string[];
  /** Continues the stream for a client that has received no item yet. */
  readonly startToken: string;
}

type SharedRows = WeakMap<readonly WriteBatch[], Promise<readonly SeriesChunk[]>>;

export class SeriesStreams {
  readonly #options: SeriesStreamsOptions;
  readonly #statements = new Map<string, SharedStatement>();
  readonly #open = new Map<AsyncIterableIterator<StreamItem>, OpenStream>();
  readonly #resume: ResumeHold;
  /** By the title of a report. */
  #lags = new Map<string, LagWarnings>();
  #lagTimer: Timer | undefined;
  #isClosed = false;

  constructor(options: SeriesStreamsOptions) {
    this.#options = options;
    this.#resume = new ResumeHold(options.shard, options.clock);
  }

  /** Streams that are open. */
  get count(): number {
    return this.#open.size;
  }

  /** Whether one is open, or may still be continued. */
  get needFeed(): boolean {
    return this.#resume.isNeeded;
  }

  /**
   * Opens a stream; leave the loop to end it. It ends automatically when the database closes.
   * Throws INVALID_ARGUMENT, NOT_FOUND, and OVERLOADED when there are too many.
   */
  open(request: StreamRequest): OpenedStream {
    const { feed, clock } = this.#options;
    if (this.#isClosed) throw new CronosError("UNAVAILABLE", "The database is closing");
    if (this.#open.size >= STREAMS_MAX) {
      throw new CronosError("OVERLOADED", `streams must be at most ${STREAMS_MAX} at once`);
    }
    const token = request.token === undefined ? undefined : this.#readToken(request.token);
    const key = JSON.stringify([
      request.database,
      request.policy,
      request.text,
      request.parameters,
    ]);
    const shared = this.#statements.get(key) ?? { ...this.#statement(request), streams: 0 };
    const from = token === undefined ? {} : { token };
    const completeAfter = this.#options.onOpen();
    const items = streamQuery({ feed, clock, source: shared.source, completeAfter, ...from });
    shared.streams++;
    this.#statements.set(key, shared);
    const open: OpenStream = {
      request,
      check: shared.check,
      now: () => clock.now(),
      failure: undefined,
      busySince: undefined,
    };
    const iterator = onEnd(items, open, () => {
      this.#open.delete(stream);
      this.#resume.end();
      if (--shared.streams === 0) this.#statements.delete(key);
    });
    // Who continues a stream was told when it was new.
    const warnings = token === undefined ? shared.warnings : () => [];
    const startIndex = Math.max(this.#options.shard.durableIndex, completeAfter);
    const startToken = request.token ?? `${startIndex}-${BigInt(clock.now()) * 1_000_000n}`;
    const stream: OpenedStream = Object.assign(iterator, { warnings, startToken });
    this.#open.set(stream, open);
    this.#resume.begin();
    this.#watchLags();
    return stream;
  }

  /** Logs streams whose clients do not read. */
  #watchLags(): void {
    const { clock, warn } = this.#options;
    this.#lagTimer ??= clock.after(LAG_CHECK_MS, () => {
      this.#lagTimer = undefined;
      const known = this.#lags;
      this.#lags = new Map();
      for (const { database, name, lagMs } of this.reports) {
        const title = `Stream ${JSON.stringify(name)} on ${database}`;
        const lag = known.get(title) ?? new LagWarnings(title, warn);
        this.#lags.set(title, lag);
        lag.look(lagMs);
      }
      if (this.#open.size > 0) this.#watchLags();
    });
  }

  /** One for each statement, with the lag of its slowest client. */
  get reports(): readonly StandingReport[] {
    const reports = new Map<string, StandingReport>();
    const now = this.#options.clock.now();
    for (const { request, busySince } of this.#open.values()) {
      const { database, text: name } = request;
      const lagMs = busySince === undefined ? 0 : Math.max(0, now - busySince);
      const key = JSON.stringify([database, name]);
      const most = Math.max(lagMs, reports.get(key)?.lagMs ?? 0);
      reports.set(key, { kind: "stream", database, name, lagMs: most });
    }
    return [...reports.values()];
  }

  /** Something was defined or dropped: ends streams of what is gone, with the reason. */
  defined(): void {
    for (const [stream, open] of this.#open) {
      try {
        open.check();
      } catch (error) {
        open.failure = error;
        void stream.return?.();
      }
    }
  }

  /** Ends all streams. */
  close(): void {
    this.#isClosed = true;
    this.#lagTimer?.cancel();
    for (const stream of this.#open.keys()) void stream.return?.();
  }

  #readToken(text: string): StreamToken {
    const [, record, time] = /^(\d{1,15})(?:-(-?\d{1,19}))?$/.exec(text) ?? [];
    const index = record === undefined ? -1 : Number(record);
    if (index < 0 || index > this.#options.shard.durableIndex) {
      throw new CronosError("INVALID_ARGUMENT", "token is not from a stream of this database", {
        details: { field: "token", value: text },
      });
    }
    return { index: logIndex(index), ...(time === undefined ? {} : { time: BigInt(time) }) };
  }

  #statement(request: StreamRequest): Omit<SharedStatement, "streams"> {
    const { catalog, clock, runner } = this.#options;
    const now = BigInt(clock.now()) * 1_000_000n;
    const { text, parameters, database, policy = "" } = request;
    const query = streamStatement(text, now, parameters);
    const place = { database, policy };
    const reads = statementReads(query.statement, place, catalog);
    const rows: SharedRows = new WeakMap();
    const ofBatches = (batches: readonly WriteBatch[]): Promise<readonly SeriesChunk[]> => {
      return getOrCreate(rows, batches, () => {
        return collected(runner.batches(query.statement, place, batches));
      });
    };
    const windowed = query.isFilled ? allRowsOf(query.statement) : query.statement;
    const ofWindow = this.#sharedWindows(query, (window) =>
      runner.stored(withinSpan(windowed, { from: window.start, to: window.end }), place),
    );
    const { early } = query;
    const policies = policyIdsOf(query.statement, place, catalog);
    const check = (): void => {
      const found = policyIdsOf(query.statement, place, catalog);
      // One of the same name was made in the meantime.
      if (found.some((id, at) => id !== policies[at])) throw databaseNotFound(database);
    };
    const source: StreamSource = {
      reads,
      keptFrom: () => {
        const time = BigInt(clock.now()) * 1_000_000n;
        return keptFrom(query.statement, place, { catalog, now: time });
      },
      mayHave: (batches) => {
        try {
          return early === undefined || runner.mayFind(early.condition, reads, batches);
        } catch {
          // The query itself reports what is wrong.
          return true;
        }
      },
      windowOf: query.windowOf,
      selectFrom: (batches) => each(ofBatches(batches)),
      selectWindow: ofWindow,
      ...(query.isFilled && { fill: () => this.#filledWindows(query.statement, place) }),
    };
    return { source, check, warnings: () => runner.mistakes(query.statement, place) };
  }

  #filledWindows(statement: SelectStatement, place: StatementPlace): FilledWindows {
    const { runner } = this.#options;
    return new FilledWindows({
      isLinear: statement.fill?.mode === "linear",
      select: (span) => runner.stored(withinSpan(allRowsOf(statement), span), place),
      count: (span, partNs) => runner.stored(withinSpan(countOf(statement, partNs), span), place),
      ...(statement.having && { plan: () => runner.plan(statement, place) }),
    });
  }

  #sharedWindows(
    { windowOf }: StreamStatement,
    select: (window: StreamWindow) => AsyncIterable<SeriesChunk>,
  ): StreamSource["selectWindow"] {
    if (windowOf === undefined) return select;
    const { shard } = this.#options;
    const kept = new Map<string, readonly SeriesChunk[]>();
    return async function* selectWindow(window): AsyncGenerator<SeriesChunk, undefined> {
      // As long as nothing was written the result is the same.
      const key = `${window.start} ${shard.durableIndex}`;
      const known = kept.get(key);
      if (known !== undefined) {
        yield* known;
        return undefined;
      }
      const chunks: SeriesChunk[] = [];
      let count = 0;
      for await (const chunk of select(window)) {
        count += chunk.rows.length;
        if (count <= SHARED_ROWS_MAX) chunks.push(chunk);
        yield chunk;
      }
      if (kept.size >= SHARED_WINDOWS_MAX) kept.clear();
      if (count <= SHARED_ROWS_MAX) kept.set(key, chunks);
      return undefined;
    };
  }
}

async function collected<T>(values: AsyncIterable<T>): Promise<readonly T[]> {
  const all: T[] = [];
  for await (const value of values) all.push(value);
  return all;
}

async function* each<T>(values: Promise<readonly T[]>): AsyncGenerator<T, undefined> {
  yield* await values;
  return undefined;
}

interface OpenStream {
  readonly request: StreamRequest;
  readonly check: () => void;
  readonly now: () => number;
  /** Unix ms: since when the client has been busy with an item. */
  busySince: number | undefined;
  /** Why it is ended. */
  failure: unknown;
}

/** Calls `end` once when the iterator ends, in whatever way; then it throws the failure, if any. */
function onEnd<T>(
  inner: AsyncIterableIterator<T>,
  open: OpenStream,
  end: () => void,
): AsyncIterableIterator<T> {
  let hasEnded = false;
  const ended = (): void => {
    if (!hasEnded) end();
    hasEnded = true;
  };
  const stream: AsyncIterableIterator<T> = {
    next: async () => {
      try {
        open.busySince = undefined;
        const result = await inner.next();
        open.busySince = open.now();
        if (result.done !== true) return result;
        ended();
        const { failure } = open;
        open.failure = undefined;
        if (failure !== undefined) throw failure;
        return result;
      } catch (error) {
        ended();
        throw error;
      }
    },
    return: async () => {
      ended();
      return (await inner.return?.()) ?? { done: true, value: undefined };
    },
    [Symbol.asyncIterator]: () => stream,
  };
  return stream;
}
