/**
 * Writes that take several operations, such as a large body of points: between two of them others
 * have their turn. One that was begun is done whole when the database is closed, but for those that
 * may take any time: they ask checkTime(), and end a few seconds later.
 */
import { CronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";

/** Together with the last answers to clients less than supervisors wait for a process to stop. */
export const CLOSING_MS = 3_000;

export class LongWrites {
  readonly #clock: Pick<Clock, "monotonic">;
  #running = 0;
  #closedAt: number | undefined;
  #onIdle: (() => void) | undefined;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /** Throws CLOSED when the database has waited for long enough. */
  checkTime(): void {
    if (this.#closedAt === undefined) return;
    if (this.#clock.monotonic() < this.#closedAt + CLOSING_MS) return;
    throw new CronosError("CLOSED", "Database was closed before the operation finished");
  }

  /** Runs `write`; rejects with CLOSED after close(). */
  async run<T>(write: () => Promise<T>): Promise<T> {
    if (this.#closedAt !== undefined) throw new CronosError("CLOSED", "Database is closed");
    this.#running++;
    try {
      return await write();
    } finally {
      if (--this.#running === 0) this.#onIdle?.();
    }
  }

  /** Resolves when those that run have ended, well or not. */
  async close(): Promise<void> {
    this.#closedAt ??= this.#clock.monotonic();
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }
}
