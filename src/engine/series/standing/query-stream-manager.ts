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
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import {
  withoutHavingLimitAndOrder,
  buildPointCountSelect,
  EmptyWindowFiller,
} from "./empty-window-filler.ts";
import { streamQuery } from "./query-stream.ts";
import type {
  QueryStreamItem,
  QueryStreamSource,
  StreamResumeToken,
  StreamWindow,
} from "./query-stream.ts";
import { StreamLogRetention } from "./stream-log-retention.ts";
import type { StandingSelectRunner } from "./select-runner.ts";
import type { SeriesWriteFeed } from "../results/series-feed.ts";
import { restrictToTimeSpan } from "./statement-span.ts";
import { TaskLagLogger } from "../results/task-report.ts";
import type { SeriesTaskReport } from "../results/task-report.ts";
import {
  sourcesRetentionCutoff,
  sourcePolicyIds,
  createReadsMeasurementPredicate,
} from "../results/statement-sources.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";
import { parseStreamStatement } from "./stream-statement.ts";
import type { StreamStatement } from "./stream-statement.ts";

/** The maximum number of open streams. */
export const OPEN_QUERY_STREAMS_MAX = 10_000;
/** The maximum number of window results that are cached for one statement. */
const SHARED_WINDOWS_MAX = 64;
/** The maximum number of rows in a cached window result. */
const SHARED_ROWS_MAX = 1000;
/** The interval at which the lag of open streams is checked. */
const LAG_CHECK_MS = 15_000;

export interface QueryStreamRequest {
  readonly text: string;
  readonly parameters?: QueryParameters;
  readonly database: string;
  readonly policy?: string;
  /** The token of the last item that the client received. The stream resumes after that item. */
  readonly token?: string;
}

export interface QueryStreamManagerOptions {
  readonly shard: Pick<Shard, "durableIndex" | "holdLog">;
  readonly clock: Clock;
  readonly catalog: Catalog;
  readonly feed: SeriesWriteFeed;
  readonly runner: StandingSelectRunner;
  /**
   * Called when a stream opens. Returns the log record after which the feed has all points (see
   * WriteFeedBypassSwitch.streamOpens()).
   */
  readonly onOpen: () => number;
  readonly warn: (message: string) => void;
}

/** The state that all streams with the same statement share. */
interface SharedStatement {
  readonly source: QueryStreamSource;
  /** Throws if a database or policy that the statement reads has been dropped. */
  readonly check: () => void;
  readonly warnings: QueryStreamHandle["warnings"];
  streams: number;
}

export interface QueryStreamHandle extends AsyncIterableIterator<QueryStreamItem> {
  /** Returns warnings about likely mistakes in a new stream, such as unknown names. */
  readonly warnings: () => readonly string[];
  /** The token from which a client can resume if it has not received any item yet. */
  readonly startToken: string;
}

type SharedRows = WeakMap<readonly WriteBatch[], Promise<readonly SeriesChunk[]>>;

export class QueryStreamManager {
  readonly #options: QueryStreamManagerOptions;
  readonly #statements = new Map<string, SharedStatement>();
  readonly #open = new Map<AsyncIterableIterator<QueryStreamItem>, OpenStream>();
  readonly #resume: StreamLogRetention;
  /** The lag warning state of each statement, by its title in messages. */
  #lags = new Map<string, TaskLagLogger>();
  #lagTimer: Timer | undefined;
  #isClosed = false;

  constructor(options: QueryStreamManagerOptions) {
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
  open(request: QueryStreamRequest): QueryStreamHandle {
    const { feed, clock } = this.#options;
    if (this.#isClosed) throw new CronosError("UNAVAILABLE", "The database is closing");
    if (this.#open.size >= OPEN_QUERY_STREAMS_MAX) {
      throw new CronosError(
        "OVERLOADED",
        `streams must be at most ${OPEN_QUERY_STREAMS_MAX} at once`,
      );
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
    const stream: QueryStreamHandle = Object.assign(iterator, { warnings, startToken });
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
        const lag = known.get(title) ?? new TaskLagLogger(title, warn);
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

  #readToken(text: string): StreamResumeToken {
    const [, record, time] = /^(\d{1,15})(?:-(-?\d{1,19}))?$/.exec(text) ?? [];
    const index = record === undefined ? -1 : Number(record);
    if (index < 0 || index > this.#options.shard.durableIndex) {
      throw new CronosError("INVALID_ARGUMENT", "token is not from a stream of this database", {
        details: { field: "token", value: text },
      });
    }
    return { index: logIndex(index), ...(time === undefined ? {} : { time: BigInt(time) }) };
  }

  #statement(request: QueryStreamRequest): Omit<SharedStatement, "streams"> {
    const { catalog, clock, runner } = this.#options;
    const now = BigInt(clock.now()) * 1_000_000n;
    const { text, parameters, database, policy = "" } = request;
    const query = parseStreamStatement(text, now, parameters);
    const defaults = { database, policy };
    const reads = createReadsMeasurementPredicate(query.statement, defaults, catalog);
    const rows: SharedRows = new WeakMap();
    const selectFromBatches = (batches: readonly WriteBatch[]): Promise<readonly SeriesChunk[]> => {
      return getOrCreate(rows, batches, async () => {
        await runner.turn();
        return collected(runner.batches(query.statement, defaults, batches));
      });
    };
    const windowed = query.isFilled ? withoutHavingLimitAndOrder(query.statement) : query.statement;
    const selectWindow = this.#sharedWindows(query, (window) =>
      runner.stored(restrictToTimeSpan(windowed, { from: window.start, to: window.end }), defaults),
    );
    const { early } = query;
    const policies = sourcePolicyIds(query.statement, defaults, catalog);
    const check = (): void => {
      const found = sourcePolicyIds(query.statement, defaults, catalog);
      // A different id means that the policy was dropped and recreated under the same name.
      if (found.some((id, at) => id !== policies[at])) throw databaseNotFoundError(database);
    };
    const source: QueryStreamSource = {
      reads,
      keptFrom: () => {
        const time = BigInt(clock.now()) * 1_000_000n;
        return sourcesRetentionCutoff(query.statement, defaults, { catalog, now: time });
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
      selectFrom: (batches) => each(selectFromBatches(batches)),
      selectWindow: selectWindow,
      ...(query.isFilled && { fill: () => this.#filledWindows(query.statement, defaults) }),
    };
    return { source, check, warnings: () => runner.mistakes(query.statement, defaults) };
  }

  #filledWindows(
    statement: SelectStatement,
    defaults: DefaultDatabaseAndPolicy,
  ): EmptyWindowFiller {
    const { runner } = this.#options;
    return new EmptyWindowFiller({
      isLinear: statement.fill?.mode === "linear",
      select: (span) =>
        runner.stored(restrictToTimeSpan(withoutHavingLimitAndOrder(statement), span), defaults),
      count: (span, partNs) =>
        runner.stored(restrictToTimeSpan(buildPointCountSelect(statement, partNs), span), defaults),
      ...(statement.having && { plan: () => runner.plan(statement, defaults) }),
    });
  }

  #sharedWindows(
    { windowOf }: StreamStatement,
    select: (window: StreamWindow) => AsyncIterable<SeriesChunk>,
  ): QueryStreamSource["selectWindow"] {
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
  readonly request: QueryStreamRequest;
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
