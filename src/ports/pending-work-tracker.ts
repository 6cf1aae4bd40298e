/**
 * Tracks real work that must finish before simulated time advances: disk writes, and event
 * handlers, which may read files or call other servers. A handler has these states:
 *
 *   running ──(sleeps on the clock)──▶ paused ──(its timer fires)──▶ running ──▶ ended
 *      └──(nothing finishes within the timeout)──▶ abandoned: time advances without it
 *
 * Writes always finish, so they are never abandoned.
 *
 * One piece of work often starts the next a few event loop ticks later: a write finishes, the
 * dispatcher runs, and a handler starts. The work is therefore done only when nothing is running
 * and nothing has happened for several ticks.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { runOnNextLoopTick, sleep } from "./machine-time.ts";

/**
 * The number of event loop ticks in one round. Each tick drains the promise queue, so one would be
 * enough for code that awaits only promises. The others are for code that yields with setImmediate.
 */
const TICKS_PER_ROUND = 8;
/**
 * The number of busy rounds without handler activity after which idle() stops waiting. The program
 * is then probably calling the database in a loop that may never end.
 */
const BUSY_ROUNDS_MAX = 1_000;

interface Handler {
  /** The number of simulated timers that the handler is waiting for. */
  pauses: number;
  isGivenUp: boolean;
}

/**
 * Holds the currently running handler for each clock. All clocks share one AsyncLocalStorage,
 * because before Node 24 an instance is never collected and slows down every promise in the
 * process.
 */
const current = new AsyncLocalStorage<ReadonlyMap<PendingWorkTracker, Handler>>();

export class PendingWorkTracker {
  readonly #handlers = new Set<Handler>();
  #writes = 0;
  /** A counter of activity that may start more work. idle() waits until it stops changing. */
  #steps = 0;
  /** The number of consecutive rounds with activity in which no handler started or finished. */
  #busyRounds = 0;
  /** Called when some of the work may have ended. */
  #changed: () => void = () => {};

  /** Calls a handler; it is running until the promise that it returns settles. */
  handle<T>(run: () => T): T {
    const handler: Handler = { pauses: 0, isGivenUp: false };
    this.#handlerStep();
    const result = current.run(new Map(current.getStore()).set(this, handler), run);
    if (isThenable(result)) {
      this.#handlers.add(handler);
      const end = (): void => {
        this.#handlers.delete(handler);
        this.#handlerStep();
        this.#changed();
      };
      result.then(end, end);
    }
    return result;
  }

  write(written: Promise<unknown>): void {
    this.#writes++;
    const end = (): void => {
      this.#writes--;
      this.step();
      this.#changed();
    };
    written.then(end, end);
  }

  /** Notes that the database has done something, such as one slice of a long task. */
  step(): void {
    this.#steps++;
  }

  /**
   * Marks the current handler, if any, as sleeping on the clock. Returns a function that resumes
   * it.
   */
  pause(): () => void {
    const handler = current.getStore()?.get(this);
    if (handler === undefined) return () => {};
    let isPaused = true;
    handler.pauses++;
    this.#changed();
    return () => {
      if (isPaused) handler.pauses--;
      isPaused = false;
    };
  }

  /** Resolves when all work has finished or been abandoned. */
  async idle(timeoutMs: number): Promise<void> {
    for (;;) {
      const stepsBefore = this.#steps;
      await waitSeveralTicks();
      const next = this.next(timeoutMs);
      if (next !== undefined) {
        await next;
      } else if (this.#steps === stepsBefore) {
        this.#busyRounds = 0;
        return;
      } else if (++this.#busyRounds > BUSY_ROUNDS_MAX) {
        return;
      }
    }
  }

  /**
   * Resolves when some work finishes, pauses or is abandoned. Returns undefined if nothing is
   * running.
   */
  next(timeoutMs: number): Promise<void> | undefined {
    const running = [...this.#handlers].filter((each) => !each.isGivenUp && each.pauses === 0);
    if (this.#writes === 0 && running.length === 0) return undefined;
    return new Promise((resolve) => {
      const timeout = sleep(
        timeoutMs,
        () => {
          for (const handler of running) handler.isGivenUp = true;
          if (this.#writes === 0) resolve();
        },
        { keepsAlive: true },
      );
      this.#changed = () => {
        timeout.cancel();
        resolve();
      };
    });
  }

  #handlerStep(): void {
    this.step();
    this.#busyRounds = 0;
  }
}

/** Waits for several event loop ticks, so that pending callbacks and their follow-ups can run. */
export function waitSeveralTicks(): Promise<void> {
  return new Promise((resolve) => {
    let ticks = 0;
    const pass = (): void => (ticks++ < TICKS_PER_ROUND ? runOnNextLoopTick(pass) : resolve());
    pass();
  });
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value;
}
