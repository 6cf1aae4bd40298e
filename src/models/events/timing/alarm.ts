/**
 * Calls wake() on registered objects at their requested times. One timing wheel holds all of them,
 * and one timer is set for the earliest. There is no periodic tick.
 */
import type { Clock, Timer } from "../../../ports/clock.ts";
import { TimingWheel } from "./timing-wheel.ts";

/** The time source of an alarm. */
export interface AlarmTimeSource {
  /** Returns the current time in whole milliseconds. */
  now(): number;
  at(at: number, fire: () => void): Timer;
}

/** Returns a monotonic time source for timeouts, which changes of the wall clock do not affect. */
export function monotonicAlarmTimeSource(clock: Clock): AlarmTimeSource {
  const now = (): number => Math.floor(clock.monotonic());
  return { now, at: (at, fire) => clock.after(at - clock.monotonic(), fire) };
}

/** An object that an `Alarm` can wake. It has at most one wake-up time per alarm. */
export interface AlarmTarget {
  wake(now: number): void;
}

export class Alarm {
  readonly #clock: AlarmTimeSource;
  readonly #wheel: TimingWheel<AlarmTarget>;
  #timer: Timer | undefined;
  #timerAt = Number.POSITIVE_INFINITY;
  #ringing = false;
  #closed = false;

  constructor(clock: AlarmTimeSource, wheel: { readonly tickMs: number; readonly slots: number }) {
    this.#clock = clock;
    this.#wheel = new TimingWheel<AlarmTarget>({ ...wheel, now: clock.now() });
  }

  /** Wakes `sleeper` once, at or soon after `at`. This replaces its previous wake-up time. */
  set(sleeper: AlarmTarget, at: number): void {
    if (this.#closed) return;
    this.#wheel.schedule(sleeper, at);
    if (at < this.#timerAt && !this.#ringing) this.#arm(at);
  }

  /** Wakes `sleeper` after `ms` milliseconds. This replaces its previous wake-up time. */
  setAfter(sleeper: AlarmTarget, ms: number): void {
    this.set(sleeper, this.#clock.now() + ms);
  }

  cancel(sleeper: AlarmTarget): void {
    this.#wheel.cancel(sleeper);
  }

  /** Wakes nothing until release(). Wake-up times can still be set. */
  hold(): void {
    this.#timer?.cancel();
    this.#timerAt = Number.NEGATIVE_INFINITY;
  }

  release(): void {
    this.#timerAt = Number.POSITIVE_INFINITY;
    this.#armNext();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(at: number): void {
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = this.#clock.at(at, () => this.#ring());
  }

  #ring(): void {
    if (this.#closed) return;
    this.#timer = undefined;
    this.#timerAt = Number.POSITIVE_INFINITY;
    const now = this.#clock.now();
    this.#ringing = true;
    try {
      this.#wheel.expire(now, (sleeper) => sleeper.wake(now));
    } finally {
      this.#ringing = false;
      this.#armNext();
    }
  }

  #armNext(): void {
    const next = this.#wheel.nextTime();
    if (next !== undefined) this.#arm(next);
  }
}
