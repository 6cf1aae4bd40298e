/**
 * Opens and tracks streaming queries (query-stream.ts). A thousand streams must not slow down
 * writes, so their common work is done only once:
 *
 *   write ──▶ its measurements, once ──▶ the streams that read any of them
 *         ──▶ its rows, once for each distinct statement of those streams
 *
 * Streams with the same statement also share the results of a closing window.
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
import { withoutRowFilters, pointCountStatement, WindowFiller } from "./window-filler.ts";
import { streamQuery } from "./query-stream.ts";
import type { StreamItem, StreamSource, StreamToken, StreamWindow } from "./query-stream.ts";
import { StreamLogRetention } from "./stream-log-retention.ts";
import type { SelectRunner } from "./select-runner.ts";
import type { SeriesFeed } from "../results/series-feed.ts";
import { restrictToTimeSpan } from "./statement-span.ts";
import { LagWarnings } from "../results/task-report.ts";
import type { SeriesTaskReport } from "../results/task-report.ts";
import {
  sourcesRetentionCutoff,
  sourcePolicyIds,
  createSourcePredicate,
} from "../results/statement-sources.ts";
import type { StatementDefaults } from "../results/statement-sources.ts";
import { parseStreamStatement } from "./stream-statement.ts";
import type { StreamStatement } from "./stream-statement.ts";

/** The maximum number of open streams. */
export const STREAMS_MAX = 10_000;
/** The maximum number of window results that are cached for one statement. */
const SHARED_WINDOWS_MAX = 64;
/** The maximum number of rows in a cached window result. */
const SHARED_ROWS_MAX = 1000;
/** The interval at which the lag of open streams is checked. */
const LAG_CHECK_MS = 15_000;

export interface StreamRequest {
  readonly text: string;
  readonly parameters?: QueryParameters;
  readonly database: string;
  readonly policy?: string;
  /** The token of the last item that the client received. The stream resumes after that item. */
  readonly token?: string;
}

export interface SeriesStreamsOptions {
  readonly shard: Pick<Shard, "durableIndex" | "holdLog">;
  readonly clock: Clock;
  readonly catalog: Catalog;
  readonly feed: SeriesFeed;
  readonly runner: SelectRunner;
  /**
   * Called when a stream opens. Returns the log record after which the feed has all points (see
   * FeedBypass.streamOpens()).
   */
  readonly onOpen: () => number;
  readonly warn: (message: string) => void;
}

/** The state that all streams with the same statement share. */
interface SharedStatement {
  readonly source: StreamSource;
  /** Throws if a database or policy that the statement reads has been dropped. */
  readonly check: () => void;
  readonly warnings: OpenedStream["warnings"];
  streams: number;
}

export interface OpenedStream extends AsyncIterableIterator<StreamItem> {
  /** Returns warnings about likely mistakes in a new stream, such as unknown names. */
  readonly warnings: () => readonly string[];
  /** The token from which a client can resume if it has not received any item yet. */
  readonly startToken: string;
}

type SharedRows = WeakMap<readonly WriteBatch[], Promise<readonly SeriesChunk[]>>;

export class SeriesStreams {
  readonly #options: SeriesStreamsOptions;
  readonly #statements = new Map<string, SharedStatement>();
  readonly #open = new Map<AsyncIterableIterator<StreamItem>, OpenStream>();
  readonly #resume: StreamLogRetention;
  /** The lag warning state of each statement, by its title in messages. */
  #lags = new Map<string, LagWarnings>();
  #lagTimer: Timer | undefined;
  #isClosed = false;

  constructor(options: SeriesStreamsOptions) {
    this.#options = options;
    this.#resume = new StreamLogRetention(options.shard, options.clock);
  }

  /** The number of open streams. */
  get count(): number {
    return this.#open.size;
  }

  /** Whether any stream is open or may still resume. */
  get needFeed(): boolean {
    return this.#resume.isNeeded;
  }

  /**
   * Opens a stream, which ends when the caller breaks out of its loop or the database closes.
   * Throws INVALID_ARGUMENT or NOT_FOUND for a bad request, and OVERLOADED if too many streams are
   * open.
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
    // A client that resumes a stream has already received the warnings.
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
        lag.check(lagMs);
      }
      if (this.#open.size > 0) this.#watchLags();
    });
  }

  /** One report for each statement, with the lag of its slowest client. */
  get reports(): readonly SeriesTaskReport[] {
    const reports = new Map<string, SeriesTaskReport>();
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

  /**
   * Fails the streams whose database or policy was dropped. Must be called when definitions change.
   */
  definitionsChanged(): void {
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
    const query = parseStreamStatement(text, now, parameters);
    const place = { database, policy };
    const reads = createSourcePredicate(query.statement, place, catalog);
    const rows: SharedRows = new WeakMap();
    const ofBatches = (batches: readonly WriteBatch[]): Promise<readonly SeriesChunk[]> => {
      return getOrCreate(rows, batches, () => {
        return collected(runner.batches(query.statement, place, batches));
      });
    };
    const windowed = query.isFilled ? withoutRowFilters(query.statement) : query.statement;
    const ofWindow = this.#sharedWindows(query, (window) =>
      runner.stored(restrictToTimeSpan(windowed, { from: window.start, to: window.end }), place),
    );
    const { early } = query;
    const policies = sourcePolicyIds(query.statement, place, catalog);
    const check = (): void => {
      const found = sourcePolicyIds(query.statement, place, catalog);
      // A different id means that the policy was dropped and recreated under the same name.
      if (found.some((id, at) => id !== policies[at])) throw databaseNotFound(database);
    };
    const source: StreamSource = {
      reads,
      keptFrom: () => {
        const time = BigInt(clock.now()) * 1_000_000n;
        return sourcesRetentionCutoff(query.statement, place, { catalog, now: time });
      },
      mayHave: (batches) => {
        try {
          return early === undefined || runner.mayFind(early.condition, reads, batches);
        } catch {
          // Assume a match, so that the query runs and reports the error.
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

  #filledWindows(statement: SelectStatement, place: StatementDefaults): WindowFiller {
    const { runner } = this.#options;
    return new WindowFiller({
      isLinear: statement.fill?.mode === "linear",
      select: (span) =>
        runner.stored(restrictToTimeSpan(withoutRowFilters(statement), span), place),
      count: (span, partNs) =>
        runner.stored(restrictToTimeSpan(pointCountStatement(statement, partNs), span), place),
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
      // Include the durable log index in the cache key, so that any later write invalidates the
      // result.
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
  /** The Unix ms since which the client has been processing its current item. */
  busySince: number | undefined;
  /** The error with which the stream is being ended, if any. */
  failure: unknown;
}

/**
 * Wraps an iterator so that `end` is called exactly once, however it ends. The wrapper then throws
 * `open.failure`, if set.
 */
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
