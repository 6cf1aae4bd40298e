/** Groups concurrently delivered jobs into batches for the handler of workMany(). */
import { isError } from "../base/any-realm.ts";
import { PermanentError } from "../base/permanent-error.ts";
import { currentLane, HandlerLane } from "../engine/common/handler-lane.ts";
import type { DatabaseClock } from "../engine/library/database-api.ts";

export interface JobBatcherOptions<Item> {
  readonly clock: DatabaseClock;
  readonly size: number;
  readonly waitMs: number;
  readonly concurrency: number;
  readonly handler: (items: readonly Item[]) => unknown;
}

interface Waiting<Item> {
  readonly item: Item;
  readonly lane: HandlerLane | undefined;
  readonly timer: { cancel(): void };
  isDue: boolean;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

export class JobBatcher<Item extends { readonly run: { readonly signal: AbortSignal } }> {
  readonly #options: JobBatcherOptions<Item>;
  readonly #waiting: Waiting<Item>[] = [];
  #calls = 0;
  #isClosing = false;

  constructor(options: JobBatcherOptions<Item>) {
    this.#options = options;
  }

  /** Adds an item to the next batch, and resolves with the item's result. */
  add(item: Item): Promise<unknown> {
    return new Promise((resolve, reject) => {
      // Each job has its own timer, because a simulated clock advances only when all handlers wait
      // on it.
      const timer = this.#options.clock.after(this.#options.waitMs, () => {
        waiting.isDue = true;
        this.#startCalls();
      });
      const lane = currentLane();
      const waiting: Waiting<Item> = { item, lane, timer, isDue: false, resolve, reject };
      this.#waiting.push(waiting);
      this.#startCalls();
    });
  }

  /** Stops waiting for batches to fill, because no more jobs will arrive. */
  close(): void {
    this.#isClosing = true;
    this.#startCalls();
  }

  #startCalls(): void {
    const { size, concurrency } = this.#options;
    for (let [first] = this.#waiting; first !== undefined; [first] = this.#waiting) {
      const isReady = first.isDue || this.#isClosing || this.#waiting.length >= size;
      if (!isReady || this.#calls === concurrency) return;
      this.#calls++;
      void this.#call(this.#waiting.splice(0, size)).then(() => {
        this.#calls--;
        this.#startCalls();
      });
    }
  }

  async #call(collected: readonly Waiting<Item>[]): Promise<void> {
    const jobs: Waiting<Item>[] = [];
    for (const job of collected) {
      const { signal } = job.item.run;
      job.timer.cancel();
      if (signal.aborted) job.reject(signal.reason);
      else jobs.push(job);
    }
    if (jobs.length === 0) return;
    try {
      const own = new HandlerLane(jobs.flatMap(({ lane }) => lane ?? []));
      const results = await own.run(() => this.#options.handler(jobs.map(({ item }) => item)));
      const list: readonly unknown[] = Array.isArray(results) ? results : [];
      if (Array.isArray(results) && list.length !== jobs.length) {
        throw new PermanentError(`Handler must return ${jobs.length} results: got ${list.length}`);
      }
      for (const [at, { resolve, reject }] of jobs.entries()) {
        if (isError(list[at])) reject(list[at]);
        else resolve(list[at]);
      }
    } catch (error) {
      for (const { reject } of jobs) reject(error);
    }
  }
}
