/**
 * The database interface: what open() and connect() return.
 */
import type { EventsApi } from "../events/events-api.ts";
import type { BucketApi, BucketScope } from "../documents/library/bucket-api.ts";
import type { AnyDocument } from "../documents/library/document-types.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysApi, KeysScope } from "../keys/keys-api.ts";
import type { NamespacesApi } from "../keys/namespaces-api.ts";
import type { SeriesApi, SeriesScope } from "../series/statements/series-api.ts";
import type { ZMapApi, ZMapScope } from "../keys/zmap-api.ts";

/**
 * The operations of a transact() function. They see the transaction's own writes, and take effect
 * all together or not at all.
 */
export interface TransactionScope {
  /** When the transaction runs, by the machine's clock, Unix ms. */
  readonly now: number;
  /** The events of the namespace "global". */
  readonly events: EventsScope;
  /** The events of a namespace. Throws NOT_FOUND. */
  eventsIn(namespace: string): EventsScope;
  /** The keys of a namespace; default: "global". Throws NOT_FOUND. */
  keys(namespace?: string): KeysScope;
  /** The ordered map of a namespace; default: "global". Throws NOT_FOUND. */
  zmap(namespace?: string): ZMapScope;
  /** A bucket of documents in a namespace; default: "global". Throws NOT_FOUND. */
  bucket<T extends object = AnyDocument>(name: string, namespace?: string): BucketScope<T>;
  /** A database of time series. */
  series(database: string): SeriesScope;
}

/** The data in a namespace. Calls throw NOT_FOUND while the namespace does not exist. */
export interface Namespace {
  readonly name: string;
  readonly events: EventsApi;
  readonly keys: KeysApi;
  readonly zmap: ZMapApi;
  /** A bucket of documents, which the first write creates. */
  bucket<T extends object = AnyDocument>(name: string): BucketApi<T>;
}

/** An open database, as open() and connect() return it. */
export interface Database {
  /** The clock of the database. */
  readonly clock: DatabaseClock;
  /** The events of the namespace "global". */
  readonly events: EventsApi;
  /** The keys of the namespace "global". */
  readonly keys: KeysApi;
  readonly namespaces: NamespacesApi;
  /** The data in a namespace, which may be created later. */
  namespace(name: string): Namespace;
  /** The ordered map of a namespace; default: "global". */
  zmap(namespace?: string): ZMapApi;
  /** A bucket of documents of the namespace "global", which the first write creates. */
  bucket<T extends object = AnyDocument>(name: string): BucketApi<T>;
  /** A database of time series, which may be created later. */
  series(database: string): SeriesApi;
  /**
   * Runs a synchronous function as one atomic, serializable transaction, and resolves with its
   * result once that is durable. If the function throws, everything is undone and the promise
   * rejects with the error.
   */
  transact<T>(operation: (tx: TransactionScope) => T): Promise<T>;
  /** close(), at the end of the block of `await using db = await open(path)`. */
  [Symbol.asyncDispose](): Promise<void>;
  /** Waits for operations in progress, then releases all resources. A second call is a no-op. */
  close(options: CloseOptions | undefined): Promise<void>;
  /** With the default timeout. As a signature of its own, it can be passed as any listener. */
  close(): Promise<void>;
}

/** Options of db.close(). */
export interface CloseOptions {
  /**
   * How long running handlers may take before their events are returned. Over connect(), a server
   * that does not answer is given up one second later. Default 30,000.
   */
  readonly timeoutMs?: number;
}

/** The clock of a database. */
export interface DatabaseClock {
  /** Milliseconds since 1970. */
  now(): number;
  /** Calls the function after so many milliseconds. */
  after(ms: number, fire: () => void): { cancel(): void };
}

/** Options of advance(). */
export interface AdvanceOptions {
  /**
   * How long to wait, in real time, while none of the running handlers ends; then time continues
   * without them. Default: 1000.
   */
  readonly patienceMs?: number;
}

/** A clock that stands still until it is moved. */
export interface MovableClock extends DatabaseClock {
  /**
   * Moves the clock forward. At each instant at which something falls due it waits until the
   * handlers of `work()` are done, or wait for the clock themselves. Resolves at the new time.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  /** Sets the time of day forward or back, as NTP does. Timeouts are not affected. */
  step(ms: number): void;
}

/**
 * A database whose time is simulated: that of ":memory:", or of a path with `clock: "simulated"`.
 */
export interface MemoryDatabase extends Database {
  readonly clock: MovableClock;
}
