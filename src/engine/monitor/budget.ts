/** The time that one answer may take, spent in slices between which others have their turn. */
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Tally } from "../../models/events/monitor/tallies.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { AllKeysApi } from "../keys/all-keys-api.ts";

const ANSWER_MS = 200;
const TURN_MS = 3;
/** For a clock that stands still. */
const TURN_SLICES_MAX = 64;

export interface MonitorParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly model: EventsModel;
  /** Undefined: all keys are on this shard. */
  readonly allKeys?: () => AllKeysApi | undefined;
}

export class Budget {
  readonly #parts: MonitorParts;
  readonly #endsAt: number;
  #turnEndsAt: number;
  #slices = 0;

  constructor(parts: MonitorParts, ms = ANSWER_MS) {
    const now = parts.clock.monotonic();
    this.#parts = parts;
    this.#endsAt = now + ms;
    this.#turnEndsAt = now + TURN_MS;
  }

  /** To be awaited after each slice. False: the time is over. Rejects with CLOSED. */
  async goOn(): Promise<boolean> {
    const { clock, model } = this.#parts;
    const now = clock.monotonic();
    if (now >= this.#endsAt) return false;
    if (now < this.#turnEndsAt && ++this.#slices < TURN_SLICES_MAX) return true;
    await model.reads.pause();
    this.#turnEndsAt = clock.monotonic() + TURN_MS;
    this.#slices = 0;
    return true;
  }

  /** Reads on in the tallies; false if the time is over before they are complete. */
  async complete(tallies: Iterable<Tally>): Promise<boolean> {
    for (const tally of tallies) {
      while (!tally.isComplete) {
        tally.readOn(this.#parts.shard.tip);
        if (!(await this.goOn()) && !tally.isComplete) return false;
      }
    }
    return true;
  }
}

/** Completes the tallies that an answer had no time for, so that a later one finds them ready. */
export class TallyReader {
  readonly #parts: MonitorParts;
  readonly #waiting = new Set<Tally>();

  constructor(parts: MonitorParts) {
    this.#parts = parts;
  }

  /** Whether they are complete now. */
  async read(tallies: readonly Tally[], budget: Budget): Promise<boolean> {
    if (await budget.complete(tallies)) return true;
    const isIdle = this.#waiting.size === 0;
    for (const tally of tallies) this.#waiting.add(tally);
    if (isIdle) void this.#readAll();
    return false;
  }

  async #readAll(): Promise<void> {
    // A damaged row is reported to the next request, which meets it too.
    await new Budget(this.#parts, Infinity).complete(this.#waiting).catch(() => false);
    this.#waiting.clear();
  }
}
