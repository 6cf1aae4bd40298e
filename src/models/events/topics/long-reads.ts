/**
 * Runs reads that take many ticks of the event loop. Each read has its own snapshot, which keeps
 * storage pages from being reused. So a read must end before the database closes, and must not wait
 * for anything but its own computation.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Snapshot } from "../../../store/base-tree.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { nextSlice } from "../../../ports/scheduler.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";

/** Yields to the event loop. Rejects with CLOSED if the database is closing. */
export type EventLoopYield = () => Promise<void>;

type LongRead<T> = (view: Snapshot, pause: EventLoopYield) => Promise<T>;

export class LongReadRunner {
  readonly #shard: Shard;
  readonly #clock: Clock;
  #running = 0;
  #isClosed = false;
  #onIdle: (() => void) | undefined;

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  /**
   * Runs `read` on a snapshot of the durable state. It should await `pause` every few ms, to let
   * the event loop run.
   */
  run<T>(read: LongRead<T>): Promise<T> {
    return this.#run(read, () => this.#shard.snapshot());
  }

  /** Works like run() on the newest state, for a search that precedes a write. */
  runOnTip<T>(read: LongRead<T>): Promise<T> {
    return this.#run(read, () => this.#shard.tipSnapshot());
  }

  async #run<T>(read: LongRead<T>, snapshot: () => Snapshot): Promise<T> {
    this.checkOpen();
    const view = snapshot();
    this.#running++;
    try {
      return await read(view, () => this.pause());
    } finally {
      view.release();
      if (--this.#running === 0) this.#onIdle?.();
    }
  }

  /**
   * Makes every read fail when it next yields to the event loop; resolves when all snapshots are
   * released.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  /**
   * Yields to the event loop, then throws CLOSED if the database is closing. It may also be called
   * outside run().
   */
  async pause(): Promise<void> {
    await nextSlice(this.#clock);
    this.checkOpen();
  }

  /** Maps the items in time slices. Throws CLOSED if the database closes meanwhile. */
  map<Item, Result>(items: Iterable<Item>, map: (item: Item) => Result): Promise<Result[]> {
    return mapInSlices({ clock: this.#clock, onResume: () => this.checkOpen() }, items, map);
  }

  /** Runs the steps in time slices. Throws CLOSED if the database closes meanwhile. */
  steps<T>(steps: Steps<T>): Promise<T> {
    const pause = (next: () => Promise<void>) => next().then(() => this.checkOpen());
    return runInSlices(steps, this.#clock, { pause });
  }

  /** Throws CLOSED when the database is closing: no more reads are allowed. */
  checkOpen(): void {
    if (this.#isClosed) throw new CronosError("CLOSED", "Database is closed");
  }
}
