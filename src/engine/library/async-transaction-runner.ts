/**
 * Tracks an embedded database's async transactions, so that close() and a simulated clock can wait
 * for them.
 */
import type { Clock } from "../../ports/clock.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { AsyncTransactionForms } from "./async-transaction.ts";
import { createLocalTransactionForms } from "./local-transaction.ts";
import type { LibrarySessionFactory } from "./local-transaction.ts";

export class AsyncTransactionRunner {
  readonly #running = new Set<Promise<unknown>>();
  readonly #clock: Clock;
  readonly forms: AsyncTransactionForms;

  constructor(clock: Clock, db: LibrarySessionFactory) {
    this.#clock = clock;
    this.forms = createLocalTransactionForms(db, clock, (transact) => this.#track(transact));
  }

  #track<T>(transact: () => Promise<T>): Promise<T> {
    const done = this.#clock.handle(transact);
    const forget = (): boolean => this.#running.delete(done);
    this.#running.add(done);
    return done.finally(forget);
  }

  /**
   * Waits for the running transactions, or returns undefined if there are none. The timeout is in
   * real time, because a simulated clock does not advance by itself.
   */
  finished(timeoutMs: number): Promise<unknown> | undefined {
    if (this.#running.size === 0) return undefined;
    return awaitWithTimeout(new RealClock(), timeoutMs, Promise.allSettled(this.#running));
  }
}
