/**
 * Keeps a node from claiming the lease for a while after a failed takeover. A node that is unable
 * to lead would otherwise take the lease again and again.
 *
 * A takeover also fails if the lease expires or another node takes it, which happens on a busy
 * machine. Such a failure causes a back-off only if the previous takeover failed too.
 */
import type { Clock } from "../ports/clock.ts";

const BACK_OFF_MS = 10_000;

export class TakeoverBackOff {
  readonly #clock: Clock;
  /** The monotonic time at which the back-off ends. */
  #until = 0;
  #hasLastFailed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The remaining back-off time, or 0 if the node may claim the lease. */
  get leftMs(): number {
    return Math.max(0, this.#until - this.#clock.monotonic());
  }

  failed({ hadLease }: { readonly hadLease: boolean }): void {
    if (hadLease || this.#hasLastFailed) this.#until = this.#clock.monotonic() + BACK_OFF_MS;
    this.#hasLastFailed = true;
  }

  succeeded(): void {
    this.#hasLastFailed = false;
  }
}
