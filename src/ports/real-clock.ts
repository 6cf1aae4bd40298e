/**
 * The machine's clock.
 *
 * Wall-clock timers wait in one queue behind one sleep. A sleep is never longer than `sleepMsMax`,
 * so that a wall clock that is stepped is noticed soon (the contract allows 250 ms); each wake
 * looks at now() and fires only what is due, so a sleep that ends early never fires a timer early.
 * With nothing waiting nothing is armed; otherwise the idle cost is four wakes a second.
 *
 *   idle ── at() ──> sleeping ── wake ──> firing ── nothing waits ──> idle
 *                        └──────────────────┴── something waits ──> sleeping
 *
 * The last part of a sleep is handed to the timer of the event loop, whose unit is 1 ms: a timer
 * fires typically within 1 ms of its time when the loop is free.
 *
 * What the clock calls is part of no trace; a request that awaits it goes on in its own.
 */
import { wallTimeMs } from "../base/ids.ts";
import type { WallTimeMs } from "../base/ids.ts";
import type { Clock, Timer } from "./clock.ts";
import { afterPromises, monotonicTime, nextTurn, sleep, wallTime } from "./machine-time.ts";
import type { Sleep } from "./machine-time.ts";
import { TimerQueue } from "./timer-queue.ts";
import { untraced } from "./tracing.ts";

/** Below the 250 ms of the contract by what a wake may be late itself. */
const sleepMsMax = 240;
/** How often the wall clock is compared with monotonic time while a caller needs it. */
const compareIntervalMs = 1000;
/** By how much it must have been set back. Less may be a process that was not running just then. */
const setBackMsMin = 100;
/** The longest that one sleep can be. */
const sleepMsLimit = 0x7fffffff;

export class RealClock implements Clock {
  readonly #wallTime: () => number;
  readonly #waiting = new TimerQueue();
  #sleep: (Sleep & { readonly wakeAt: number }) | undefined;

  /** `machineTime`: the wall clock, for tests that set it. */
  constructor(machineTime = wallTime) {
    this.#wallTime = machineTime;
  }

  now(): WallTimeMs {
    return wallTimeMs(this.#wallTime());
  }

  monotonic(): number {
    return monotonicTime();
  }

  at(at: number, fire: () => void): Timer {
    const timer = this.#waiting.add(at, fire);
    if (this.#sleep === undefined || at < this.#sleep.wakeAt) this.#arm();
    return timer;
  }

  onSetBack(notice: () => void): Timer {
    return new SetBackWatch(this.#wallTime, notice);
  }

  soon(run: () => void): void {
    nextTurn(untraced(run));
  }

  afterPromises(run: () => void): void {
    afterPromises(untraced(run));
  }

  keepAlive(): Timer {
    return new KeptAlive();
  }

  after(delayMs: number, fire: () => void): Timer {
    return new DelayTimer(monotonicTime() + delayMs, untraced(fire));
  }

  handle<T>(run: () => T): T {
    return run();
  }

  write(): void {}

  #arm(): void {
    this.#disarm();
    const due = this.#waiting.nextDue();
    if (due === undefined) return;
    const now = this.#wallTime();
    const wake = untraced(() => this.#wake());
    if (due <= now) {
      // Keeps the process alive, but for one turn only.
      let isCancelled = false;
      nextTurn(() => {
        if (!isCancelled) wake();
      });
      this.#sleep = { wakeAt: due, cancel: () => (isCancelled = true) };
      return;
    }
    const sleepMs = Math.min(Math.ceil(due - now), sleepMsMax);
    const { cancel } = sleep(sleepMs, wake);
    this.#sleep = { wakeAt: now + sleepMs, cancel };
  }

  #disarm(): void {
    this.#sleep?.cancel();
    this.#sleep = undefined;
  }

  #wake(): void {
    this.#sleep = undefined;
    const now = this.#wallTime();
    try {
      // Only what is due at this one reading, so that timers which set new ones cannot keep the
      // event loop here.
      for (;;) {
        const fire = this.#waiting.takeDue(now);
        if (fire === undefined) break;
        fire();
      }
    } finally {
      // A timer that throws must not stop the others.
      this.#arm();
    }
  }
}

/** A delay on monotonic time; checks on waking, because a sleep may end up to 1 ms early. */
class DelayTimer implements Timer {
  readonly #due: number;
  readonly #fire: () => void;
  #sleep: Sleep;

  constructor(due: number, fire: () => void) {
    this.#due = due;
    this.#fire = fire;
    this.#sleep = this.#arm();
  }

  cancel(): void {
    this.#sleep.cancel();
  }

  #arm(): Sleep {
    const delayMs = Math.min(Math.ceil(this.#due - monotonicTime()), sleepMsLimit);
    return sleep(Math.max(delayMs, 0), () => this.#wake());
  }

  #wake(): void {
    if (monotonicTime() < this.#due) this.#sleep = this.#arm();
    else this.#fire();
  }
}

class KeptAlive implements Timer {
  #sleep = this.#arm();

  cancel(): void {
    this.#sleep.cancel();
  }

  #arm(): Sleep {
    return sleep(sleepMsLimit, () => (this.#sleep = this.#arm()), { keepsAlive: true });
  }
}

/** Notices that the wall clock lost time against monotonic time. */
class SetBackWatch implements Timer {
  readonly #wallTime: () => number;
  readonly #notice: () => void;
  /** Wall clock less monotonic time, the most that was seen since it was last set back. */
  #lead: number;
  #sleep = this.#arm();

  constructor(machineTime: () => number, notice: () => void) {
    this.#wallTime = machineTime;
    this.#notice = notice;
    this.#lead = machineTime() - monotonicTime();
  }

  cancel(): void {
    this.#sleep.cancel();
  }

  #arm(): Sleep {
    return sleep(compareIntervalMs, () => {
      this.#sleep = this.#arm();
      this.#compare();
    });
  }

  #compare(): void {
    const lead = this.#wallTime() - monotonicTime();
    const isSetBack = this.#lead - lead >= setBackMsMin;
    if (isSetBack || lead > this.#lead) this.#lead = lead;
    if (isSetBack) this.#notice();
  }
}
