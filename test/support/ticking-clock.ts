/**
 * A simulated clock whose monotonic time advances on every read, so that time-sliced work is split
 * into many slices.
 */
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";

export class TickingClock extends SimulatedClock {
  readonly #tickMs: number;
  #ticks = 0;

  constructor(start?: number, tickMs = 1) {
    super(start);
    this.#tickMs = tickMs;
  }

  override monotonic(): number {
    return super.monotonic() + this.#tickMs * this.#ticks++;
  }
}
