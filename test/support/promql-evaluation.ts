/** Evaluates PromQL on series in memory, and records the use of memory and pauses. */
import { CronosError } from "../../src/base/errors.ts";
import { evaluatePromql } from "../../src/promql/evaluate.ts";
import type { Evaluation, EvaluationContext } from "../../src/promql/evaluate.ts";
import { labelValue, withLabel } from "../../src/promql/labels.ts";
import type { LabelMatcher, Labels } from "../../src/promql/labels.ts";
import { parsePromql, parseSelector } from "../../src/promql/parse.ts";
import type { QueryRange } from "../../src/promql/run/scope.ts";
import type { SampleSeries } from "../../src/promql/sample-source.ts";

/** Builds a series with one sample per minute from time 0. A null leaves a gap. */
export function minutelySeries(
  selector: string,
  samples: readonly (number | "stale" | null)[],
): SampleSeries {
  let labels: Labels = [];
  for (const { name, value } of parseSelector(selector)) labels = withLabel(labels, name, value);
  const stored = [...samples.entries()].filter(([, value]) => value !== null);
  return {
    labels,
    times: new Float64Array(stored.map(([minute]) => minute * 60_000)),
    values: new Float64Array(stored.map(([, value]) => Number(value))),
    stale: new Uint8Array(stored.map(([, value]) => Number(value === "stale"))),
  };
}

export class TestEvaluator implements EvaluationContext {
  readonly source = this;
  readonly memory = this;
  readonly #series: readonly SampleSeries[];
  bytesMax = Infinity;
  workMax = Infinity;
  heldBytes = 0;
  peakBytes = 0;
  work = 0;
  largestWork = 0;
  openScans = 0;

  constructor(series: readonly SampleSeries[]) {
    this.#series = series;
  }

  evaluate(query: string, when: number | QueryRange): Promise<Evaluation> {
    const range = typeof when === "number" ? { start: when, end: when, stepMs: 0 } : when;
    return evaluatePromql(parsePromql(query), range, this);
  }

  async *select(
    matchers: readonly LabelMatcher[],
    { from, to }: { from: number; to: number },
  ): AsyncGenerator<SampleSeries> {
    this.openScans++;
    try {
      for (const series of this.#series) {
        if (!matchers.every((each) => each.matches(labelValue(series.labels, each.name)))) continue;
        const start = series.times.findLastIndex((time) => time < from) + 1;
        const end = series.times.findLastIndex((time) => time <= to) + 1;
        const times = series.times.slice(start, end);
        const values = series.values.slice(start, end);
        yield { ...series, times, values, stale: series.stale?.slice(start, end) };
        // An operator that keeps the borrowed arrays now produces a wrong result.
        times.fill(-1);
        values.fill(-1);
      }
    } finally {
      this.openScans--;
    }
  }

  hold(bytes: number): void {
    if (this.heldBytes + bytes > this.bytesMax) throw new CronosError("TOO_LARGE", "No memory");
    this.heldBytes += bytes;
    this.peakBytes = Math.max(this.peakBytes, this.heldBytes);
  }

  release(bytes: number): void {
    this.heldBytes -= bytes;
  }

  pace(work: number): Promise<void> | undefined {
    this.work += work;
    this.largestWork = Math.max(this.largestWork, work);
    if (this.work > this.workMax) throw new CronosError("TIMEOUT", "No time");
    return this.work % 3 === 0 ? Promise.resolve() : undefined;
  }
}
