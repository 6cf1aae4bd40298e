/**
 * One stage's or sort's reservation in the memory budget that all queries share. The budget is
 * updated in large increments. The owner must call end(), even if its consumer stops reading early.
 */
import type { SharedMemoryBudget } from "./query-context.ts";

/** The smallest change that is reported to the shared budget. */
const STEP_BYTES = 1024 * 1024;

export class MemoryReservation {
  readonly #memory: SharedMemoryBudget | undefined;
  #reportedBytes = 0;

  /** If `memory` is undefined, nothing is tracked. */
  constructor(memory: SharedMemoryBudget | undefined) {
    this.#memory = memory;
  }

  /** Sets the current memory use. Throws if the shared budget is exceeded. */
  set(bytes: number): void {
    const more = bytes - this.#reportedBytes;
    if (this.#memory === undefined || Math.abs(more) < STEP_BYTES) return;
    if (more > 0) this.#memory.hold(more);
    else this.#memory.release(-more);
    this.#reportedBytes = bytes;
  }

  end(): void {
    this.#memory?.release(this.#reportedBytes);
    this.#reportedBytes = 0;
  }
}
