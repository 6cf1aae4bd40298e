/** Computes percentiles of the last minute's durations, accurate to 5 %, in constant memory. */
import type { Clock } from "../../ports/clock.ts";

const SLOT_MS = 5_000;
const SLOTS = 12;
/**
 * The upper bound of bin n is SHORTEST_MS × GROWTH^n, so the last bin ends at about five minutes.
 */
const SHORTEST_MS = 0.001;
const GROWTH = 1.05;
const BINS = 400;

export class RecentDurationHistogram {
  readonly #clock: Pick<Clock, "monotonic">;
  /** One histogram per interval of SLOT_MS, keyed by the interval's number. */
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

  /** The median and the 99th percentile. Both are 0 if there were no samples. */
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
