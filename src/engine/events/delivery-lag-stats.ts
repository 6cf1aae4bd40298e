/** Tracks the delay between due time and first delivery, since the database was opened. */
export class DeliveryLagStats {
  #count = 0;
  #totalMs = 0;
  #maxMs = 0;

  /** Records that `count` events were delivered `lagMs` after their due time. */
  add(lagMs: number, count: number): void {
    this.#count += count;
    this.#totalMs += lagMs * count;
    if (lagMs > this.#maxMs) this.#maxMs = lagMs;
  }

  get averageMs(): number {
    return this.#count === 0 ? 0 : this.#totalMs / this.#count;
  }

  get maxMs(): number {
    return this.#maxMs;
  }
}
