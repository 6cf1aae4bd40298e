/**
 * Tracks writes that consist of several operations with other work in between, such as a request
 * that writes many time series points. Closing the database waits until they are complete. Writes
 * of unbounded duration call checkTime(), which stops them after a grace period.
 */
import { CronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";

/**
 * The grace period at shutdown. Together with sending the last replies, it must be shorter than the
 * time that process supervisors wait for an exit.
 */
export const LONG_WRITE_SHUTDOWN_GRACE_MS = 3_000;

export class LongWriteTracker {
  readonly #clock: Pick<Clock, "monotonic">;
  #running = 0;
  #appending = 0;
  #closedAt: number | undefined;
  #onIdle: (() => void) | undefined;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /** Whether a running write may still change rows that a transaction has read. */
  get mayCauseConflicts(): boolean {
    return this.#running > this.#appending;
  }

  get isClosed(): boolean {
    return this.#closedAt !== undefined;
  }

  /** Throws CLOSED if the database is closing and the grace period is over. */
  checkTime(): void {
    if (this.#closedAt === undefined) return;
    if (this.#clock.monotonic() < this.#closedAt + LONG_WRITE_SHUTDOWN_GRACE_MS) return;
    throw new CronosError("CLOSED", "Database was closed before the operation finished");
  }

  /**
   * Runs `write`; rejects with CLOSED after close().
   *
   * An *append* writes points or events, which transactions do not read. It must wait for backpressure
   * before each operation, and must hold no lock or call gate, so that a transaction can delay it
   * (protected-pauses.ts).
   */
  async run<T>(write: () => Promise<T>, kind?: "append"): Promise<T> {
    if (this.#closedAt !== undefined) throw new CronosError("CLOSED", "Database is closed");
    this.#running++;
    if (kind === "append") this.#appending++;
    try {
      return await write();
    } finally {
      if (kind === "append") this.#appending--;
      if (--this.#running === 0) this.#onIdle?.();
    }
  }

  /** Rejects new writes, and resolves when the running writes have succeeded or failed. */
  async close(): Promise<void> {
    this.#closedAt ??= this.#clock.monotonic();
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }
}
