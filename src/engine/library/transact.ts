/**
 * Implements db.transact() for a synchronous function, which runs as one shard operation.
 *
 * If the function returns a promise, the operation is rolled back, and transact-dispatcher.ts
 * reruns the function interactively. The first promise is never awaited, so it must be kept from
 * causing an unhandled rejection.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { timeStep } from "../../ports/step-timer.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { SyncTransactionWithoutJobs } from "./database-api.ts";
import { RevocableTransaction } from "../keys/revocable-transaction.ts";

const stepName = "A synchronous transaction";

/** Makes transact() await `wait` after the commit. A further call replaces it. */
export type ResultDelay = (wait: () => Promise<void>) => void;

export interface SyncTransactionRunnerOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  /** Builds the `tx` object that the function receives. */
  readonly scopeOf: (tx: Transaction, delayResult: ResultDelay) => SyncTransactionWithoutJobs;
}

export class SyncTransactionRunner {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #scopeOf: SyncTransactionRunnerOptions["scopeOf"];
  #isRunning = false;

  constructor({ shard, clock, scopeOf }: SyncTransactionRunnerOptions) {
    this.#shard = shard;
    this.#clock = clock;
    this.#scopeOf = scopeOf;
  }

  /** Whether a transaction function is running. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Throws, and fails the transaction, if called from inside a transaction function. */
  checkOutside(): void {
    if (this.#isRunning) throw this.#shard.failNestedCall();
  }

  /** See Database.transact(). The call holds `gate` while it waits for a reservation. */
  run<T>(operation: (tx: SyncTransactionWithoutJobs) => T, gate?: CallGate): Promise<T> {
    // The function can use any namespace, and may rely on running only once.
    const reserved = gate && this.#shard.reservations.whenNamespaceFree("all");
    const run = () => timeStep(stepName, () => this.#run(operation));
    return gate === undefined || reserved === undefined ? run() : gate.after(reserved, run);
  }

  async #run<T>(operation: (tx: SyncTransactionWithoutJobs) => T): Promise<T> {
    let rejection: Promise<Rejection | undefined> | undefined;
    let wait: (() => Promise<void>) | undefined;
    const delayResult: ResultDelay = (given) => void (wait = given);
    try {
      const value = await this.#shard.executeWhenRoom((tx) => {
        // After a wait for room, this is a step of its own.
        const result = timeStep(stepName, () => this.#call(operation, tx, delayResult));
        if (!isThenable(result)) return result;
        rejection = this.#earlyRejection(result);
        throw new CronosError(
          "INVALID_ARGUMENT",
          "Transaction function must be synchronous: it returned a promise. " +
            "Use await before or after the transaction",
        );
      });
      if (wait !== undefined) await wait();
      return value;
    } catch (error) {
      const own = await rejection;
      throw own === undefined ? error : own.reason;
    }
  }

  /**
   * Captures the promise's rejection if it happens within the current microtasks. Later rejections
   * are discarded, as are errors from using the ended transaction.
   */
  #earlyRejection(promise: PromiseLike<unknown>): Promise<Rejection | undefined> {
    const rejection = Promise.resolve(promise).then(
      () => undefined,
      (reason: unknown) => (isCronosError(reason, "CLOSED") ? undefined : { reason }),
    );
    const later = new Promise<undefined>((resolve) => {
      this.#clock.afterPromises(() => resolve(undefined));
    });
    return Promise.race([rejection, later]);
  }

  #call<T>(
    operation: (tx: SyncTransactionWithoutJobs) => T,
    tx: Transaction,
    delayResult: ResultDelay,
  ): T {
    const revocable = new RevocableTransaction(tx);
    this.#isRunning = true;
    try {
      return operation(this.#scopeOf(revocable, delayResult));
    } finally {
      this.#isRunning = false;
      revocable.end();
    }
  }
}

interface Rejection {
  readonly reason: unknown;
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === "function";
}
