/**
 * Background work that visits all definitions of a kind after each change. The first slice runs at
 * once, so a short pass is synchronous. A change during a pass does not interrupt it, because frequent
 * changes would keep it from ending. One further pass then covers all such changes.
 */
import type { Steps } from "../base/steps.ts";
import { runSlice } from "./run-slice.ts";
import { nextUpkeepSlice } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

export class SlicedPass {
  readonly #clock: SchedulerClock;
  readonly #operation: string;
  readonly #pass: () => Steps<void>;
  /** The work in progress. */
  #steps: Steps<void> | undefined;
  #isWanted = false;
  #isClosed = false;

  /** `operation` names the work in reports. The steps of `pass` must not throw. */
  constructor(clock: SchedulerClock, operation: string, pass: () => Steps<void>) {
    this.#clock = clock;
    this.#operation = operation;
    this.#pass = pass;
  }

  get isRunning(): boolean {
    return this.#steps !== undefined;
  }

  request(): void {
    this.#isWanted = true;
    if (this.#steps === undefined) this.#continue((this.#steps = this.#passes()));
  }

  /** Runs no further slice. */
  close(): void {
    this.#isClosed = true;
  }

  *#passes(): Steps<void> {
    while (this.#isWanted) {
      this.#isWanted = false;
      yield* this.#pass();
    }
  }

  #continue(steps: Steps<void>): void {
    let isDone = true;
    try {
      isDone = this.#isClosed || runSlice(steps, this.#clock).done === true;
    } finally {
      if (isDone) this.#steps = undefined;
    }
    if (isDone) return;
    void nextUpkeepSlice(this.#clock, this.#operation).then(() => this.#continue(steps));
  }
}
