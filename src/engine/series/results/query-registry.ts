/**
 * The running queries: each has an id, can be killed, and ends automatically at its time limit.
 *
 * A query *waits* while its client does not read results that are ready. It uses no CPU then, but
 * holds a slot and memory: when other queries need these, the one that has waited longest is ended.
 */
import { Cancellation } from "../../../base/cancellation.ts";
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { QueryAsker } from "./query-asker.ts";

/** What is known of a query before it runs. */
export interface QueryInfo {
  /** As SHOW QUERIES shows it: without passwords. */
  readonly text: string;
  /** Of the request. */
  readonly database: string;
  /** QueryAsker.id. */
  readonly sender?: string | undefined;
  /** QueryAsker.label and its client. */
  readonly user?: string | undefined;
  readonly client?: string | undefined;
  /** What it is about; undefined: something for administrators. */
  readonly databases?: readonly string[] | undefined;
}

export interface RunningQuery extends QueryInfo {
  readonly id: number;
  /** Monotonic, ms. */
  readonly startedAt: number;
  /** Aborted with the error that the query ends with. */
  readonly signal: CancelSignal;
}

export interface RegistryLimits {
  /** ms; 0: no limit. */
  readonly timeoutMs: number;
  /** Queries at once; 0: no limit. */
  readonly concurrentMax: number;
}

/** How long a client may leave an answer unread while others need the place of its query, ms. */
export const UNREAD_MS = 5000;

interface Entry extends RunningQuery {
  readonly abort: (reason: CronosError) => void;
  /** Since when it waits for its client, monotonic; undefined: it works. */
  waitsSince: number | undefined;
  /** Releases its memory while it waits. */
  drop: () => void;
}

/** A query that was started, as the code that runs it sees it. */
export interface StartedQuery {
  readonly query: RunningQuery;
  /** It waits until goesOn(); `drop` is called if it is ended meanwhile. */
  readonly waits: (drop: () => void) => void;
  readonly goesOn: () => void;
  readonly end: () => void;
}

export class QueryRegistry {
  /** For the queries that begin from now on. */
  limits: RegistryLimits;
  readonly #clock: Clock;
  readonly #running = new Map<number, Entry>();
  #lastId = 0;

  constructor(clock: Clock, limits: RegistryLimits) {
    this.#clock = clock;
    this.limits = limits;
  }

  /** Oldest first. */
  list(): readonly RunningQuery[] {
    return [...this.#running.values()];
  }

  /** The queries that a user may see: its own, and those on databases that it may read. */
  visibleTo(asker: QueryAsker): readonly RunningQuery[] {
    return this.list().filter(({ sender, databases = [] }) => {
      if (asker.isAdmin || sender === asker.id) return true;
      return databases.length > 0 && databases.every((name) => asker.mayRead(name));
    });
  }

  /** Queries since the database was opened. */
  get started(): number {
    return this.#lastId;
  }

  /** How long a query has been running, ms. */
  age(query: RunningQuery): number {
    return this.#clock.monotonic() - query.startedAt;
  }

  /** Registers a query. `cancelled`: the client has gone. Call `end` whatever happens. */
  start(query: QueryInfo, cancelled?: CancelSignal): StartedQuery {
    const { concurrentMax, timeoutMs } = this.limits;
    const isFull = concurrentMax > 0 && this.#running.size >= concurrentMax;
    if (isFull && !this.endUnread()) {
      const counts = `${this.#running.size}, ${concurrentMax}`;
      throw queryError("OVERLOADED", `max-concurrent-queries limit exceeded(${counts})`);
    }
    const signal = new Cancellation();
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
    const interrupt = (): void => abort(interrupted());
    cancelled?.addEventListener("abort", interrupt);
    const timer =
      timeoutMs === 0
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

  /** Ends the query whose client has not read for longest; false: all clients read. */
  endUnread(): boolean {
    const now = this.#clock.monotonic();
    let longest: Entry | undefined;
    for (const entry of this.#running.values()) {
      const { waitsSince = now } = entry;
      if (now - waitsSince < UNREAD_MS || waitsSince >= (longest?.waitsSince ?? now)) continue;
      longest = entry;
    }
    if (longest === undefined) return false;
    const seconds = Math.floor((now - (longest.waitsSince ?? now)) / 1000);
    const reason = `query aborted to make room for others: its result was not read for ${seconds}s`;
    longest.abort(queryError("OVERLOADED", reason));
    return true;
  }

  /** Ends a query. Throws "no such query id: 7". */
  kill(id: bigint): void {
    const entry = this.#running.get(Number(id));
    if (entry === undefined) throw queryError("NOT_FOUND", `no such query id: ${id}`);
    entry.abort(interrupted());
  }

  /** Ends all of them: the database closes. */
  killAll(): void {
    for (const { abort } of this.#running.values()) abort(interrupted());
  }
}

/** The error of a query that was killed. */
export function interrupted(): CronosError {
  return queryError("CLOSED", "query interrupted");
}

function queryError(
  code: "OVERLOADED" | "TIMEOUT" | "NOT_FOUND" | "CLOSED",
  message: string,
): CronosError {
  return new CronosError(code, message);
}
