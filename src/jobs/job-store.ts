/** The subset of a database that jobs and workflows use, within one namespace. */
import type { BucketApi, BucketScope } from "../engine/documents/library/bucket-api.ts";
import type { EventsScope } from "../engine/events/events-scope-api.ts";
import type {
  RemoteTransaction,
  RemoteTransactionEvents,
} from "../engine/library/async-transaction-api.ts";
import type { DatabaseClock, Namespace } from "../engine/library/database-api.ts";
import { isThenable } from "../engine/library/transact.ts";
import type { DescribeCalls } from "./atomic/described-calls.ts";
import type { TransactionCallOrder } from "./transaction-call-order.ts";

export type Awaitable<T> = T | Promise<T>;

/** The namespace of the calls that name none. */
export interface HomeNamespace {
  readonly name: string;
  /** Returns a promise if `name` must first be read from a server. */
  load?(): Promise<void> | undefined;
}

export type SaveResults = (writer: JobTransaction, results: readonly unknown[]) => Promise<void>;

export interface JobStore {
  /** Workers load it before their first handler, because the names below depend on it. */
  readonly home: HomeNamespace;
  readonly clock: DatabaseClock;
  /** Lets other work of the process run. A store that adds no large batches needs none. */
  readonly nextSlice?: () => Promise<void>;
  /** The name of the namespace. */
  readonly namespace: string;
  /** Whether `tx` uses another namespace unless one is named. */
  readonly isOtherNamespace: boolean;
  /**
   * Returns the events and buckets. Call it for each use: it throws when the database may not be
   * used.
   */
  data(): Pick<Namespace, "events" | "bucket">;
  transact<T>(run: (writer: JobTransaction, tx: RemoteTransaction) => Promise<T>): Promise<T>;
  /**
   * Runs a synchronous transaction where possible, because it is cheaper, and an asynchronous one
   * otherwise.
   */
  write<T>(run: (writer: JobTransaction) => Awaitable<T>): Promise<T>;
  /**
   * Runs atomic() in this namespace. `save` is a last call, which gets the others' results. A store
   * that runs no workers needs none.
   */
  readonly atomic?: (describe: DescribeCalls, save: SaveResults) => Promise<unknown[]>;
  /** The callbacks to run when the database begins to close. */
  readonly onClosing: Set<() => void>;
}

/**
 * A synchronous or asynchronous transaction. Code that supports both chains calls with
 * chainAwaitable().
 */
export interface JobTransaction {
  readonly now: number;
  readonly isSync: boolean;
  /** It is set if the caller may make further calls before this one has finished. */
  readonly order?: TransactionCallOrder | undefined;
  readonly events: EventsScope | RemoteTransactionEvents;
  bucket<T extends object>(name: string): BucketScope<T> | Omit<BucketApi<T>, "watch">;
}

/** Calls `next` with the value: synchronously, or after it resolves if it is a promise. */
export function chainAwaitable<T, U>(
  value: Awaitable<T>,
  next: (value: T) => Awaitable<U>,
): Awaitable<U> {
  return isThenable(value) ? (value as Promise<T>).then(next) : next(value);
}

/** Works like chainAwaitable(), and keeps the order of the transaction's calls. */
export function sendInOrder<T, U>(
  { order }: Pick<JobTransaction, "order">,
  ...args: Parameters<typeof TransactionCallOrder.prototype.send<T, U>>
): Awaitable<U> {
  return order === undefined ? chainAwaitable(args[0], args[1]) : order.send(...args);
}

export function resolveAwaitables<T>(values: readonly Awaitable<T>[]): Awaitable<readonly T[]> {
  return values.some(isThenable) ? Promise.all(values) : (values as T[]);
}
