/**
 * A task queue with limited concurrency. Owners are served round-robin, so an owner with many
 * queued tasks does not starve the others.
 */
import { CronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";

/** The default limit on queued tasks per owner. */
const WAITING_MAX = 1000;

type Task = () => Promise<void>;

export class FairTaskQueue {
  readonly #concurrentMax: number;
  /** The queued tasks of each owner. The map's order is the round-robin order. */
  readonly #waiting = new Map<string, Fifo<Task>>();
  #running = 0;

  constructor(concurrentMax: number) {
    this.#concurrentMax = concurrentMax;
  }

  /**
   * Queues the task and returns its result. Rejects with OVERLOADED if the owner already has
   * `waitingMax` queued tasks.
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
      // An owner with more queued tasks moves to the back of the round-robin order.
      this.#waiting.delete(owner);
      const task = tasks.shift();
      if (tasks.size > 0) this.#waiting.set(owner, tasks);
      return task;
    }
    return undefined;
  }
}
