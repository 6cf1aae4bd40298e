/**
 * Tracks the period in which a consumer is suspected of hanging. After a delivery times out, its
 * handler may hang, or may have dropped the event and started the next one. During the period the
 * handler is assumed to hang, so buffered events do not time out. Each consecutive period is twice
 * as long.
 */
import type { AlarmTarget } from "../timing/alarm.ts";

const DOUBLINGS_MAX = 6;

export class SuspectedHangTracker implements AlarmTarget {
  #times = 0;
  #onOver: (() => void) | undefined;

  get isActive(): boolean {
    return this.#onOver !== undefined;
  }

  /** Starts a period in which the handler is assumed to hang, and returns its length in ms. */
  begin(firstMs: number, onOver: () => void): number {
    this.#onOver = onOver;
    return firstMs * 2 ** Math.min(this.#times++, DOUBLINGS_MAX);
  }

  /** Ends the suspicion and resets the doubling, because the consumer has responded. */
  end(): void {
    this.#times = 0;
    this.#onOver = undefined;
  }

  /** Called when the period expires. The handler is then assumed to have started its next event. */
  wake(): void {
    const onOver = this.#onOver;
    this.#onOver = undefined;
    onOver?.();
  }
}
