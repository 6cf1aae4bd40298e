/**
 * Lists the label names, label values and label sets of the series that have a sample in a time
 * range. Points are read only for series that would add something to the list.
 */
import { sortInSteps } from "../../../base/steps.ts";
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

interface Collector {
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
  { selectors, range }: LabelListing,
  context: MetricReadingContext,
  collector: Collector,
): Promise<void> {
  const { pacer } = context;
  const bounds = { ...scanBoundsOf(range), takesFew: true };
  const samples = new SampleBuffer(context.memory);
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
      if (samples.length > 0) collector.add(labels);
      if (pacer.isDue()) await pacer.pause();
    }
  };
  const visit = async (finder: MetricFinder, metric: FoundMetric): Promise<void> => {
    // Pages start small, because the first series often completes the metric's part of the list.
    let pageSize = 1;
    const page: LabeledSeries[] = [];
    for (const id of await pacer.run(finder.candidates(metric))) {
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
      if (metric && collector.wantsMetric(metric.labeler)) await visit(finder, metric);
      if (pacer.isDue()) await pacer.pause();
    }
    if (pacer.isDue()) await pacer.pause();
  }
}
