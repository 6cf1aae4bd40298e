/**
 * The tasks of a cleanup that have begun. Only one runs at a time, but a task that waits for the
 * disk gives up its turn, so that the writes of many small tasks share a commit.
 */
import { Fifo } from "../base/fifo.ts";

/** Yields the number of items that it has removed after each bounded step. */
export type UpkeepTask = AsyncIterator<number, void> | Iterator<number, void>;

/** Runs a task up to the end of its step or its wait, and resolves with the items that it yields. */
export type UpkeepTurn = () => Promise<number>;

/** A task's step in progress. It lasts several turns if it waits for the disk. */
interface Step {
  endTurn: (removed: number) => void;
  failTurn: (error: unknown) => void;
}

export class UpkeepTurns {
  readonly #ready = new Fifo<UpkeepTurn>();
  #running: Step | undefined;
  #waitingCount = 0;
  #onReady: (() => void) | undefined;

  /** Returns the turn that begins the next step of `task`. */
  turnOf(task: UpkeepTask): UpkeepTurn {
    const step: Step = { endTurn() {}, failTurn() {} };
    const run = async (): Promise<void> => {
      try {
        const result = await task.next();
        if (result.done !== true) this.#ready.push(this.turnOf(task));
        step.endTurn(result.value ?? 0);
      } catch (error) {
        step.failTurn(error);
      }
    };
    return () => this.#runTurn(step, () => void run());
  }

  /** Returns the turn of the task that has been ready for the longest time. */
  takeReady(): UpkeepTurn | undefined {
    return this.#ready.shift();
  }

  /** Resolves when the next wait for the disk ends. Returns undefined if no task waits. */
  nextReady(): Promise<void> | undefined {
    if (this.#waitingCount === 0) return undefined;
    return new Promise((resolve) => (this.#onReady = resolve));
  }

  /** Ends the turn of the running task. Settles like `durable`, in a later turn of that task. */
  async waitForDisk(durable: Promise<void>): Promise<void> {
    const step = this.#running;
    if (step === undefined) return durable;
    this.#waitingCount++;
    step.endTurn(0);
    await Promise.allSettled([durable]);
    this.#waitingCount--;
    await new Promise<void>((resume) => {
      this.#ready.push(() => this.#runTurn(step, resume));
      this.#onReady?.();
    });
    return durable;
  }

  #runTurn(step: Step, run: () => void): Promise<number> {
    return new Promise((resolve, reject) => {
      step.endTurn = resolve;
      step.failTurn = reject;
      this.#running = step;
      run();
    });
  }
}
