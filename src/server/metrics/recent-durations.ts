/** Percentiles of the durations of the last minute, to within 5 %, in constant memory. */
import type { Clock } from "../../ports/clock.ts";

const SLOT_MS = 5_000;
const SLOTS = 12;
/** Bin n ends at SHORTEST_MS × GROWTH^n; the last one after some minutes. */
const SHORTEST_MS = 0.001;
const GROWTH = 1.05;
const BINS = 400;

export class RecentDurations {
  readonly #clock: Pick<Clock, "monotonic">;
  /** The counts of each bin, by the number of the slot of time. */
  readonly #slots = new Map<number, Uint32Array>();

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  add(ms: number): void {
    const slot = Math.floor(this.#clock.monotonic() / SLOT_MS);
    let counts = this.#slots.get(slot);
    if (counts === undefined) {
      this.#forgetOld();
      counts = new Uint32Array(BINS);
      this.#slots.set(slot, counts);
    }
    const exact = Math.log(Math.max(ms, SHORTEST_MS) / SHORTEST_MS) / Math.log(GROWTH);
    const bin = Math.min(BINS - 1, Math.ceil(exact));
    counts[bin] = (counts[bin] ?? 0) + 1;
  }

  /** 0 if there were none. */
  get percentiles(): { readonly p50Ms: number; readonly p99Ms: number } {
    this.#forgetOld();
    const slots = [...this.#slots.values()];
    let sum = 0;
    const upTo = Array.from({ length: BINS }, (_, bin) => {
      return (sum += slots.reduce((count, counts) => count + (counts[bin] ?? 0), 0));
    });
    const at = (share: number): number => {
      const bin = upTo.findIndex((count) => count >= sum * share);
      return sum === 0 ? 0 : Number((SHORTEST_MS * GROWTH ** bin).toPrecision(3));
    };
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  #forgetOld(): void {
    const oldest = Math.floor(this.#clock.monotonic() / SLOT_MS) - SLOTS;
    for (const slot of this.#slots.keys()) if (slot < oldest) this.#slots.delete(slot);
  }
}
