/**
 * Tracks the running queries. Each query has an id, can be killed, and is aborted at its time
 * limit.
 *
 * A query is idle while its client does not read results that are ready. It then uses no CPU, but
 * holds a concurrency slot and memory. When other queries need those resources, the longest-idle
 * query is evicted.
 */
import { CancellationSource } from "../../../base/cancellation.ts";
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { QueryCaller } from "./query-caller.ts";

/** The description with which a query is registered. */
export interface QueryInfo {
  /** The text that SHOW QUERIES displays, with passwords redacted. */
  readonly text: string;
  /** The default database of the request. */
  readonly database: string;
  /** The id of the query's `QueryCaller`. */
  readonly sender?: string | undefined;
  /** The caller's display name; `client` is its address. */
  readonly user?: string | undefined;
  readonly client?: string | undefined;
  /** The databases that the query accesses, or undefined if it needs an administrator. */
  readonly databases?: readonly string[] | undefined;
  /** A time limit that applies if it is shorter than the limit of the registry. */
  readonly timeoutMs?: number | undefined;
}

export interface RunningQuery extends QueryInfo {
  readonly id: number;
  /** The start time on the monotonic clock, in ms. */
  readonly startedAt: number;
  /** The signal that aborts the query. Its reason is the query's error. */
  readonly signal: CancelSignal;
}

export interface QueryRegistryLimits {
  /** The time limit of a query, or 0 for no limit. */
  readonly timeoutMs: number;
  /** The maximum number of concurrent queries, or 0 for no limit. */
  readonly concurrentMax: number;
}

/** How long a query must be idle before it can be evicted. */
export const QUERY_EVICTION_IDLE_MS = 5000;

interface Entry extends RunningQuery {
  readonly abort: (reason: CronosError) => void;
  /** The monotonic time at which the query became idle, or undefined while it runs. */
  waitsSince: number | undefined;
  /** Releases the query's memory if it is aborted while idle. */
  drop: () => void;
}

/** The handle through which the executor reports a query's state. */
export interface RunningQueryHandle {
  readonly query: RunningQuery;
  /**
   * Marks the query as idle until goesOn() is called. `drop` is called if the query is aborted
   * meanwhile.
   */
  readonly waits: (drop: () => void) => void;
  readonly goesOn: () => void;
  readonly end: () => void;
}

export class QueryRegistry {
  /** The current limits. A change affects only queries that start later. */
  limits: QueryRegistryLimits;
  readonly #clock: Clock;
  readonly #running = new Map<number, Entry>();
  #lastId = 0;

  constructor(clock: Clock, limits: QueryRegistryLimits) {
    this.#clock = clock;
    this.limits = limits;
  }

  /** Lists the running queries, oldest first. */
  list(): readonly RunningQuery[] {
    return [...this.#running.values()];
  }

  /** The queries that a user may see: its own, and those on databases that it may read. */
  visibleTo(caller: QueryCaller): readonly RunningQuery[] {
    return this.list().filter(({ sender, databases = [] }) => {
      if (caller.isAdmin || sender === caller.id) return true;
      return databases.length > 0 && databases.every((name) => caller.mayRead(name));
    });
  }

  /** The number of queries started since the database was opened. */
  get started(): number {
    return this.#lastId;
  }

  /** Returns how long a query has been running, in ms. */
  age(query: RunningQuery): number {
    return this.#clock.monotonic() - query.startedAt;
  }

  /**
   * Registers a query. `cancelled` signals that the client has disconnected. The caller must always
   * call end().
   */
  start(query: QueryInfo, cancelled?: CancelSignal): RunningQueryHandle {
    const { concurrentMax } = this.limits;
    const timeoutMs = Math.min(this.limits.timeoutMs || Infinity, query.timeoutMs ?? Infinity);
    const isFull = concurrentMax > 0 && this.#running.size >= concurrentMax;
    if (isFull && !this.evictIdle()) {
      const counts = `${this.#running.size}, ${concurrentMax}`;
      throw queryError("OVERLOADED", `max-concurrent-queries limit exceeded(${counts})`);
    }
    const signal = new CancellationSource();
    const id = ++this.#lastId;
    const startedAt = this.#clock.monotonic();
    const abort = (reason: CronosError): void => {
      if (signal.aborted) return;
      signal.abort(reason);
      if (entry.waitsSince === undefined) return;
      this.#running.delete(id);
      entry.drop();
    };
    const entry: Entry = {
      text: query.text,
      database: query.database,
      sender: query.sender,
      user: query.user,
      client: query.client,
      databases: query.databases,
      id,
      startedAt,
      signal,
      abort,
      waitsSince: undefined,
      drop: () => {},
    };
    this.#running.set(id, entry);
    const interrupt = (): void => abort(queryInterruptedError());
    cancelled?.addEventListener("abort", interrupt);
    const timer =
      timeoutMs === Infinity
        ? undefined
        : this.#clock.after(timeoutMs, () => {
            abort(queryError("TIMEOUT", "query-timeout limit exceeded"));
          });
    const end = (): void => {
      this.#running.delete(id);
      cancelled?.removeEventListener("abort", interrupt);
      timer?.cancel();
    };
    const waits = (drop: () => void): void => {
      entry.waitsSince = this.#clock.monotonic();
      entry.drop = drop;
    };
    return { query: entry, waits, goesOn: () => (entry.waitsSince = undefined), end };
  }

  /** Evicts the longest-idle query. Returns false if no query has been idle long enough. */
  evictIdle(): boolean {
    const now = this.#clock.monotonic();
    let longest: Entry | undefined;
    for (const entry of this.#running.values()) {
      const { waitsSince = now } = entry;
      if (now - waitsSince < QUERY_EVICTION_IDLE_MS || waitsSince >= (longest?.waitsSince ?? now))
        continue;
      longest = entry;
    }
    if (longest === undefined) return false;
    const seconds = Math.floor((now - (longest.waitsSince ?? now)) / 1000);
    const reason = `query aborted to make room for others: its result was not read for ${seconds}s`;
    longest.abort(queryError("OVERLOADED", reason));
    return true;
  }

  /** Aborts a query. Throws NOT_FOUND if no running query has this id. */
  kill(id: bigint): void {
    const entry = this.#running.get(Number(id));
    if (entry === undefined) throw queryError("NOT_FOUND", `no such query id: ${id}`);
    entry.abort(queryInterruptedError());
  }

  /** Aborts all queries when the database closes. */
  killAll(): void {
    for (const { abort } of this.#running.values()) abort(queryInterruptedError());
  }
}

/** The error of a query that was killed. */
export function queryInterruptedError(): CronosError {
  return queryError("CLOSED", "query interrupted");
}

function queryError(
  code: "OVERLOADED" | "TIMEOUT" | "NOT_FOUND" | "CLOSED",
  message: string,
): CronosError {
  return new CronosError(code, message);
}
