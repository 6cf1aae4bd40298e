/**
 * Remembers whether the finished statements of a batch became durable. A session reports a lost
 * record only once. If a later statement takes that report for its own failure, the batch would
 * still count the lost statements.
 */
import type { SessionCallContext } from "../sessions/call-context.ts";

export class EarlierStatements {
  /** Rejects if the writes of a finished statement were lost. */
  durable: Promise<unknown> | undefined;
  #newest: Promise<void> | undefined;

  /** Must be called between two statements. */
  add(context: SessionCallContext): void {
    const settled = context.awaited?.settled;
    if (settled === undefined || settled === this.#newest) return;
    this.#newest = settled;
    this.durable = Promise.all([this.durable, settled]);
    // The batch awaits the promise only at its end.
    this.durable.catch(() => {});
  }
}
