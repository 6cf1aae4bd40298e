/**
 * Decides whether a durable write is made on the event loop. Handing it to the thread pool and back
 * takes as long as a fast disk needs for the write, and a lone caller waits for both. But the loop
 * stands still meanwhile, so it is done only for small writes, and only while the disk is fast.
 */

/** A few events or keys. More means many callers, whose next requests can be read meanwhile. */
const DIRECT_BYTES_MAX = 2048;
const FAST_MS = 0.5;
/** So many fast writes are needed first, and so many more slow than fast ones end it. */
const TRUST_MAX = 8;
/** One write that takes this long ends it at once. */
const STALL_MS = 10;

export class DirectWrites {
  #trust = 0;
  #isOn = false;
  /** A small write behind a large one belongs to the same many callers. */
  #wasLarge = false;

  allows(byteLength: number): boolean {
    return this.#isOn && !this.#wasLarge && byteLength <= DIRECT_BYTES_MAX;
  }

  /** To be called after each write, wherever it was made. */
  took(durationMs: number, byteLength: number): void {
    this.#wasLarge = byteLength > DIRECT_BYTES_MAX;
    if (this.#wasLarge) return;
    const step = durationMs < FAST_MS ? 1 : durationMs < STALL_MS ? -1 : -TRUST_MAX;
    this.#trust = Math.max(0, Math.min(TRUST_MAX, this.#trust + step));
    if (this.#trust === TRUST_MAX) this.#isOn = true;
    else if (this.#trust === 0) this.#isOn = false;
  }
}
