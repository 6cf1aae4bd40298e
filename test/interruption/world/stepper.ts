/**
 * The event loop and the time of a simulated server. Everything that a process defers is a step:
 * the next slice after a pause, the arrival of bytes, a sync of its log. Steps run one at a time
 * and in order, so the nth step of a request is the same in every run. Time passes only when no
 * step is waiting.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { TimerQueue } from "../../../src/ports/timer-queue.ts";

/** Node's streams, HTTP/2 and local sockets take some turns to pass bytes on. */
const QUIET_TURNS = 12;
/** Timers fire in batches, because waiting for quiet after each one would be slow. */
const TIMER_RESOLUTION_MS = 100;
const HANG_MS = 300_000;
const STEPS_MAX = 20_000;

export interface Step {
  readonly kind: "pause" | "hop" | "sync";
  /** The shard that runs the step. For a hop to a client, it is the shard that sends. */
  readonly shard: number;
  /** Breaks the connection of a hop between two shards. */
  readonly cut?: (() => void) | undefined;
  /** Known after a pause has run: it only ended a batch, and sent that to a link or to the log. */
  isFlush?: boolean;
  run(): void;
}

export class Stepper {
  readonly timers = new TimerQueue();
  nowMs = 0;
  /** Returns how many other steps may overtake this step. */
  beforeStep: (step: Step) => number = () => 0;
  readonly #steps: Step[] = [];
  #stalled: { readonly step: Step; stepsLeft: number } | undefined;

  add(step: Step): void {
    this.#steps.push(step);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.timers.add(this.nowMs + ms, resolve));
  }

  /** Runs the simulation until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    const endMs = this.nowMs + HANG_MS;
    for (let count = 0; count < STEPS_MAX && this.nowMs < endMs; count++) {
      await this.#awaitWork(() => isSettled);
      if (isSettled) return promise;
      this.#advance();
    }
    throw new Error("It hangs");
  }

  async #awaitWork(isSettled: () => boolean): Promise<void> {
    for (let turns = 1; turns <= QUIET_TURNS; turns++) {
      await nextTurn();
      if (isSettled() || this.#steps.length > 0 || this.#isTimerDue) return;
      if (turns === QUIET_TURNS && isLoadingModule()) turns = 0;
    }
  }

  get #isTimerDue(): boolean {
    return (this.timers.nextDue() ?? Number.POSITIVE_INFINITY) <= this.nowMs;
  }

  #advance(): void {
    if (this.#isTimerDue) return this.timers.takeDue(this.nowMs)?.();
    const stalled = this.#stalled;
    if (stalled !== undefined && (this.#steps.length === 0 || stalled.stepsLeft-- === 0)) {
      this.#stalled = undefined;
      return stalled.step.run();
    }
    const step = this.#steps.shift();
    if (step === undefined) {
      this.nowMs = Math.max(this.nowMs + TIMER_RESOLUTION_MS, this.timers.nextDue() ?? 0);
      return;
    }
    const stepsLeft = this.beforeStep(step);
    if (stepsLeft === 0) this.#run(step);
    else this.#stalled = { step, stepsLeft };
  }

  #run(step: Step): void {
    const count = this.#steps.length;
    step.run();
    const added = this.#steps[count];
    step.isFlush = step.kind === "pause" && added !== undefined && added.kind !== "pause";
  }
}

/** The server imports some modules on first use, which must take no simulated time. */
function isLoadingModule(): boolean {
  return process.getActiveResourcesInfo().some((name) => /^FSReq|CloseReq$/.test(name));
}
