/** Adds up the time of some steps, and subtracts the time that the thread has had for other work. */
export class RecentThreadTime {
  #ms = 0;
  #at = 0;

  /** Counts a step that has just ended, and returns the sum before it, which is at most `maxMs`. */
  add(stepMs: number, now: number, maxMs: number): number {
    const before = Math.max(0, this.#ms - Math.max(0, now - stepMs - this.#at));
    this.#ms = Math.min(before + stepMs, maxMs);
    this.#at = now;
    return before;
  }
}
