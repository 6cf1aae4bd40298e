/**
 * Counts the calls of a connection that wait for their answer, so that close() can wait too. Calls
 * that are held back to be merged count as well.
 */
import { afterPromises } from "../ports/machine-time.ts";

export class PendingCalls {
  #count = 0;
  readonly #waiting: (() => void)[] = [];
  readonly #held: (() => Promise<void>)[] = [];

  /**
   * Runs `call` when the promises of this turn are done, or before another call begins, so that
   * calls are sent in their order. It must not reject.
   */
  hold(call: () => Promise<void>): void {
    this.#count++;
    if (this.#held.push(call) === 1) afterPromises(this.release);
  }

  /** Begins the calls that are held back. */
  readonly release = (): void => {
    if (this.#held.length === 0) return;
    for (const call of this.#held.splice(0)) void call().finally(() => this.end());
  };

  begin(): void {
    this.#count++;
  }

  end(): void {
    if (--this.#count > 0) return;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Resolves when none is left. */
  async settled(): Promise<void> {
    if (this.#count > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }
}
