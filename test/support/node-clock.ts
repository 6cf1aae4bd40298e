/**
 * The clock of one machine in a multi-node simulation. Its wall clock can be skewed, and its
 * process can be killed or paused (as by a debugger or an overloaded host) while the others run.
 *
 * Time keeps advancing during a pause. Callbacks that become due are queued and all run when the
 * process resumes.
 */
import { wallTimeMs } from "../../src/base/ids.ts";
import type { WallTimeMs } from "../../src/base/ids.ts";
import type { Clock, Timer } from "../../src/ports/clock.ts";
import type { SimulatedClock } from "../../src/ports/simulated-clock.ts";

export class NodeClock implements Clock {
  readonly #time: SimulatedClock;
  readonly #offsetMs: number;
  readonly #held: (() => void)[] = [];
  #state: "running" | "paused" | "dead" = "running";

  constructor(time: SimulatedClock, offsetMs = 0) {
    this.#time = time;
    this.#offsetMs = offsetMs;
  }

  get isPaused(): boolean {
    return this.#state === "paused";
  }

  pause(): void {
    if (this.#state === "running") this.#state = "paused";
  }

  resume(): void {
    if (this.#state !== "paused") return;
    this.#state = "running";
    for (const run of this.#held.splice(0)) this.#time.soon(() => this.#run(run));
  }

  /** Drops all pending and future callbacks of the process. */
  kill(): void {
    this.#state = "dead";
    this.#held.length = 0;
  }

  now(): WallTimeMs {
    return wallTimeMs(this.#time.now() + this.#offsetMs);
  }

  monotonic(): number {
    return this.#time.monotonic();
  }

  at(at: number, fire: () => void): Timer {
    return this.#timer((run) => this.#time.at(at - this.#offsetMs, run), fire);
  }

  after(delayMs: number, fire: () => void): Timer {
    return this.#timer((run) => this.#time.after(delayMs, run), fire);
  }

  onSetBack(notice: () => void): Timer {
    return this.#time.onSetBack(() => this.#run(notice));
  }

  soon(run: () => void): void {
    this.#time.soon(() => this.#run(run));
  }

  afterPromises(run: () => void): void {
    this.#time.afterPromises(() => this.#run(run));
  }

  keepAlive(): Timer {
    return this.#time.keepAlive();
  }

  handle<T>(run: () => T): T {
    return this.#time.handle(run);
  }

  write(written: Promise<unknown>): void {
    this.#time.write(written);
  }

  #timer(arm: (run: () => void) => Timer, fire: () => void): Timer {
    let isCancelled = false;
    const timer = arm(() => {
      this.#run(() => {
        if (!isCancelled) fire();
      });
    });
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  #run(run: () => void): void {
    if (this.#state === "running") run();
    else if (this.#state === "paused") this.#held.push(run);
  }
}
