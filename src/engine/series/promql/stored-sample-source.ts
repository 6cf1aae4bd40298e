/**
 * Presents a snapshot of stored points as Prometheus series, for PromQL and remote read. Stored
 * series that have the same labels, such as the field `idle` of `cpu` and the field `value` of
 * `cpu_idle`, are merged.
 */
import { must } from "../../../base/assert.ts";
import { mapInSteps, sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { ScopedMemoryAccount } from "../../../influxql/memory-account.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import type { ScanTimeBounds } from "../../../influxql/select/compile/time-bounds.ts";
import type { SerializedPoints } from "../../../influxql/shard-point-reader.ts";
import {
  deltaCombinerOf,
  deltaTag,
  isAdditiveField,
} from "../../../models/series/catalog/metric-mapping.ts";
import { MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";
import { labelsBytes, labelsKey, labelValue } from "../../../promql/labels.ts";
import type { LabelMatcher, Labels } from "../../../promql/labels.ts";
import type { SampleSeries, SampleSource } from "../../../promql/sample-source.ts";
import type { QueryLimits } from "../../common/settings.ts";
import { compareNamesByUtf8 } from "../state/statement-context.ts";
import { MetricFinder } from "./metric-finder.ts";
import type { FoundMetric, FoundSeries, MetricScope } from "./metric-finder.ts";
import { createPointReader } from "./point-reader.ts";
import type { PointReadingContext } from "./point-reader.ts";
import { SampleBuffer } from "./sample-buffer.ts";

/** The estimated memory of a metric without its series. */
const METRIC_BYTES = 2048;
/** No point is further from 1970 than this. */
const TIME_MS_MAX = 1e13;

export interface MetricReadingContext extends MetricScope, PointReadingContext {
  readonly limits: Pick<QueryLimits, "seriesMax" | "pointsMax">;
}

/** An inclusive range of Unix ms. Its ends may be infinite. */
export interface MillisecondRange {
  readonly from: number;
  readonly to: number;
}

interface LabelSet {
  readonly labels: Labels;
  readonly members: FoundSeries[];
}

export class StoredSampleSource implements SampleSource {
  readonly #context: MetricReadingContext;
  #pointCount = 0;

  constructor(context: MetricReadingContext) {
    this.#context = context;
  }

  async *select(
    matchers: readonly LabelMatcher[],
    range: MillisecondRange,
  ): AsyncGenerator<SampleSeries, void, undefined> {
    const { pacer, snapshot } = this.#context;
    const memory = new ScopedMemoryAccount(this.#context.memory);
    try {
      const { sets, all } = await pacer.run(this.#findLabelSets(matchers, memory));
      const reader = createPointReader(all, scanBoundsOf(range), { pacer, snapshot, memory });
      let samples = new SampleBuffer(memory);
      let merged = new SampleBuffer(memory);
      const further = new SampleBuffer(memory);
      for (const { labels, members } of sets) {
        const first = must(members[0]);
        const isDelta = labelValue(first.tags, deltaTag[0]) === deltaTag[1];
        for (const member of members) {
          const target = member === first ? samples : further;
          target.reset(isDelta ? deltaCombinerOf(member.metric.field) : undefined);
          await reader.readNext((points) => this.#append(points, target));
          if (member === first) continue;
          await pacer.run(merged.merge(samples, further));
          [samples, merged] = [merged, samples];
        }
        if (samples.length > 0)
          yield samples.toSeries(labels, isDelta && isAdditiveField(first.metric.field));
        if (pacer.isDue()) await pacer.pause();
      }
    } finally {
      memory.end();
    }
  }

  #append(points: SerializedPoints, target: SampleBuffer): true {
    this.#pointCount += points.offsets.length;
    checkQueryLimit("max-select-point", this.#pointCount, this.#context.limits.pointsMax);
    target.append(points);
    return true;
  }

  /** Returns the label sets, and all their members in the same order. */
  *#findLabelSets(
    matchers: readonly LabelMatcher[],
    memory: MemoryAccount,
  ): Steps<{ sets: LabelSet[]; all: FoundSeries[] }> {
    const finder = new MetricFinder(this.#context, matchers);
    const metrics = yield* sortedMetrics(finder, memory);
    const sets: LabelSet[] = [];
    // The tags of a measurement's series differ, so only other labels need to be compared.
    let areDistinct = new Set(metrics.map(({ name }) => name)).size === metrics.length;
    for (const metric of metrics) {
      for (const id of yield* finder.candidates(metric)) {
        const series = finder.matching(metric, id);
        yield;
        if (series === undefined) continue;
        const labels = metric.labeler.labelsOf(series.tags);
        areDistinct &&= labels === series.tags;
        memory.hold(labelsBytes(labels));
        sets.push({ labels, members: [series] });
        checkQueryLimit("max-select-series", sets.length, this.#context.limits.seriesMax);
      }
    }
    const distinct = areDistinct ? sets : yield* joinEqualSets(sets);
    const all: FoundSeries[] = [];
    yield* mapInSteps(distinct, ({ members }) => members.forEach((each) => all.push(each)));
    return { sets: distinct, all };
  }
}

/** The order decides which of two merged series wins, so it must be the same after a restart. */
function* sortedMetrics(finder: MetricFinder, memory: MemoryAccount): Steps<FoundMetric[]> {
  const metrics: FoundMetric[] = [];
  for (const metric of finder.metrics()) {
    yield;
    if (metric === undefined) continue;
    memory.hold(METRIC_BYTES);
    metrics.push(metric);
  }
  return yield* sortInSteps(metrics, (a, b) =>
    compareNamesByUtf8(a.measurement.name, b.measurement.name),
  );
}

function* joinEqualSets(sets: readonly LabelSet[]): Steps<LabelSet[]> {
  const byKey = new Map<string, LabelSet>();
  for (const set of sets) {
    const key = labelsKey(set.labels);
    const known = byKey.get(key);
    if (known === undefined) byKey.set(key, set);
    else known.members.push(...set.members);
    yield;
  }
  return [...byKey.values()];
}

/** The bounds include all of the last millisecond, in which deltas may follow each other. */
export function scanBoundsOf({ from, to }: MillisecondRange): ScanTimeBounds {
  return { from: toNs(Math.ceil(from)), to: toNs(Math.floor(to) + 1) - 1n, isAscending: true };
}

function toNs(ms: number): bigint {
  return BigInt(Math.max(-TIME_MS_MAX, Math.min(ms, TIME_MS_MAX))) * MILLISECOND_NS;
}

/** A maximum of 0 means no limit. */
export function checkQueryLimit(name: string, count: number, max: number): void {
  if (max > 0 && count > max) throw new QueryError(`${name} limit exceeded: (${count}/${max})`);
}
