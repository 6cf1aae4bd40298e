/**
 * Limits the time spent on one monitor request, and yields to the event loop between time slices.
 */
import type { EventsModel } from "../../models/events/events-model.ts";
import type { IncrementalRowCounter } from "../../models/events/monitor/incremental-counters.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { CrossShardKeysApi } from "../keys/cross-shard-keys-api.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";

const REQUEST_MS = 200;
/**
 * Yield to the event loop after this many slices of work even if the clock stands still, as in
 * simulations.
 */
const TICK_SLICES_MAX = 64;

export interface MonitorDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly model: EventsModel;
  /** Returns cross-shard key access, or undefined if all keys are on this shard. */
  readonly allKeys?: () => CrossShardKeysApi | undefined;
}

export class TimeBudget {
  readonly #deps: MonitorDependencies;
  readonly #endsAt: number;
  #yieldAt: number;
  #slices = 0;

  constructor(deps: MonitorDependencies, ms = REQUEST_MS) {
    const now = deps.clock.monotonic();
    this.#deps = deps;
    this.#endsAt = now + ms;
    this.#yieldAt = now + TIME_SLICE_MS;
  }

  /**
   * Await this after each slice of work. Resolves to false once the budget is used up, and rejects
   * with CLOSED on shutdown.
   */
  async mayContinue(): Promise<boolean> {
    const { clock, model } = this.#deps;
    const now = clock.monotonic();
    if (now >= this.#endsAt) return false;
    if (now < this.#yieldAt && ++this.#slices < TICK_SLICES_MAX) return true;
    await model.reads.pause();
    this.#yieldAt = clock.monotonic() + TIME_SLICE_MS;
    this.#slices = 0;
    return true;
  }

  /**
   * Scans rows until each tally (an incrementally computed count) is complete. Returns false if the
   * time budget runs out first.
   */
  async complete(tallies: Iterable<IncrementalRowCounter>): Promise<boolean> {
    for (const tally of tallies) {
      while (!tally.isComplete) {
        tally.readNextSlice(this.#deps.shard.tip);
        if (!(await this.mayContinue()) && !tally.isComplete) return false;
      }
    }
    return true;
  }
}

/**
 * Computes tallies (counts that need a scan of rows), and finishes them in the background if a
 * request runs out of time.
 */
export class IncrementalCountRunner {
  readonly #deps: MonitorDependencies;
  readonly #waiting = new Set<IncrementalRowCounter>();

  constructor(deps: MonitorDependencies) {
    this.#deps = deps;
  }

  /** Continues counting within the time budget. Returns true if all tallies are now complete. */
  async read(tallies: readonly IncrementalRowCounter[], budget: TimeBudget): Promise<boolean> {
    if (await budget.complete(tallies)) return true;
    const isIdle = this.#waiting.size === 0;
    for (const tally of tallies) this.#waiting.add(tally);
    if (isIdle) void this.#readAll();
    return false;
  }

  async #readAll(): Promise<void> {
    // Errors are ignored here, because the next request hits the same damaged row and reports it.
    await new TimeBudget(this.#deps, Infinity).complete(this.#waiting).catch(() => false);
    this.#waiting.clear();
  }
}
