/**
 * Spreads the timeouts of many deliveries over time, as when a worker with thousands of jobs hangs.
 * Each timeout sends a message, so handling all at once would delay due events.
 */
const WAVE_MS = 10;
const TIMEOUTS_PER_WAVE = 256;

export class TimeoutWave {
  #since = Number.NEGATIVE_INFINITY;
  #count = 0;
  #members = new WeakSet<object>();

  /** Returns 0 if a timeout may be handled now, and otherwise by how much to postpone it. */
  delayOfNext(now: number): number {
    if (now - this.#since >= WAVE_MS) {
      this.#since = now;
      this.#count = 0;
      this.#members = new WeakSet();
    }
    return WAVE_MS * Math.floor(this.#count++ / TIMEOUTS_PER_WAVE);
  }

  /** Returns true once in each wave for each member. */
  isFirstOf(member: object): boolean {
    if (this.#members.has(member)) return false;
    this.#members.add(member);
    return true;
  }
}
