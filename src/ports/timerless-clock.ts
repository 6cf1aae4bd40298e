/**
 * A clock that returns the time but never fires timers. A follower's read-only database uses it so
 * that no background work runs.
 */
import type { WallTimeMs } from "../base/ids.ts";
import type { Clock, Timer } from "./clock.ts";
import { shareScheduler } from "./scheduler.ts";

const never: Timer = { cancel: () => {} };

export class TimerlessClock implements Clock {
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
    shareScheduler(this, clock);
  }

  now(): WallTimeMs {
    return this.#clock.now();
  }

  monotonic(): number {
    return this.#clock.monotonic();
  }

  processorMs(): number {
    return this.#clock.processorMs?.() ?? this.#clock.monotonic();
  }

  threadMs(): number | undefined {
    return this.#clock.threadMs?.();
  }

  at(): Timer {
    return never;
  }

  onSetBack(): Timer {
    return never;
  }

  after(): Timer {
    return never;
  }

  keepAlive(): Timer {
    return never;
  }

  soon(run: () => void): void {
    this.#clock.soon(run);
  }

  afterPromises(run: () => void): void {
    this.#clock.afterPromises(run);
  }

  handle<T>(run: () => T): T {
    return this.#clock.handle(run);
  }

  write(written: Promise<unknown>): void {
    this.#clock.write(written);
  }
}
