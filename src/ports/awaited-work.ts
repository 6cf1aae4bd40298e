/**
 * Work that takes real time and that simulated time waits for: event handlers, which may read files
 * or call other servers, and writes to a disk.
 *
 *   running ──(it waits for the clock)──▶ paused ──(the clock came)──▶ running ──▶ ended
 *      └──(nothing ended for the time of patience)──▶ given up: time goes on without it
 *
 * Writes always end, so they are never given up.
 *
 * The end of one piece of work often starts the next a few turns of the event loop later: a write
 * ends, the dispatcher runs, a handler starts. So the work is done only when nothing is running and
 * nothing has happened for several turns.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { nextTurn, sleep } from "./machine-time.ts";

/**
 * Turns of the event loop in one round. Each turn also drains the promise queue, so one is enough
 * for code that awaits only promises; more are for code that yields with setImmediate.
 */
const ROUND_TURNS = 8;
/**
 * So many busy rounds without a handler mean that the program uses the database in a loop of its
 * own, which may never end.
 */
const BUSY_ROUNDS_MAX = 1_000;

interface Handler {
  /** Timers of the clock that it has set. */
  pauses: number;
  isGivenUp: boolean;
}

/**
 * The handler that code runs in, for each clock. All clocks share one storage: before Node 24 a
 * storage is never collected, and each one slows down every promise of the process.
 */
const current = new AsyncLocalStorage<ReadonlyMap<AwaitedWork, Handler>>();

export class AwaitedWork {
  readonly #handlers = new Set<Handler>();
  #writes = 0;
  /** Counts everything that may start more work. */
  #steps = 0;
  /** Consecutive rounds with a step but without the start or end of a handler. */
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

  /** The handler that calls this, if one does, waits for the clock until it calls the result. */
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

  /** Resolves when all work is done or given up. */
  async idle(patienceMs: number): Promise<void> {
    for (;;) {
      const stepsBefore = this.#steps;
      await passRound();
      const next = this.next(patienceMs);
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

  /** Resolves when something has ended; undefined if there is nothing to wait for. */
  next(patienceMs: number): Promise<void> | undefined {
    const running = [...this.#handlers].filter((each) => !each.isGivenUp && each.pauses === 0);
    if (this.#writes === 0 && running.length === 0) return undefined;
    return new Promise((resolve) => {
      const patience = sleep(
        patienceMs,
        () => {
          for (const handler of running) handler.isGivenUp = true;
          if (this.#writes === 0) resolve();
        },
        { keepsAlive: true },
      );
      this.#changed = () => {
        patience.cancel();
        resolve();
      };
    });
  }

  #handlerStep(): void {
    this.step();
    this.#busyRounds = 0;
  }
}

/** Lets the code run that is ready now, and what that wakes within a few turns. */
export function passRound(): Promise<void> {
  return new Promise((resolve) => {
    let turns = 0;
    const pass = (): void => (turns++ < ROUND_TURNS ? nextTurn(pass) : resolve());
    pass();
  });
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value;
}
