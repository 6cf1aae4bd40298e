/**
 * Makes cleanup keep up with the writers that cause it, and take turns among its tasks.
 *
 * While a backlog is being drained, each item that writers add is a debt of two, and each item that
 * is removed pays one. Above DEBT_MAX the cleanup stops waiting for the disk, and writers wait until
 * the debt is paid. So the backlog shrinks however fast they are, and one without writers, such as
 * after a restart, delays nobody.
 *
 * Writers wait only while the cleanup runs or waits for its next slice. If it waits for anything
 * else, such as a lock that a writer holds, they continue. This rules out deadlocks.
 */
import { nextUpkeepSlice, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";
import { UpkeepTurns } from "./upkeep-turns.ts";
import type { UpkeepTask, UpkeepTurn } from "./upkeep-turns.ts";

/** Paying this takes a few slices. */
export const DEBT_MAX = 1_000;
const DEBT_PER_ITEM = 2;
/** What a step pays per millisecond if it removes nothing, so that a search cannot block writers. */
const SEARCH_PAYMENT_PER_MS = 25;
/** A slice also ends after this many steps or items, because a simulated clock stands still. */
const SLICE_MAX = { steps: 256, items: 1_000 };

export class UpkeepBacklog {
  readonly #clock: SchedulerClock;
  readonly #operation: string;
  /** Defined while the backlog is being drained. */
  #turns: UpkeepTurns | undefined;
  #isWaitingForSlice = false;
  #debt = 0;
  #hold: { readonly over: Promise<void>; readonly release: () => void } | undefined;

  /** `operation` names the work in reports. */
  constructor(clock: SchedulerClock, operation: string) {
    this.#clock = clock;
    this.#operation = operation;
  }

  /** Whether writers are faster than the cleanup, which must then not wait for the disk. */
  get isBehind(): boolean {
    return this.#debt > DEBT_MAX || this.#hold !== undefined;
  }

  /** Reports that writers have added items that this cleanup must remove some day. */
  added(count: number): void {
    if (this.#turns !== undefined) this.#debt += count * DEBT_PER_ITEM;
  }

  /** Returns a promise if writers must wait. It never rejects. */
  room(): Promise<void> | undefined {
    if (this.#hold === undefined && this.#debt > DEBT_MAX && this.#isWaitingForSlice) {
      let release = (): void => {};
      this.#hold = { over: new Promise((resolve) => (release = resolve)), release };
    }
    return this.#hold?.over;
  }

  /** Lets other tasks run while the running one waits until its write is `durable`. */
  waitForDisk(durable: Promise<void>): Promise<void> {
    return this.#turns?.waitForDisk(durable) ?? durable;
  }

  /**
   * Runs tasks one step at a time, in rotation, until all have ended and `take` returns no new one.
   * New tasks join between any two steps. Calls must not overlap.
   */
  async drain(take: () => UpkeepTask | undefined): Promise<void> {
    const clock = this.#clock;
    const turns = new UpkeepTurns();
    const takeNew = (): UpkeepTurn | undefined => {
      const task = take();
      return task && turns.turnOf(task);
    };
    let slice = { since: clock.monotonic(), steps: 0, items: 0 };
    this.#turns = turns;
    try {
      for (let isNewFirst = true; ; isNewFirst = !isNewFirst) {
        const turn = isNewFirst
          ? (takeNew() ?? turns.takeReady())
          : (turns.takeReady() ?? takeNew());
        if (turn === undefined) {
          const ready = turns.nextReady();
          if (ready === undefined) return;
          await ready;
          continue;
        }
        const isFull = slice.steps >= SLICE_MAX.steps || slice.items >= SLICE_MAX.items;
        if (isFull || clock.monotonic() - slice.since >= TIME_SLICE_MS) {
          await this.#nextSlice();
          slice = { since: clock.monotonic(), steps: 0, items: 0 };
        }
        const since = clock.monotonic();
        const removed = await turn();
        const searchMs = Math.min(TIME_SLICE_MS, clock.monotonic() - since);
        this.#debt = Math.max(0, this.#debt - (removed || 1 + searchMs * SEARCH_PAYMENT_PER_MS));
        slice.steps++;
        slice.items += removed;
      }
    } finally {
      this.#turns = undefined;
      this.#debt = 0;
    }
  }

  async #nextSlice(): Promise<void> {
    this.#isWaitingForSlice = true;
    await nextUpkeepSlice(this.#clock, this.#operation);
    this.#isWaitingForSlice = false;
    // Releasing outside of any chain of promises keeps a later write from overtaking a waiting one.
    this.#clock.afterPromises(() => {
      if (this.#isWaitingForSlice && this.#debt > 0) return;
      this.#hold?.release();
      this.#hold = undefined;
    });
  }
}

/** Returns the `take` of UpkeepBacklog.drain() for a fixed list of tasks. */
export function takeFrom<T>(
  items: Iterable<T>,
  start: (item: T) => UpkeepTask,
): () => UpkeepTask | undefined {
  const iterator = items[Symbol.iterator]();
  return () => {
    const next = iterator.next();
    return next.done === true ? undefined : start(next.value);
  };
}
