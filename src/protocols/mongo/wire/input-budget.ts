/**
 * Limits the total memory of the messages being received from all clients, which many large, slow
 * messages could otherwise exhaust. A connection is paused until memory is available for its
 * message.
 */

/** Messages up to this size need no reservation. */
export const BUDGET_EXEMPT_MESSAGE_BYTES_MAX = 1024 * 1024;
export const INPUT_MEMORY_BUDGET_BYTES = 256 * 1024 * 1024;

interface Waiting {
  readonly bytes: number;
  readonly begin: () => void;
}

export class InputMemoryBudget {
  readonly #bytesMax: number;
  #reservedBytes = 0;
  readonly #waiting = new Set<Waiting>();

  constructor(bytesMax = INPUT_MEMORY_BUDGET_BYTES) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Reserves memory and calls `begin` once it is available, possibly immediately. Returns a
   * function that releases or cancels the reservation.
   */
  reserve(bytes: number, begin: () => void): () => void {
    const waiting = { bytes, begin };
    this.#waiting.add(waiting);
    this.#admit();
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      if (!this.#waiting.delete(waiting)) this.#reservedBytes -= bytes;
      this.#admit();
    };
  }

  /**
   * Grants reservations in arrival order. If nothing is reserved, the next is granted whatever its
   * size.
   */
  #admit(): void {
    for (const waiting of this.#waiting) {
      if (this.#reservedBytes > 0 && this.#reservedBytes + waiting.bytes > this.#bytesMax) return;
      this.#waiting.delete(waiting);
      this.#reservedBytes += waiting.bytes;
      waiting.begin();
    }
  }
}
