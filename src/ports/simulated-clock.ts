/**
 * A clock that moves only on command, for tests and for open(":memory:").
 *
 * Time stands still except inside advance(), which moves from one due timer to the next and lets
 * the woken code run before continuing. Wall time is monotonic time plus an offset, which step()
 * changes to simulate clock jumps.
 *
 *            start    step(+ms) moves only the wall clock
 *   wall       ├─────────┐
 *              │         └─────────┤
 *   monotonic  0──────────────────>  advance(ms) moves both
 *
 * A timer that is already due (its time has passed, the clock jumped over it, or its delay is 0)
 * fires in a later tick of the event loop without advance(), as the Clock contract requires.
 */
import { assert } from "../base/assert.ts";
import { wallTimeMs } from "../base/ids.ts";
import type { WallTimeMs } from "../base/ids.ts";
import { PendingWorkTracker, waitSeveralTicks } from "./pending-work-tracker.ts";
import type { Clock, Timer } from "./clock.ts";
import { runAfterMicrotasks, runOnNextLoopTick } from "./machine-time.ts";
import { TimerQueue } from "./timer-queue.ts";

/** If this many timers fire at one instant, they are assumed to be re-arming themselves forever. */
const firesAtOneInstantMax = 1_000_000;

export class SimulatedClock implements Clock {
  readonly #wallTimers = new TimerQueue();
  readonly #delayTimers = new TimerQueue();
  readonly #watches = new Set<() => void>();
  readonly #work = new PendingWorkTracker();
  #monotonic = 0;
  #wallOffset: number;
  #dueRunPlanned = false;
  #lastAdvance: Promise<void> = Promise.resolve();

  /** `start` is the initial wall-clock time in Unix ms. */
  constructor(start = Date.UTC(2030, 0, 1)) {
    assert(Number.isSafeInteger(start), "Start of a simulated clock must be an integer");
    this.#wallOffset = start;
  }

  now(): WallTimeMs {
    return wallTimeMs(Math.floor(this.#monotonic + this.#wallOffset));
  }

  monotonic(): number {
    return this.#monotonic;
  }

  at(at: number, fire: () => void): Timer {
    const timer = this.#wallTimers.add(Math.ceil(at), fire);
    this.#planDueRun();
    return timer;
  }

  onSetBack(notice: () => void): Timer {
    // Wrap the callback, so that the set can hold the same function twice.
    const watch = (): void => notice();
    this.#watches.add(watch);
    return { cancel: () => this.#watches.delete(watch) };
  }

  soon(run: () => void): void {
    runOnNextLoopTick(() => {
      this.#work.step();
      run();
    });
  }

  afterPromises(run: () => void): void {
    runAfterMicrotasks(run);
  }

  /** A no-op: a program that waits for simulated time without moving it would never end. */
  keepAlive(): Timer {
    return { cancel: () => {} };
  }

  after(delayMs: number, fire: () => void): Timer {
    const timer = this.#delayTimers.add(this.#monotonic + Math.max(delayMs, 0), fire);
    this.#planDueRun();
    return timer;
  }

  handle<T>(run: () => T): T {
    return this.#work.handle(run);
  }

  write(written: Promise<unknown>): void {
    this.#work.write(written);
  }

  /**
   * Works like after() for application code. The calling handler counts as paused until the timer
   * fires, so that advance() does not wait for it.
   */
  afterInHandler(delayMs: number, fire: () => void): Timer {
    const resume = this.#work.pause();
    const timer = this.after(delayMs, () => {
      resume();
      fire();
    });
    return {
      cancel: () => {
        timer.cancel();
        resume();
      },
    };
  }

  /**
   * Advances time by `ms`, stopping at each due timer to run it and the code that it wakes.
   * Overlapping calls run one after another. With `patienceMs`, it also waits for handlers and
   * writes, and abandons the handlers if none finishes within that much real time.
   */
  advance(ms: number, { patienceMs = 0 } = {}): Promise<void> {
    assert(ms >= 0, "Simulated time cannot be advanced backwards; step() moves the wall clock");
    const run = this.#lastAdvance.then(() => this.#advance(ms, patienceMs));
    this.#lastAdvance = run.catch(() => undefined);
    return run;
  }

  /**
   * Works like advance() for application code. The calling handler is paused, so it does not wait
   * for itself.
   */
  async advanceInHandler(ms: number, options: { readonly patienceMs: number }): Promise<void> {
    const resume = this.#work.pause();
    await this.advance(ms, options).finally(resume);
  }

  /** Jumps the wall clock by `ms` (either way), as an administrator or NTP does. */
  step(ms: number): void {
    assert(Number.isSafeInteger(ms), "Step of the wall clock must be a whole number of ms");
    this.#wallOffset += ms;
    if (ms < 0) runOnNextLoopTick(() => this.#watches.forEach((watch) => watch()));
    this.#planDueRun();
  }

  async #advance(ms: number, timeoutMs: number): Promise<void> {
    await this.#settle(timeoutMs);
    const target = this.#monotonic + ms;
    let firesAtInstant = 0;
    for (;;) {
      const due = this.#nextDue();
      if (due === undefined || due > target) break;
      if (due > this.#monotonic) firesAtInstant = 0;
      this.#monotonic = Math.max(this.#monotonic, due);
      firesAtInstant += this.#fireDue();
      assert(firesAtInstant < firesAtOneInstantMax, "Timers keep re-arming at the same instant");
      await this.#settle(timeoutMs);
    }
    this.#monotonic = target;
    await this.#settle(timeoutMs);
  }

  #settle(timeoutMs: number): Promise<void> {
    return timeoutMs > 0 ? this.#work.idle(timeoutMs) : waitSeveralTicks();
  }

  /** Monotonic time at which the next timer of either kind is due. */
  #nextDue(): number | undefined {
    const wallDue = this.#wallTimers.nextDue();
    const delayDue = this.#delayTimers.nextDue();
    if (wallDue === undefined) return delayDue;
    const wallDueMonotonic = wallDue - this.#wallOffset;
    return delayDue === undefined ? wallDueMonotonic : Math.min(wallDueMonotonic, delayDue);
  }

  /**
   * Fires the timers that are due now, but not the new timers that they add. Returns how many
   * fired.
   */
  #fireDue(): number {
    return fireDue(this.#wallTimers, this.now()) + fireDue(this.#delayTimers, this.#monotonic);
  }

  #planDueRun(): void {
    if (this.#dueRunPlanned) return;
    const due = this.#nextDue();
    if (due === undefined || due > this.#monotonic) return;
    this.#dueRunPlanned = true;
    runOnNextLoopTick(() => {
      this.#dueRunPlanned = false;
      try {
        this.#fireDue();
      } finally {
        this.#planDueRun();
      }
    });
  }
}

function fireDue(queue: TimerQueue, time: number): number {
  // Bound the loop by the current size, so that a timer which re-arms itself in the past cannot
  // spin here.
  const waiting = queue.size;
  for (let count = 0; count < waiting; count++) {
    const fire = queue.takeDue(time);
    if (fire === undefined) return count;
    fire();
  }
  return waiting;
}
