/**
 * A histogram of durations that can record many equal values at once, unlike prom-client's. A batch
 * of a thousand events that fired with the same lag takes one addition.
 *
 * It is rendered as Prometheus text, with cumulative bucket counts, a sum in seconds and a count.
 */
import { assert } from "../../base/assert.ts";
import { lowerBound } from "../../models/series/points/bounds.ts";

/** Upper bounds in ms: from the resolution of a timer to the length of an outage. */
export const timingHistogramBoundsMs = [
  0.1, 0.25, 0.5, 1, 2, 3, 5, 7.5, 10, 15, 20, 30, 50, 75, 100, 200, 500, 1_000, 2_000, 5_000,
  10_000, 30_000, 60_000, 600_000, 3_600_000,
] as const;

const bounds = Float64Array.from(timingHistogramBoundsMs);

export interface TimingSamples {
  readonly counts: readonly number[];
  readonly sumMs: number;
}

export class TimingHistogram {
  readonly #name: string;
  readonly #help: string;
  /** The count of each bucket. The extra last bucket counts values above the highest bound. */
  readonly #counts = new Float64Array(timingHistogramBoundsMs.length + 1);
  #sumMs = 0;

  constructor(name: string, help: string) {
    assert(name.endsWith("_seconds"), "A timing's name ends in its unit, _seconds");
    this.#name = name;
    this.#help = help;
  }

  /** Records `times` samples of `durationMs`. A negative duration counts as 0. */
  observe(durationMs: number, times = 1): void {
    const ms = Math.max(durationMs, 0);
    const bucket = lowerBound(bounds, ms);
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + times;
    this.#sumMs += ms * times;
  }

  /** Removes and returns the samples, which another histogram can add(). */
  take(): TimingSamples {
    const samples = { counts: [...this.#counts], sumMs: this.#sumMs };
    this.#counts.fill(0);
    this.#sumMs = 0;
    return samples;
  }

  add({ counts, sumMs }: TimingSamples): void {
    for (const [bucket, count] of counts.entries())
      this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count;
    this.#sumMs += sumMs;
  }

  /** Returns the histogram in Prometheus' text format. */
  text(): string {
    const lines = [`# HELP ${this.#name} ${this.#help}`, `# TYPE ${this.#name} histogram`];
    let cumulative = 0;
    for (const [bucket, count] of this.#counts.entries()) {
      cumulative += count;
      const bound = timingHistogramBoundsMs[bucket];
      const le = bound === undefined ? "+Inf" : String(bound / 1_000);
      lines.push(`${this.#name}_bucket{le="${le}"} ${cumulative}`);
    }
    lines.push(`${this.#name}_sum ${this.#sumMs / 1_000}`, `${this.#name}_count ${cumulative}`);
    return `${lines.join("\n")}\n`;
  }
}
