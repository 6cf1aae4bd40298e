/**
 * Lists the label names, label values and label sets of the series that have a sample in a time
 * range. Points are read only for series that would add something to the list, which the tag
 * index finds among many series.
 */
import { sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { subtractIdsInSteps } from "../../../models/series/index/series-id-steps.ts";
import { SeriesIdUnion } from "../../../models/series/index/series-id-union.ts";
import { intersectIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { compareLabels, labelsBytes, labelsKey, labelValue } from "../../../promql/labels.ts";
import type { LabelMatcher, Labels } from "../../../promql/labels.ts";
import { compareNamesByUtf8 } from "../state/statement-context.ts";
import { MetricFinder } from "./metric-finder.ts";
import type { FoundMetric, FoundSeries } from "./metric-finder.ts";
import type { MetricLabeler } from "./metric-labeler.ts";
import { createPointReader } from "./point-reader.ts";
import { SampleBuffer } from "./sample-buffer.ts";
import { checkQueryLimit, scanBoundsOf } from "./stored-sample-source.ts";
import type { MetricReadingContext, MillisecondRange } from "./stored-sample-source.ts";

const PAGE_SERIES_MAX = 1024;
/** The first series often complete a list, so they are checked before the tag index is read. */
const FIRST_SERIES = 64;
const TEXT_BYTES = 64;

export interface LabelListing {
  /** A series must match one of the selectors. A selector without matchers matches all series. */
  readonly selectors: readonly (readonly LabelMatcher[])[];
  readonly range: MillisecondRange;
  /** The search ends when it has more items than this, so a longer list is incomplete. */
  readonly limit: number;
}

interface LabeledSeries extends FoundSeries {
  readonly labels: Labels;
}

/** A label, and whether a series with this value of it could add something. */
type WantedLabel = readonly [name: string, wants: (value: string) => boolean];

interface Collector {
  /** If defined, only series with one of these labels can add something. */
  wantedLabels?(labeler: MetricLabeler): readonly WantedLabel[];
  /** Whether any series of a metric could add something. */
  wantsMetric(labeler: MetricLabeler): boolean;
  wants(labels: Labels): boolean;
  add(labels: Labels): void;
}

export function listLabelNames(
  listing: LabelListing,
  context: MetricReadingContext,
): Promise<string[]> {
  return listTexts(listing, context, {
    ofMetric: ({ names }) => names,
    ofSeries: (labels) => labels.map(([name]) => name),
    labels: ({ names }, isNew) => names.filter(isNew).map((name) => [name, () => true]),
  });
}

export function listLabelValues(
  name: string,
  listing: LabelListing,
  context: MetricReadingContext,
): Promise<string[]> {
  return listTexts(listing, context, {
    ofMetric(labeler) {
      const origin = labeler.originOf(name);
      return origin.kind === "constant" ? [origin.value] : undefined;
    },
    ofSeries: (labels) => [labelValue(labels, name)],
    labels: (_labeler, isNew) => [[name, isNew]],
  });
}

export async function listLabelSets(
  listing: LabelListing,
  context: MetricReadingContext,
): Promise<Labels[]> {
  const found = new Map<string, Labels>();
  await collect(listing, context, {
    wantsMetric: () => found.size <= listing.limit,
    wants: (labels) => !found.has(labelsKey(labels)),
    add(labels) {
      context.memory.hold(labelsBytes(labels));
      found.set(labelsKey(labels), labels);
      checkQueryLimit("max-select-series", found.size, context.limits.seriesMax);
    },
  });
  return context.pacer.run(sortInSteps([...found.values()], compareLabels));
}

interface ListedTexts {
  /** Returns all texts that the metric's series can have, if they are known. */
  ofMetric(labeler: MetricLabeler): readonly string[] | undefined;
  ofSeries(labels: Labels): readonly string[];
  labels(labeler: MetricLabeler, isNew: (text: string) => boolean): readonly WantedLabel[];
}

async function listTexts(
  listing: LabelListing,
  context: MetricReadingContext,
  texts: ListedTexts,
): Promise<string[]> {
  const found = new Set<string>();
  const isNew = (text: string): boolean => text !== "" && !found.has(text);
  await collect(listing, context, {
    wantsMetric: (labeler) =>
      found.size <= listing.limit && (texts.ofMetric(labeler)?.some(isNew) ?? true),
    wantedLabels: (labeler) => texts.labels(labeler, isNew),
    wants: (labels) => texts.ofSeries(labels).some(isNew),
    add(labels) {
      for (const text of texts.ofSeries(labels).filter(isNew)) {
        context.memory.hold(TEXT_BYTES + text.length);
        found.add(text);
      }
    },
  });
  return context.pacer.run(sortInSteps([...found], compareNamesByUtf8));
}

async function collect(
  { selectors, range, limit }: LabelListing,
  context: MetricReadingContext,
  collector: Collector,
): Promise<void> {
  const { pacer } = context;
  const bounds = { ...scanBoundsOf(range), takesFew: true };
  const samples = new SampleBuffer(context.memory);
  const progress = { added: 0 };
  const addIfSampled = async (page: readonly LabeledSeries[]): Promise<void> => {
    const reader = createPointReader(page, bounds, context);
    for (const { labels } of page) {
      // An earlier series of the page may have added the same texts.
      if (!collector.wants(labels)) {
        reader.skipNext();
        continue;
      }
      samples.reset();
      await reader.readNext((points) => {
        samples.append(points);
        return samples.length === 0;
      });
      if (samples.length > 0) {
        collector.add(labels);
        progress.added++;
      }
      if (pacer.isDue()) await pacer.pause();
    }
  };
  const visit = async (finder: MetricFinder, metric: FoundMetric, ids: SeriesIds) => {
    // Pages start small, because the first series often completes the metric's part of the list.
    let pageSize = 1;
    const page: LabeledSeries[] = [];
    for (const id of ids) {
      const series = finder.matching(metric, id);
      if (series !== undefined) {
        const labels = metric.labeler.labelsOf(series.tags);
        if (collector.wants(labels)) page.push({ metric, id, tags: series.tags, labels });
      }
      if (pacer.isDue()) await pacer.pause();
      if (page.length < pageSize) continue;
      await addIfSampled(page.splice(0));
      if (!collector.wantsMetric(metric.labeler)) return;
      pageSize = Math.min(2 * pageSize, PAGE_SERIES_MAX);
    }
    await addIfSampled(page);
  };
  for (const matchers of selectors) {
    const finder = new MetricFinder(context, matchers);
    for (const metric of finder.metrics()) {
      if (metric && collector.wantsMetric(metric.labeler)) {
        const search = { finder, metric, collector, limit, progress };
        for await (const ids of seriesToVisit(search, context)) await visit(finder, metric, ids);
      }
      if (pacer.isDue()) await pacer.pause();
    }
    if (pacer.isDue()) await pacer.pause();
  }
}

interface MetricSearch {
  readonly finder: MetricFinder;
  readonly metric: FoundMetric;
  readonly collector: Collector;
  readonly limit: number;
  /** Counts the series that have added something. */
  readonly progress: { readonly added: number };
}

/** Yields sets of a metric's series. Each depends on what the earlier ones have added. */
async function* seriesToVisit(
  { finder, metric, collector, limit, progress }: MetricSearch,
  { data, pacer }: MetricReadingContext,
): AsyncIterable<SeriesIds> {
  let left = await pacer.run(finder.candidates(metric));
  // The index saves nothing for as long as most series add something.
  for (let size = FIRST_SERIES; left.length > 0; size *= 2) {
    const { added } = progress;
    yield left.subarray(0, size);
    left = left.subarray(size);
    if (2 * (progress.added - added) <= size || !collector.wantsMetric(metric.labeler)) break;
  }
  // One series of each value is usually enough. The others follow if it has no sample in the range.
  for (const sampleMax of [limit + 1, undefined]) {
    if (left.length === 0 || !collector.wantsMetric(metric.labeler)) return;
    const labels = collector.wantedLabels?.(metric.labeler);
    if (labels === undefined || finder.isFew(metric, left.length)) return yield left;
    const ids = await pacer.run(seriesWithLabels(labels, left, { data, metric, sampleMax }));
    if (ids.length === 0) return;
    yield ids;
    left = await pacer.run(subtractIdsInSteps(left, ids));
  }
}

interface IndexSearch extends Pick<MetricReadingContext, "data"> {
  readonly metric: FoundMetric;
  /** If set, one series stands for each entry of the index, and about this many are enough. */
  readonly sampleMax: number | undefined;
}

/** Selects the series that have a wanted label, or all if the index does not have one of the labels. */
function* seriesWithLabels(
  labels: readonly WantedLabel[],
  ids: SeriesIds,
  { data, metric, sampleMax }: IndexSearch,
): Steps<SeriesIds> {
  const union = new SeriesIdUnion();
  let count = 0;
  for (const [name, wants] of labels) {
    const origin = metric.labeler.originOf(name);
    if (origin.kind !== "tag") return ids;
    for (const entry of data.tagValues(metric.measurement, origin.key)) {
      if (entry === undefined) yield;
      if (entry === undefined || !wants(entry.value)) continue;
      const own = intersectIds(entry.series(), ids);
      union.add(sampleMax === undefined || own.length === 1 ? own : own.slice(0, 1));
      if (own.length > 0 && ++count === sampleMax) break;
    }
  }
  return yield* union.finish();
}
