/**
 * A token bucket that holds one second's allowance and may go negative. A request of any size
 * passes while a token is left, and later requests wait until the debt is repaid. So no batch is
 * too large to pass, and the average rate still holds.
 *
 * Times are monotonic ms.
 */
const SECOND_MS = 1_000;

export class TokenBucketRateLimiter {
  readonly perSecond: number;
  /** The total amount taken since the bucket was created. */
  total = 0;
  #left: number;
  #filledAt: number;
  /** The amounts taken in the second that began at `#secondAt` and in the previous second. */
  #taken = 0;
  #takenBefore = 0;
  #secondAt: number;

  constructor(perSecond: number, now: number) {
    this.perSecond = perSecond;
    this.#left = perSecond;
    this.#filledAt = now;
    this.#secondAt = now;
  }

  /** Returns the time until the next request may pass, or 0 if it may pass now. */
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

  /** Estimates the amount taken during the last second. */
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
