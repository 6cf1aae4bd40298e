/** The async transactions of an embedded database. close() and a simulated clock wait for them. */
import type { Clock } from "../../ports/clock.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { within } from "../../ports/sleep.ts";
import type { AsyncTransact } from "./async-transaction.ts";
import { localTransact } from "./local-transaction.ts";
import type { LocalDatabase } from "./local-transaction.ts";

export class RunningTransactions {
  readonly #running = new Set<Promise<unknown>>();
  readonly #clock: Clock;
  readonly run: AsyncTransact;

  constructor(clock: Clock, db: LocalDatabase) {
    this.#clock = clock;
    this.run = localTransact(db, clock, (transact) => this.#track(transact));
  }

  #track<T>(transact: () => Promise<T>): Promise<T> {
    const done = this.#clock.handle(transact);
    const forget = (): boolean => this.#running.delete(done);
    this.#running.add(done);
    return done.finally(forget);
  }

  /** Undefined: none is running. The limit is real time, since a simulated clock stands still. */
  finished(timeoutMs: number): Promise<unknown> | undefined {
    if (this.#running.size === 0) return undefined;
    return within(new RealClock(), timeoutMs, Promise.allSettled(this.#running));
  }
}
