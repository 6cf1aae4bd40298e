/** The clock of a simulated process. Its pauses are steps, and its time slices are tiny. */
import { wallTimeMs } from "../../../src/base/ids.ts";
import type { WallTimeMs } from "../../../src/base/ids.ts";
import type { Timer } from "../../../src/ports/clock.ts";
import { SimulatedClock } from "../../../src/ports/simulated-clock.ts";
import type { Step, Stepper } from "./stepper.ts";

export const START_TIME = Date.UTC(2100, 0, 1);
/** Each reading takes longer than any time slice, so work pauses wherever it can. */
const READING_MS = 7;

export class ProcessClock extends SimulatedClock {
  readonly shard: number;
  /** A dead process runs no more steps or timers. */
  isDead = false;
  readonly #stepper: Stepper;
  #readings = 0;

  constructor(stepper: Stepper, shard: number) {
    super();
    this.#stepper = stepper;
    this.shard = shard;
  }

  override now(): WallTimeMs {
    return wallTimeMs(START_TIME + Math.floor(this.#stepper.nowMs));
  }

  override monotonic(): number {
    return this.#stepper.nowMs + READING_MS * this.#readings++;
  }

  override at(at: number, fire: () => void): Timer {
    return this.#stepper.timers.add(Math.ceil(at) - START_TIME, this.#ifAlive(fire));
  }

  override after(delayMs: number, fire: () => void): Timer {
    return this.#stepper.timers.add(this.#stepper.nowMs + delayMs, this.#ifAlive(fire));
  }

  override soon(run: () => void): void {
    this.defer("pause", run);
  }

  override handle<T>(run: () => T): T {
    return run();
  }

  defer(kind: Step["kind"], run: () => void): void {
    if (!this.isDead) this.#stepper.add({ kind, shard: this.shard, run: this.#ifAlive(run) });
  }

  #ifAlive(run: () => void): () => void {
    return () => {
      if (!this.isDead) run();
    };
  }
}
