/**
 * Calls wake() on registered objects at their requested times. One timing wheel holds all of them,
 * and one timer is set for the earliest. There is no periodic tick.
 *
 * Thousands of objects can be due together, such as all topics at midnight or after a restart. Those
 * that do not fit into a turn of the event loop wait in order. An object that becomes due meanwhile
 * does not queue behind them. Waking is urgent, so it does not wait in the scheduler.
 */
import type { Clock, Timer } from "../../../ports/clock.ts";
import { TimingWheel } from "./timing-wheel.ts";

/** The time that waking may use in one turn, for the objects that wait and for all others. */
export const WAKING_MS = 8;

/** The time source of an alarm. */
export interface AlarmTimeSource extends Pick<Clock, "soon"> {
  /** Returns the current time in whole milliseconds. */
  now(): number;
  at(at: number, fire: () => void): Timer;
}

/** Returns a monotonic time source for timeouts, which changes of the wall clock do not affect. */
export function monotonicAlarmTimeSource(clock: Clock): AlarmTimeSource {
  const now = (): number => Math.floor(clock.monotonic());
  return {
    now,
    at: (at, fire) => clock.after(at - clock.monotonic(), fire),
    soon: (run) => clock.soon(run),
  };
}

/** An object that an `Alarm` can wake. It has at most one wake-up time per alarm. */
export interface AlarmTarget {
  /** Whether the object queues its work itself, and so is woken even if the turn's time is used up. */
  readonly hasOwnQueue?: boolean;
  wake(now: number): void;
}

export class Alarm {
  readonly #clock: AlarmTimeSource;
  readonly #wheel: TimingWheel<AlarmTarget>;
  /** The objects that are due and wait for a later turn, each with the time at which it was due. */
  readonly #waiting = new Map<AlarmTarget, number>();
  #isTurnPlanned = false;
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
    if (this.#waiting.size > 0) this.#waiting.delete(sleeper);
    this.#wheel.schedule(sleeper, at);
    if (at < this.#timerAt && !this.#ringing) this.#arm(at);
  }

  /** Wakes `sleeper` after `ms` milliseconds. This replaces its previous wake-up time. */
  setAfter(sleeper: AlarmTarget, ms: number): void {
    this.set(sleeper, this.#clock.now() + ms);
  }

  /** Wakes `sleeper` in a later turn, after those that wait. This replaces its previous wake-up time. */
  setNextTurn(sleeper: AlarmTarget): void {
    if (this.#closed) return;
    this.cancel(sleeper);
    this.#wait(sleeper, this.#clock.now());
  }

  cancel(sleeper: AlarmTarget): void {
    this.#waiting.delete(sleeper);
    this.#wheel.cancel(sleeper);
  }

  /** Whether an object that is due by `now` may not have been woken yet. */
  isLate(now: number): boolean {
    return this.#timerAt <= now || this.#ringing || this.#waiting.size > 0;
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
    this.#waiting.clear();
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
      let isOver = false;
      this.#wheel.expire(now, (sleeper) => {
        if (isOver && sleeper.hasOwnQueue !== true) return this.#wait(sleeper, now);
        sleeper.wake(now);
        isOver = this.#isTurnOver(now);
      });
    } finally {
      this.#ringing = false;
      this.#armNext();
    }
  }

  /** A step of the wall clock in either direction only ends the turn early. */
  #isTurnOver(began: number): boolean {
    return Math.abs(this.#clock.now() - began) >= WAKING_MS;
  }

  #wait(sleeper: AlarmTarget, dueAt: number): void {
    this.#waiting.set(sleeper, dueAt);
    this.#planTurn();
  }

  #planTurn(): void {
    if (this.#isTurnPlanned || this.#waiting.size === 0) return;
    this.#isTurnPlanned = true;
    this.#clock.soon(() => this.#wakeWaiting());
  }

  #wakeWaiting(): void {
    this.#isTurnPlanned = false;
    const now = this.#clock.now();
    // Objects that wait again during this loop belong to the next turn.
    let left = this.#waiting.size;
    try {
      for (const [sleeper, dueAt] of this.#waiting) {
        this.#waiting.delete(sleeper);
        // The wall clock may have been set back.
        if (dueAt > now) this.set(sleeper, dueAt);
        else sleeper.wake(now);
        if (--left === 0 || this.#isTurnOver(now)) break;
      }
    } finally {
      this.#planTurn();
    }
  }

  #armNext(): void {
    const next = this.#wheel.nextTime();
    if (next !== undefined) this.#arm(next);
  }
}
