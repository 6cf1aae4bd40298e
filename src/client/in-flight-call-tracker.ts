/**
 * Counts the calls in progress on a connection, so that close() can wait for them. The count
 * includes publishes that are waiting to be merged into a batch.
 */
import { runAfterMicrotasks } from "../ports/machine-time.ts";

export class InFlightCallTracker {
  #count = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #deferred: (() => Promise<void>)[] = [];

  /**
   * Defers `call` until the microtasks of this tick have run or another call begins, so that calls
   * are still sent in order. `call` must not reject.
   */
  hold(call: () => Promise<void>): void {
    this.#count++;
    if (this.#deferred.push(call) === 1) runAfterMicrotasks(this.release);
  }

  /** Starts the calls that hold() deferred. */
  readonly release = (): void => {
    if (this.#deferred.length === 0) return;
    for (const call of this.#deferred.splice(0)) void call().finally(() => this.end());
  };

  begin(): void {
    this.#count++;
  }

  end(): void {
    if (--this.#count > 0) return;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Resolves when no calls are in progress. */
  async settled(): Promise<void> {
    if (this.#count > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }
}
