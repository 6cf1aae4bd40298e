/** Implements db.transact(), which dispatches to a synchronous or an interactive transaction. */
import { CronosError } from "../../base/errors.ts";
import type { RemoteTransaction } from "./async-transaction-api.ts";
import type { Database, TransactionScope } from "./database-api.ts";
import type { ScopedTransactOptions, TransactOptions } from "./run-transaction.ts";
import { checkTransactArguments } from "./transact-arguments.ts";
import { isThenable } from "./transact.ts";

export interface SyncAndAsyncTransact<Scope = TransactionScope, Tx = RemoteTransaction> {
  /** Runs a synchronous transaction. A remote database does not provide it. */
  readonly sync?: (<T>(operation: (tx: Scope) => T) => Promise<T>) | undefined;
  readonly async: <T>(
    operation: (tx: Tx) => Promise<T>,
    options?: ScopedTransactOptions,
  ) => Promise<T>;
}

type AnyOperation = (tx: TransactionScope | RemoteTransaction) => unknown;

export function createTransactDispatcher(forms: SyncAndAsyncTransact): Database["transact"] {
  // This is deliberately not async: a nested call must throw rather than return an unawaited
  // promise.
  const transact = (operation: AnyOperation, options?: TransactOptions): Promise<unknown> => {
    try {
      checkTransactArguments(operation, options);
    } catch (error) {
      return Promise.reject(error);
    }
    const interactively = () => forms.async((tx) => promiseOf(operation(tx)), options);
    const isAsync = Reflect.get(operation, Symbol.toStringTag) === "AsyncFunction";
    if (isAsync || forms.sync === undefined) return interactively();
    // A function such as `(tx) => pay(tx)` is only known to be asynchronous after it has run.
    let hasReturnedPromise = false;
    const done = forms.sync((tx) => {
      const result = operation(tx);
      hasReturnedPromise = isThenable(result);
      return result;
    });
    return done.catch((error: unknown) => {
      if (!hasReturnedPromise) throw error;
      return interactively();
    });
  };
  // The cast is safe because the function receives whichever of the two `tx` types matches it.
  return transact as Database["transact"];
}

async function promiseOf(result: unknown): Promise<unknown> {
  if (isThenable(result)) return result;
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Over the network, a transaction function must be async and await each operation",
  );
}
