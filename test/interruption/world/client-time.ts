/**
 * connect() and transact() create their own clocks and random numbers for retries. This file puts
 * them under a world's control. It affects the whole process, so the tests run in their own.
 */
import type { Clock } from "../../../src/ports/clock.ts";
import { RealClock } from "../../../src/ports/real-clock.ts";
import { RealRandom } from "../../../src/ports/real-random.ts";
import type { World } from "./world.ts";

export function simulateClientTime({ stepper, random }: World): void {
  Object.assign(RealClock.prototype, {
    monotonic: () => stepper.nowMs,
    after: (delayMs, fire) => stepper.timers.add(stepper.nowMs + delayMs, fire),
    keepAlive: () => ({ cancel: () => {} }),
  } satisfies Partial<Clock>);
  RealRandom.prototype.next = () => random.next();
  RealRandom.prototype.bytes = (count) => random.bytes(count);
}
