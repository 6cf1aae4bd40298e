/**
 * The database interface: what open() and connect() return.
 */
import type { ContinuousBackupStatus } from "../common/backup-status.ts";
import type { CompactionResult, CompactOptions } from "../common/compaction.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { BucketApi, BucketScope } from "../documents/library/bucket-api.ts";
import type { AnyDocument } from "../documents/library/document-types.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysApi, KeysScope } from "../keys/keys-api.ts";
import type { NamespacesApi } from "../keys/namespaces-api.ts";
import type { SeriesApi, SeriesScope } from "../series/statements/series-api.ts";
import type { ZMapApi, ZMapScope } from "../keys/zmap-api.ts";
import type { JobApiMemberNames, RemoteTransaction } from "./async-transaction-api.ts";
import type {
  AtomicCall,
  AtomicOptions,
  AtomicResults,
  AtomicTransaction,
} from "./atomic/atomic-api.ts";
import type { JobsApi, JobsScope } from "./jobs-api.ts";
import type { TransactOptions } from "./run-transaction.ts";
import type { WorkflowsApi, WorkflowsScope } from "./workflows-api.ts";

/**
 * The operations of a transact() function. They see the transaction's own writes, and are applied
 * atomically.
 */
export interface TransactionScope {
  /** The time of the transaction, in Unix ms. */
  readonly now: number;
  /** The events of the namespace "global". */
  readonly events: EventsScope;
  /** The events of a namespace. Throws NOT_FOUND for an unknown namespace. */
  eventsIn(namespace: string): EventsScope;
  /** The typed jobs of the namespace "global". */
  readonly jobs: JobsScope;
  /** The workflows of the namespace "global". */
  readonly workflows: WorkflowsScope;
  /** The typed jobs of a namespace. */
  jobsIn(namespace: string): JobsScope;
  /** The workflows of a namespace. */
  workflowsIn(namespace: string): WorkflowsScope;
  /** The keys of a namespace; default: "global". Throws NOT_FOUND for an unknown namespace. */
  keys(namespace?: string): KeysScope;
  /**
   * The ordered map of a namespace; default: "global". Throws NOT_FOUND for an unknown namespace.
   */
  zmap(namespace?: string): ZMapScope;
  /**
   * A bucket of documents in a namespace; default: "global". Throws NOT_FOUND for an unknown
   * namespace.
   */
  bucket<T extends object = AnyDocument>(name: string, namespace?: string): BucketScope<T>;
  /** The time series database with this name. */
  series(database: string): SeriesScope;
  /** Returns the same transaction, with this namespace as its default. */
  namespace(name: string): this;
}

/** The data in a namespace. Calls throw NOT_FOUND while the namespace does not exist. */
export interface Namespace {
  readonly name: string;
  readonly events: EventsApi;
  readonly keys: KeysApi;
  readonly zmap: ZMapApi;
  readonly jobs: JobsApi;
  readonly workflows: WorkflowsApi;
  /** Returns a bucket of documents. The first write creates it. */
  bucket<T extends object = AnyDocument>(name: string): BucketApi<T>;
  /** Like Database.transact(), with this namespace as the default of `tx`. */
  readonly transact: Database["transact"];
  /** Like Database.atomic(), with this namespace as the default of `tx`. */
  readonly atomic: Database["atomic"];
}

/** An open database, as open() and connect() return it. */
export interface Database {
  /** The clock of the database. */
  readonly clock: DatabaseClock;
  /** The events of the namespace "global". */
  readonly events: EventsApi;
  /** The typed jobs of the namespace "global". */
  readonly jobs: JobsApi;
  /** The workflows of the namespace "global". */
  readonly workflows: WorkflowsApi;
  /** The keys of the namespace "global". */
  readonly keys: KeysApi;
  /** Creates, lists, moves and removes namespaces. */
  readonly namespaces: NamespacesApi;
  /** Returns a namespace, which need not exist yet. */
  namespace(name: string): Namespace;
  /** The ordered map of a namespace; default: "global". */
  zmap(namespace?: string): ZMapApi;
  /** Returns a bucket of documents in the namespace "global". The first write creates it. */
  bucket<T extends object = AnyDocument>(name: string): BucketApi<T>;
  /** Returns a time series database, which need not exist yet. */
  series(database: string): SeriesApi;
  /**
   * Runs a function as one atomic, serializable transaction, and resolves with its result once that
   * is durable. If the function throws, the transaction is rolled back and the promise rejects with
   * the error.
   *
   * An async function gets a RemoteTransaction, must await each call, and runs again after a
   * conflict. A synchronous function gets a TransactionScope and never conflicts, but works only
   * after open(). TypeScript cannot distinguish the two: annotate `tx` to get exact result types.
   */
  transact<T>(
    operation: (tx: TransactionScope & RemoteTransaction) => T | PromiseLike<T>,
    options?: TransactOptions,
  ): Promise<T>;
  /**
   * Runs a list of calls in order as one transaction, and resolves with their results once that is
   * durable. The function only describes the calls, so a server gets them in one request. If a call
   * or its expect() fails, nothing is stored, and `details.call` of the error is its position.
   */
  atomic<const Calls extends readonly AtomicCall[]>(
    describe: (tx: AtomicTransaction) => Calls,
    options?: AtomicOptions,
  ): Promise<AtomicResults<Calls>>;
  /**
   * Shrinks the database's files after much data was deleted, while other calls continue. Rejects
   * with DISK_FULL if a second copy of a shard's remaining data does not fit. That shard is unchanged.
   */
  compact(options?: CompactOptions): Promise<CompactionResult>;
  /** Returns the state of the backups to `backupUrl`, if open() was given one. */
  backupStatus?(): Promise<ContinuousBackupStatus | undefined>;
  /** Calls close() at the end of a block with `await using db = await open(path)`. */
  [Symbol.asyncDispose](): Promise<void>;
  /** Waits for operations in progress, then releases all resources. A second call is a no-op. */
  close(options: CloseOptions | undefined): Promise<void>;
  /** Closes the database with the default timeout. This overload can be passed as a listener. */
  close(): Promise<void>;
}

export type SyncTransactionWithoutJobs = Omit<TransactionScope, JobApiMemberNames | "namespace">;
export type NamespaceWithoutJobs = Omit<Namespace, JobApiMemberNames | "transact" | "atomic">;

/**
 * The part of Database that the engine implements. It has no jobs and only synchronous
 * transactions.
 */
export interface DatabaseWithoutJobs extends Omit<
  Database,
  JobApiMemberNames | "namespace" | "transact" | "atomic"
> {
  namespace(name: string): NamespaceWithoutJobs;
  transact<T>(operation: (tx: SyncTransactionWithoutJobs) => T): Promise<T>;
}

/** Options of db.close(). */
export interface CloseOptions {
  /**
   * How long running handlers may take before their events are released for redelivery. With
   * connect(), the client disconnects one second later if the server does not respond. Default
   * 30,000.
   */
  readonly timeoutMs?: number;
}

/** The clock of a database. */
export interface DatabaseClock {
  /** Returns the current time in Unix ms. */
  now(): number;
  /** Calls `fire` after `ms` milliseconds, unless the returned timer is cancelled. */
  after(ms: number, fire: () => void): { cancel(): void };
}

/** Options of advance(). */
export interface AdvanceOptions {
  /**
   * How long to wait, in real time, for any running handler to finish. After that, the clock
   * advances without waiting for the handlers. Default: 1000.
   */
  readonly patienceMs?: number;
}

/** A simulated clock, which moves only when advance() or step() is called. */
export interface MovableClock extends DatabaseClock {
  /**
   * Moves the clock forward by `ms`. Whenever something falls due, it waits until the handlers of
   * `work()` have finished or are waiting for the clock themselves. Resolves at the new time.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>;
  /** Steps the wall-clock time forward or back, as NTP does. Timers are not affected. */
  step(ms: number): void;
}

/** A database with a simulated clock: ":memory:", or a path opened with `clock: "simulated"`. */
export interface MemoryDatabase extends Database {
  readonly clock: MovableClock;
}
