/**
 * db.transact() with a synchronous function, which runs as one operation.
 *
 * If the function returns a promise, the operation is undone; either-transact.ts then runs it
 * interactively. Nobody awaits that promise, so it must not become an unhandled rejection.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { CoreScope } from "./database-api.ts";
import { LentTransaction } from "../keys/lent-transaction.ts";

export interface TransactorOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  /** The argument of the function. */
  readonly scopeOf: (tx: Transaction) => CoreScope;
}

export class Transactor {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #scopeOf: (tx: Transaction) => CoreScope;
  #isRunning = false;

  constructor({ shard, clock, scopeOf }: TransactorOptions) {
    this.#shard = shard;
    this.#clock = clock;
    this.#scopeOf = scopeOf;
  }

  /** Throws if a transaction function is running, which then fails: it called the database. */
  checkOutside(): void {
    if (this.#isRunning) throw this.#shard.refuseInside();
  }

  /** See Database.transact(). */
  async run<T>(operation: (tx: CoreScope) => T): Promise<T> {
    let rejection: Promise<Rejection | undefined> | undefined;
    try {
      return await this.#shard.execute((tx) => {
        const result = this.#call(operation, tx);
        if (!isThenable(result)) return result;
        rejection = this.#soonRejection(result);
        throw new CronosError(
          "INVALID_ARGUMENT",
          "Transaction function must be synchronous: it returned a promise. " +
            "Use await before or after the transaction",
        );
      });
    } catch (error) {
      const own = await rejection;
      throw own === undefined ? error : own.reason;
    }
  }

  /**
   * What an async function throws without waiting for more than promises. Later it is lost, and so
   * is what comes of using a transaction that is over.
   */
  #soonRejection(promise: PromiseLike<unknown>): Promise<Rejection | undefined> {
    const rejection = Promise.resolve(promise).then(
      () => undefined,
      (reason: unknown) => (isCronosError(reason, "CLOSED") ? undefined : { reason }),
    );
    const later = new Promise<undefined>((resolve) => {
      this.#clock.afterPromises(() => resolve(undefined));
    });
    return Promise.race([rejection, later]);
  }

  #call<T>(operation: (tx: CoreScope) => T, tx: Transaction): T {
    const lent = new LentTransaction(tx);
    this.#isRunning = true;
    try {
      return operation(this.#scopeOf(lent));
    } finally {
      this.#isRunning = false;
      lent.end();
    }
  }
}

interface Rejection {
  readonly reason: unknown;
}

/** Whether the value is a promise. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === "function";
}
