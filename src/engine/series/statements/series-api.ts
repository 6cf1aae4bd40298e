/**
 * The library's time-series interface: db.series() and its counterpart in db.transact(). Embedded
 * and remote databases share this code, and differ only in their `SeriesBackend`.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import type { WriteReport } from "../../../models/series/lines/write-report.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ApiKeyInfo, NewApiKey } from "../access/series-keys.ts";
import { createPromqlCalls } from "../promql/promql-api.ts";
import type {
  PromqlBackend,
  PromqlOptions,
  PromqlRangeOptions,
  PromqlRangeResult,
  PromqlResult,
} from "../promql/promql-api.ts";
import type { Point } from "../results/point-lines.ts";
import {
  encodeLineProtocol,
  needsSlicedEncoding,
  pointsToLineProtocol,
} from "../results/point-lines.ts";
import type { QueryResultItem, ResultSeries } from "../results/query-result.ts";
import {
  RowObjectConverter,
  collectResultSeries,
  streamResultRows,
} from "../results/series-rows.ts";
import type { SeriesResult, SeriesRow, SeriesTimes } from "../results/series-rows.ts";
import type { QueryStreamRequest } from "../standing/query-stream-manager.ts";
import type { SeriesWriteService, LineWriteRequest } from "../results/write-service.ts";
import { createRulesApi } from "../rules/rules-api.ts";
import type { SeriesRulesApi } from "../rules/rules-api.ts";

/** How points are written. */
export interface SeriesWriteOptions {
  /** The name of the retention policy. If omitted, the default policy is used. */
  readonly policy?: string;
  /** Unit of the timestamps in line protocol: n, u, ms, s, m or h. Default: n. */
  readonly precision?: string;
}

/** Points, or line protocol. */
export type SeriesInput = readonly Point[] | string | Uint8Array;

/** The value of a `$name`; an object sets the type: { regex: "…" }, { identifier: "…" }, … */
export type SeriesParameter =
  | string
  | number
  | bigint
  | boolean
  | Readonly<Record<string, string | number | bigint>>;

/** Options common to time series queries and streams. */
export interface SeriesQueryOptions {
  /** Values of the `$name` parameters in the query, by name. */
  readonly params?: Readonly<Record<string, SeriesParameter>>;
  /** Retention policy for measurements that do not specify one. Default: the default policy. */
  readonly policy?: string;
  /**
   * Format of times in rows: "ms" (default) for Unix ms as numbers, "ns" for Unix ns as bigints.
   */
  readonly times?: SeriesTimes;
}

/** Options of query() and rows(). */
export interface SeriesRunOptions extends SeriesQueryOptions {
  /** Ends the query with CLOSED when it is aborted. */
  readonly signal?: AbortSignal;
}

/** Options of a streaming query. */
export interface SeriesStreamOptions extends SeriesQueryOptions {
  /** Token of the last item received: the stream continues after it. */
  readonly token?: string;
}

/** An item of a streaming query: new rows, or a gap. */
export type StreamedRows<Row> =
  | {
      readonly kind: "rows";
      /** Name of the measurement. */
      readonly name: string;
      /** Values of the GROUP BY tags. */
      readonly tags: Readonly<Record<string, string>>;
      readonly rows: readonly Row[];
      readonly token: string;
    }
  /** Some writes were missed: they were removed from the log before the stream read them. */
  | { readonly kind: "gap"; readonly token: string };

/**
 * A time series database. `Row` is the type of the rows: an object with a property for each column.
 * Error messages are those of InfluxQL. If a statement fails, `details.statement` is its index: the
 * statements before it were executed, and the statements after it were not.
 */
export interface SeriesApi {
  /**
   * Writes points; resolves once they are durable. Rejects with NOT_FOUND for an unknown database
   * or policy, and with INVALID_ARGUMENT if some points were rejected; the other points are stored.
   */
  write(input: SeriesInput, options?: SeriesWriteOptions): Promise<void>;
  /**
   * Runs InfluxQL statements and resolves with all their series, in order. Rejects with TOO_LARGE
   * for more than 1,000,000 rows: rows() returns them one by one.
   */
  query<Row = SeriesRow>(
    text: string,
    options?: SeriesRunOptions,
  ): Promise<readonly SeriesResult<Row>[]>;
  /**
   * Like query(), but returns the rows of all series one by one while they are read. Breaking out
   * of the loop ends the query.
   */
  rows<Row = SeriesRow>(
    text: string,
    options?: SeriesRunOptions,
  ): AsyncIterableIterator<Row, undefined>;
  /**
   * Opens a streaming query: it returns every new row as it is written or, with GROUP BY time(…),
   * every window when it closes. It sees everything written after the promise has resolved. The
   * stream ends when you break out of the loop or the database closes.
   */
  stream<Row = SeriesRow>(
    text: string,
    options?: SeriesStreamOptions,
  ): Promise<AsyncIterableIterator<StreamedRows<Row>, undefined>>;
  /**
   * Evaluates a PromQL expression at one time. An instant vector has a sample for each series, a
   * range vector has all their samples, and a scalar is one sample without labels. Rejects with
   * INVALID_ARGUMENT for an invalid expression, and with TOO_LARGE for more than 1,000,000 samples.
   */
  promql(text: string, options?: PromqlOptions): Promise<PromqlResult>;
  /** Evaluates a PromQL expression at each step of a range of time, as a chart does. */
  promqlRange(text: string, options: PromqlRangeOptions): Promise<PromqlRangeResult>;
  /** Creates the database, unless it exists. */
  createDatabase(): Promise<void>;
  /** API keys of the database. */
  readonly keys: SeriesKeysApi;
  /** Alert and recording rules of the database. */
  readonly rules: SeriesRulesApi;
}

/** The API keys of one database. All methods reject with NOT_FOUND for an unknown database. */
export interface SeriesKeysApi {
  /**
   * Creates an API key and resolves with its secret, which cannot be retrieved later. Rejects with
   * ALREADY_EXISTS if the name is in use.
   */
  create(key: Omit<NewApiKey, "database">): Promise<string>;
  /** Lists the API keys in order of creation, without their secrets. */
  list(): Promise<readonly ApiKeyInfo[]>;
  /**
   * Revokes an API key, effective from the next request. Rejects with NOT_FOUND for an unknown
   * name.
   */
  revoke(name: string): Promise<void>;
}

/** A time series database in a transaction. */
export interface SeriesScope {
  /**
   * Writes points. Throws NOT_FOUND for an unknown database or policy, and INVALID_ARGUMENT if a
   * point cannot be stored.
   */
  write(input: SeriesInput, options?: SeriesWriteOptions): void;
}

/** The outcome of a write. */
export type PointWriteOutcome = Pick<WriteReport, "message" | "stored" | "dropped" | "unreadable">;

export interface SeriesBackendQuery {
  readonly text: string;
  readonly params: Readonly<Record<string, SeriesParameter>>;
  readonly database: string;
  /** The retention policy, or "" for the default policy. */
  readonly policy: string;
}

export type SeriesBackendStreamRequest = SeriesBackendQuery & Pick<QueryStreamRequest, "token">;

export type SeriesBackendStreamItem =
  | { readonly kind: "rows"; readonly chunk: ResultSeries; readonly token: string }
  | { readonly kind: "gap"; readonly token: string };

/** The backend of `SeriesApi`: either this process's services or a connection to a server. */
export interface SeriesBackend extends PromqlBackend {
  /**
   * Writes lines. If they are still being encoded, `request` is a promise, and the write already
   * counts as started.
   */
  write(request: LineWriteRequest | Promise<LineWriteRequest>): Promise<PointWriteOutcome>;
  query(request: SeriesBackendQuery, signal?: AbortSignal): AsyncIterable<QueryResultItem>;
  /** Resolves when the stream is open and will see all later writes. */
  stream(
    request: SeriesBackendStreamRequest,
  ): Promise<AsyncIterableIterator<SeriesBackendStreamItem, undefined>>;
}

export function createSeriesApi(source: SeriesBackend, database: string): SeriesApi {
  const buildRequest = (
    text: string,
    { params = {}, policy = "" }: SeriesQueryOptions,
  ): SeriesBackendQuery => {
    return { text, params, database, policy };
  };
  const run: RunStatement = async (statement) => {
    const request = buildRequest(printStatement(statement), {});
    const results = await collectResultSeries<SeriesRow>(source.query(request));
    return results.flatMap(({ rows }) => rows);
  };
  return {
    write: async (input, options) => {
      // A write starts at once if it can, so that the caller's next call does not overtake it.
      const isQuick = isBytes(input) || typeof input === "string" || !needsSlicedEncoding(input);
      const request = isQuick
        ? buildLineWriteRequest(database, input, options)
        : encodeLineProtocol(input).then((lines) => {
            return buildLineWriteRequest(database, lines, { ...options, precision: "n" });
          });
      throwIfPointsRejected(await source.write(request));
    },
    query: (text, options = {}) => {
      const events = source.query(buildRequest(text, options), options.signal);
      return collectResultSeries(events, options.times);
    },
    rows: (text, options = {}) => {
      return streamResultRows(
        source.query(buildRequest(text, options), options.signal),
        options.times,
      );
    },
    stream: async <Row>(text: string, { token, ...options }: SeriesStreamOptions = {}) => {
      const resumed = token === undefined ? {} : { token };
      const items = await source.stream({ ...buildRequest(text, options), ...resumed });
      return streamedRows<Row>(items, options.times);
    },
    ...createPromqlCalls(source, database),
    createDatabase: async () => {
      await run({ kind: "create database", name: database, policy: undefined });
    },
    keys: keysApi(run, database),
    rules: createRulesApi(run, database),
  };
}

/** Runs one statement and resolves with its result rows. */
type RunStatement = (statement: Statement) => Promise<readonly SeriesRow[]>;

/**
 * Implements API keys with InfluxQL statements, so that local and remote calls have the same
 * behaviour and permissions.
 */
function keysApi(run: RunStatement, database: string): SeriesKeysApi {
  return {
    create: async ({ name, access, pattern: source }) => {
      const pattern = source === undefined ? undefined : ({ kind: "regex", source } as const);
      const [made] = await run({ kind: "create api key", name, database, access, pattern });
      return String(made?.["key"]);
    },
    list: async () => {
      const rows = await run({ kind: "show api keys", database });
      return rows.map(({ name, privilege, pattern, created }) => ({
        name: String(name),
        access: privilege === "READ" ? "READ" : "WRITE",
        ...(typeof pattern === "string" ? { pattern } : {}),
        created: Date.parse(String(created)),
      }));
    },
    revoke: async (name) => {
      await run({ kind: "drop api key", name, database });
    },
  };
}

function streamedRows<Row>(
  items: AsyncIterableIterator<SeriesBackendStreamItem, undefined>,
  times: SeriesTimes | undefined,
): AsyncIterableIterator<StreamedRows<Row>, undefined> {
  const reader = new RowObjectConverter<Row>(times);
  const iterator: AsyncIterableIterator<StreamedRows<Row>, undefined> = {
    next: async () => {
      const { done, value } = await items.next();
      if (done === true) return { done, value: undefined };
      if (value.kind === "gap") return { done: false, value };
      const { chunk, token } = value;
      const { name, tags } = chunk;
      const rows = reader.read(chunk);
      return {
        done: false,
        value: { kind: "rows", name, tags: Object.fromEntries(tags), rows, token },
      };
    },
    return: async () => {
      await items.return?.();
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]: () => iterator,
  };
  return iterator;
}

export function createTransactionSeriesApi(
  tx: Transaction,
  service: SeriesWriteService,
  database: string,
): SeriesScope {
  return {
    write: (input, options) => {
      const request = buildLineWriteRequest(database, input, options);
      tx.savepoint(() => throwIfNotAllStored(service.writeIn(tx, request)));
    },
  };
}

export function buildLineWriteRequest(
  database: string,
  input: SeriesInput,
  options: SeriesWriteOptions = {},
): LineWriteRequest {
  if (isBytes(input)) return { database, ...options, lines: input };
  if (typeof input === "string") return { database, ...options, lines: Buffer.from(input) };
  return { database, ...options, precision: "n", lines: Buffer.from(pointsToLineProtocol(input)) };
}

function throwIfPointsRejected({ message, stored, dropped, unreadable }: PointWriteOutcome): void {
  if (message === undefined) return;
  throw new CronosError("INVALID_ARGUMENT", message, { details: { stored, dropped, unreadable } });
}

/**
 * Fails a write in a transaction, which the caller then undoes. The message is that of a partial
 * write, because programs written for release 0.2.0 match on its beginning and its end.
 */
export function throwIfNotAllStored({ message, dropped, unreadable }: PointWriteOutcome): void {
  if (message === undefined) return;
  const details = { stored: 0, dropped, unreadable };
  throw new CronosError("INVALID_ARGUMENT", message, { details });
}
