/** db.transact(): decides whether a function runs as one operation or interactively. */
import { CronosError } from "../../base/errors.ts";
import type { RemoteTransaction } from "./async-transaction-api.ts";
import type { Database, TransactionScope } from "./database-api.ts";
import type { TransactOptions } from "./run-transaction.ts";
import { checkTransact } from "./transact-arguments.ts";
import { isThenable } from "./transact.ts";

export interface TransactForms<Scope = TransactionScope, Tx = RemoteTransaction> {
  /** Absent over the network. */
  readonly sync?: (<T>(operation: (tx: Scope) => T) => Promise<T>) | undefined;
  readonly async: <T>(operation: (tx: Tx) => Promise<T>, options?: TransactOptions) => Promise<T>;
}

type AnyOperation = (tx: TransactionScope | RemoteTransaction) => unknown;

export function eitherTransact(forms: TransactForms): Database["transact"] {
  // Not async: inside another transaction it throws, and leaves no promise that nobody awaits.
  const transact = (operation: AnyOperation, options?: TransactOptions): Promise<unknown> => {
    try {
      checkTransact(operation, options);
    } catch (error) {
      return Promise.reject(error);
    }
    const interactively = () => forms.async((tx) => promiseOf(operation(tx)), options);
    const isAsync = Reflect.get(operation, Symbol.toStringTag) === "AsyncFunction";
    if (isAsync || forms.sync === undefined) return interactively();
    // That a function such as `(tx) => pay(tx)` is asynchronous shows only when it has run.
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
  // The function gets the one of the two interfaces that suits it.
  return transact as Database["transact"];
}

async function promiseOf(result: unknown): Promise<unknown> {
  if (isThenable(result)) return result;
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Over the network, a transaction function must be async and await each operation",
  );
}
