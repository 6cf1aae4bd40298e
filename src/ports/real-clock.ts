/**
 * Implements the Clock port with the machine's clock.
 *
 * All wall-clock timers share one queue and one sleep. A sleep lasts at most `sleepMsMax`, so that
 * a jump of the wall clock is noticed within the contract's 250 ms. Each wake-up checks now() and
 * fires only due timers, so a sleep that ends early never fires a timer early. The clock wakes four
 * times a second while timers are pending, and never otherwise.
 *
 *   idle ── at() ──> sleeping ── wake ──> firing ── queue is empty ──> idle
 *                        └──────────────────┴── timers remain ──> sleeping
 *
 * Sleeps use the event loop's timers, whose resolution is 1 ms, so a timer typically fires within 1
 * ms of its due time when the loop is idle.
 *
 * Callbacks run outside of any trace. A request that awaits a timer continues in its own trace.
 */
import { wallTimeMs } from "../base/ids.ts";
import type { WallTimeMs } from "../base/ids.ts";
import type { Clock, Timer } from "./clock.ts";
import {
  idleTime,
  runAfterMicrotasks,
  monotonicTime,
  runOnNextLoopTick,
  sleep,
  wallTime,
} from "./machine-time.ts";
import type { SleepHandle } from "./machine-time.ts";
import { TimerQueue } from "./timer-queue.ts";
import { detachFromTrace } from "./tracing.ts";
import { shareScheduler } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";
import { threadMs } from "./thread-time.ts";

/** The longest sleep: the 250 ms that Clock.at() promises, minus a margin for late wake-ups. */
const sleepMsMax = 240;
/** How often the wall clock is compared with monotonic time while a caller needs it. */
const compareIntervalMs = 1000;
/**
 * The smallest backward jump that is reported. A smaller one may just mean that the process was
 * paused.
 */
const setBackMsMin = 100;
/** The longest delay that setTimeout() supports. */
const sleepMsLimit = 0x7fffffff;

/** The machine's clock for the scheduler, and for long work that is given no clock. */
export const machineClock: SchedulerClock = {
  monotonic: monotonicTime,
  processorMs,
  threadMs,
  idleMs: idleTime,
  soon: (run) => runOnNextLoopTick(detachFromTrace(run)),
  afterPromises: (run) => runAfterMicrotasks(detachFromTrace(run)),
};

export class RealClock implements Clock {
  readonly #wallTime: () => number;
  readonly #waiting = new TimerQueue();
  #sleep: (SleepHandle & { readonly wakeAt: number }) | undefined;

  /** Tests can pass `machineTime` to control the wall clock. */
  constructor(machineTime = wallTime) {
    this.#wallTime = machineTime;
    // All databases and servers of a process share its thread.
    shareScheduler(this, machineClock);
  }

  now(): WallTimeMs {
    return wallTimeMs(this.#wallTime());
  }

  processorMs(): number {
    return processorMs();
  }

  threadMs(): number | undefined {
    return threadMs();
  }

  idleMs(): number {
    return idleTime();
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
    return new BackwardJumpWatcher(this.#wallTime, notice);
  }

  soon(run: () => void): void {
    machineClock.soon(run);
  }

  afterPromises(run: () => void): void {
    machineClock.afterPromises(run);
  }

  keepAlive(): Timer {
    return new KeepAliveTimer();
  }

  after(delayMs: number, fire: () => void): Timer {
    return new DelayTimer(monotonicTime() + delayMs, detachFromTrace(fire));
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
    const wake = detachFromTrace(() => this.#wake());
    if (due <= now) {
      // The timer is already due, so wake in the next tick. The process is kept alive only until
      // then.
      let isCancelled = false;
      runOnNextLoopTick(() => {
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
      // Read the time only once, so that timers which schedule new timers cannot block the event
      // loop.
      for (;;) {
        const fire = this.#waiting.takeDue(now);
        if (fire === undefined) break;
        fire();
      }
    } finally {
      // Schedule the next wake-up even if a timer has thrown, so that the other timers still fire.
      this.#arm();
    }
  }
}

/**
 * A timer on monotonic time. It rechecks the time on waking, because a sleep may end up to 1 ms
 * early.
 */
class DelayTimer implements Timer {
  readonly #due: number;
  readonly #fire: () => void;
  #sleep: SleepHandle;

  constructor(due: number, fire: () => void) {
    this.#due = due;
    this.#fire = fire;
    this.#sleep = this.#arm();
  }

  cancel(): void {
    this.#sleep.cancel();
  }

  #arm(): SleepHandle {
    const delayMs = Math.min(Math.ceil(this.#due - monotonicTime()), sleepMsLimit);
    return sleep(Math.max(delayMs, 0), () => this.#wake());
  }

  #wake(): void {
    if (monotonicTime() < this.#due) this.#sleep = this.#arm();
    else this.#fire();
  }
}

class KeepAliveTimer implements Timer {
  #sleep = this.#arm();

  cancel(): void {
    this.#sleep.cancel();
  }

  #arm(): SleepHandle {
    return sleep(sleepMsLimit, () => (this.#sleep = this.#arm()), { keepsAlive: true });
  }
}

/** Detects backward jumps of the wall clock by comparing it with monotonic time. */
class BackwardJumpWatcher implements Timer {
  readonly #wallTime: () => number;
  readonly #notice: () => void;
  /** The largest value of wall time minus monotonic time since the last backward jump. */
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

  #arm(): SleepHandle {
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

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
