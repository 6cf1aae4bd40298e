/** The public type of a connection. Its declarations must not depend on gRPC's. */
import type { Database } from "../engine/library/database-api.ts";
import type { RemoteTransaction } from "../engine/library/async-transaction-api.ts";
import type { TransactOptions } from "../engine/library/run-transaction.ts";

/** Transactions over the network. */
export interface RemoteTransactions {
  /**
   * Runs an asynchronous function as one serializable transaction, and resolves with its result
   * once the transaction is durable. The function must await every call on `tx`. It runs again if
   * another client has changed data that it read, or if the connection is lost. Its writes are
   * still applied exactly once, or not at all. An error that it throws rolls the transaction back,
   * and is rethrown unchanged.
   */
  transact<T>(
    operation: (tx: RemoteTransaction) => Promise<T>,
    options?: TransactOptions,
  ): Promise<T>;
}

/**
 * A connection to a server or cluster, as connect() returns it. close() ends the subscriptions,
 * waits for calls and acknowledgements in progress, and disconnects. transact() rejects a function
 * that is not asynchronous. `clock` is the client's system clock. The default namespace is the
 * user's home, which is "global" by default.
 */
export type RemoteDatabase = RemoteTransactions & Database;
