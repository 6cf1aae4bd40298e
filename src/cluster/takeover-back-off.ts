/**
 * After a failed takeover a node leaves the lease to others for a while: it may be unable to lead,
 * and would otherwise take the lease again and again.
 *
 * A takeover also fails when the lease runs out or another node takes it meanwhile, as happens on a
 * busy machine. That says nothing about the node, unless it happens twice in a row.
 */
import type { Clock } from "../ports/clock.ts";

const BACK_OFF_MS = 10_000;

export class TakeoverBackOff {
  readonly #clock: Clock;
  /** Monotonic ms. */
  #until = 0;
  #hasLastFailed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the node must not lead; 0: it may. */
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
