/**
 * Tracks the outcome of every event of a benchmark run, in one byte per event.
 *
 *   bit 7      the server confirmed that the event is stored
 *   bits 0-6   how often the event was received, at most 127
 */

const storedBit = 0x80;
const receivedMask = 0x7f;

export class EventDeliveryCounter {
  #events = new Uint8Array(1 << 20);
  #next = 0;
  stored = 0;
  /** The number of distinct events received. `duplicates` counts repeated deliveries. */
  received = 0;
  duplicates = 0;
  /** The number of events received before their due time. */
  early = 0;
  /** The number of received events that this run did not publish. */
  foreign = 0;

  /** Allocates `count` consecutive event numbers and returns the first. */
  take(count: number): number {
    const first = this.#next;
    this.#next += count;
    while (this.#next > this.#events.length) {
      const larger = new Uint8Array(this.#events.length * 2);
      larger.set(this.#events);
      this.#events = larger;
    }
    return first;
  }

  /** The count of event numbers allocated so far. */
  get taken(): number {
    return this.#next;
  }

  /** Records that the server stored `count` events, starting at number `first`. */
  markStored(first: number, count: number): void {
    for (let number = first; number < first + count; number++) {
      this.#events[number] = (this.#events[number] ?? 0) | storedBit;
    }
    this.stored += count;
  }

  /** Records the receipt of an event. */
  markReceived(number: number, isEarly: boolean): void {
    if (number < 0 || number >= this.#next) {
      this.foreign++;
      return;
    }
    if (isEarly) this.early++;
    const state = this.#events[number] ?? 0;
    const times = state & receivedMask;
    if (times === 0) this.received++;
    else this.duplicates++;
    if (times < receivedMask) this.#events[number] = state + 1;
  }

  /** Returns the number of events that were stored but never received. */
  lost(): number {
    let lost = 0;
    for (let number = 0; number < this.#next; number++) {
      if (this.#events[number] === storedBit) lost++;
    }
    return lost;
  }
}
