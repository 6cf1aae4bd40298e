/** Measures the most work between two readings of the clock, which is where a request can pause. */
import { cpuWorkMeter } from "../../src/base/work-meter.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { TickingClock } from "./ticking-clock.ts";

export class MeteredClock extends TickingClock {
  longestStep = 0;
  #last = 0;

  reset(): void {
    this.longestStep = 0;
    this.#last = cpuWorkMeter.done;
  }

  override monotonic(): number {
    this.longestStep = Math.max(this.longestStep, cpuWorkMeter.done - this.#last);
    this.#last = cpuWorkMeter.done;
    return super.monotonic();
  }
}

/** Returns the result of `run` and its longest step, for a server that uses the real clock. */
export async function withLongestStep<T>(run: () => Promise<T>): Promise<[T, number]> {
  const meter = new MeteredClock();
  const { monotonic } = RealClock.prototype;
  RealClock.prototype.monotonic = function (this: RealClock) {
    meter.monotonic();
    return monotonic.call(this);
  };
  try {
    meter.reset();
    const result = await run();
    meter.monotonic();
    return [result, meter.longestStep];
  } finally {
    RealClock.prototype.monotonic = monotonic;
  }
}
