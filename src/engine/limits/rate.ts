/**
 * An allowance per second. It holds at most one second's worth, and may be overdrawn: a request
 * passes while anything is left, whatever its size, and the next ones wait until the debt is made
 * up. So no batch is too large to ever pass, and the average still holds.
 *
 * Times are monotonic ms.
 */
const SECOND_MS = 1_000;

export class Rate {
  readonly perSecond: number;
  /** All that was taken. */
  total = 0;
  #left: number;
  #filledAt: number;
  /** What was taken in the second that began at `#secondAt`, and in the one before. */
  #taken = 0;
  #takenBefore = 0;
  #secondAt: number;

  constructor(perSecond: number, now: number) {
    this.perSecond = perSecond;
    this.#left = perSecond;
    this.#filledAt = now;
    this.#secondAt = now;
  }

  /** Until the next request may pass; 0: now. */
  waitMs(now: number): number {
    this.#advance(now);
    return this.#left >= 1 ? 0 : Math.ceil(((1 - this.#left) * SECOND_MS) / this.perSecond);
  }

  take(amount: number, now: number): void {
    this.#advance(now);
    this.#left -= amount;
    this.#taken += amount;
    this.total += amount;
  }

  /** About what was taken in the last second. */
  used(now: number): number {
    this.#advance(now);
    const overlap = 1 - (now - this.#secondAt) / SECOND_MS;
    return Math.round(this.#taken + this.#takenBefore * overlap);
  }

  #advance(now: number): void {
    const added = ((now - this.#filledAt) * this.perSecond) / SECOND_MS;
    this.#left = Math.min(this.perSecond, this.#left + added);
    this.#filledAt = now;
    const seconds = Math.floor((now - this.#secondAt) / SECOND_MS);
    if (seconds === 0) return;
    this.#takenBefore = seconds === 1 ? this.#taken : 0;
    this.#taken = 0;
    this.#secondAt += seconds * SECOND_MS;
  }
}
