/**
 * Decides whether a durable write runs directly on the event loop. On a fast disk, the round trip
 * to the thread pool takes as long as the write itself, which doubles a single caller's latency. A
 * direct write blocks the event loop, so it is used only for small writes and only while the disk
 * is fast.
 */

/**
 * The largest direct write, enough for a few events or keys. A larger write suggests many callers,
 * whose next requests the event loop should read in the meantime.
 */
const DIRECT_BYTES_MAX = 2048;
const FAST_MS = 0.5;
/**
 * The score at which direct writes start. A fast write adds 1 and a slow write subtracts 1; direct
 * writes stop at 0.
 */
const TRUST_MAX = 8;
/** A single write that takes this long disables direct writes immediately. */
const STALL_MS = 10;

export class BlockingWritePolicy {
  #trust = 0;
  #isOn = false;
  /** Whether the previous write was large, which suggests that many callers are still active. */
  #wasLarge = false;

  allows(byteLength: number): boolean {
    return this.#isOn && !this.#wasLarge && byteLength <= DIRECT_BYTES_MAX;
  }

  /** Records the duration of a write. Must be called after every write, direct or not. */
  recordWrite(durationMs: number, byteLength: number): void {
    this.#wasLarge = byteLength > DIRECT_BYTES_MAX;
    if (this.#wasLarge) return;
    const step = durationMs < FAST_MS ? 1 : durationMs < STALL_MS ? -1 : -TRUST_MAX;
    this.#trust = Math.max(0, Math.min(TRUST_MAX, this.#trust + step));
    if (this.#trust === TRUST_MAX) this.#isOn = true;
    else if (this.#trust === 0) this.#isOn = false;
  }
}
