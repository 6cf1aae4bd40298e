/**
 * Runs a few tasks at a time. An owner with many waiting tasks does not delay others: tasks of
 * different owners alternate.
 */
import { CronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";

/** Tasks of one owner that wait. */
const WAITING_MAX = 1000;

type Task = () => Promise<void>;

export class FairTurns {
  readonly #concurrentMax: number;
  /** In the order of their turns. */
  readonly #waiting = new Map<string, Fifo<Task>>();
  #running = 0;

  constructor(concurrentMax: number) {
    this.#concurrentMax = concurrentMax;
  }

  /**
   * Resolves, or rejects, as the task does. Rejects with OVERLOADED when `waitingMax` tasks of the
   * owner wait.
   */
  run<T>(owner: string, task: () => Promise<T>, waitingMax = WAITING_MAX): Promise<T> {
    const tasks = this.#waiting.get(owner) ?? new Fifo<Task>();
    if (tasks.size >= waitingMax) {
      const text = "Too many pending password checks for this client: try again later";
      return Promise.reject(new CronosError("OVERLOADED", text));
    }
    this.#waiting.set(owner, tasks);
    return new Promise((resolve, reject) => {
      tasks.push(() => task().then(resolve, reject));
      if (this.#running < this.#concurrentMax) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#running++;
    for (let task = this.#next(); task !== undefined; task = this.#next()) await task();
    this.#running--;
  }

  #next(): Task | undefined {
    for (const [owner, tasks] of this.#waiting) {
      // Behind the others, if more of its tasks wait.
      this.#waiting.delete(owner);
      const task = tasks.shift();
      if (tasks.size > 0) this.#waiting.set(owner, tasks);
      return task;
    }
    return undefined;
  }
}
