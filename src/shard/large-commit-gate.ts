/**
 * Limits the bytes of the large transactions that are applied and not yet durable.
 *
 * A commit copies its writes into the log record and the memtable. Backpressure alone does not bound
 * these copies, because it releases all of its waiters at once.
 */

/** Smaller commits pass, and are not counted. */
export const LARGE_COMMIT_BYTES = 256 * 1024;
const PENDING_BYTES_MAX = 8 * 1024 * 1024;

export interface GatedCommit<T> {
  readonly bytes: number;
  /** Returns the backpressure that applies to the commit. */
  readonly room: () => Promise<void> | undefined;
  /** Applies the commit before it returns, unless its rows are locked. */
  readonly execute: () => Promise<T>;
}

export class LargeCommitGate {
  readonly #tipDurable: () => Promise<void>;
  #pendingBytes = 0;

  constructor(tipDurable: () => Promise<void>) {
    this.#tipDurable = tipDurable;
  }

  /** A commit waits only for the log, never for another commit, which may need its locks. */
  async run<T>({ bytes, room, execute }: GatedCommit<T>): Promise<T> {
    for (;;) {
      const backpressure = room();
      if (backpressure !== undefined) await backpressure;
      if (this.#pendingBytes < PENDING_BYTES_MAX) break;
      await this.#settled();
    }
    const result = execute();
    this.#pendingBytes += bytes;
    void this.#settled().then(() => (this.#pendingBytes -= bytes));
    return result;
  }

  #settled(): Promise<void> {
    return this.#tipDurable().catch(() => {});
  }
}
