/**
 * Counts the events of a topic in each time bin, without reading the events:
 *
 *   due       from the tally of the due index; rows are read if a bin edge splits its intervals
 *   waiting   by comparing group positions with the bin edges, as fired log sequence numbers
 *   dead      from each group's dead letter tally
 *   done      all other fired events
 *
 * With several groups, each bin shows the highest count of any group.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { Group } from "../groups/group.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { dueSpanKey, decodeDueSpan } from "../topics/due-index.ts";
import type { Partition } from "../topics/partition.ts";
import { binIndexOf, distributeOverBins } from "../topics/time-histogram.ts";
import type { HistogramInterval } from "../topics/time-histogram.ts";
import type { Topic } from "../topics/topic.ts";
import { retryAndParkedCount, sampleRetryAndParkedDueTimes } from "./failed-rows.ts";
import { dueTimeHistogramOf } from "./incremental-counters.ts";

/**
 * The maximum number of rows of the due-time index that one timeline reads. They are needed for
 * exact counts where an interval of the in-memory histogram straddles a bin edge.
 */
const CUT_ROWS_MAX = 4096;

export interface TopicTimeline {
  readonly due: readonly number[];
  readonly waiting: readonly number[];
  readonly done: readonly number[];
  readonly dead: readonly number[];
  /** Whether the counts are exact. If not, the split of some events between bins was estimated. */
  readonly exact: boolean;
}

export interface TimelineInput {
  readonly topic: Topic;
  readonly edges: readonly number[];
  /**
   * For each partition, the sequence number that its log of due events (the fired log) had reached
   * at each bin edge.
   */
  readonly sequences: ReadonlyMap<number, readonly number[]>;
}

/**
 * Reads the topic's own counts at once, and then one group at a time, so that the caller can pause.
 * Events that fire meanwhile are after the bin edges, and count as due.
 */
export class TopicTimelineBuilder {
  readonly #source: TimelineInput;
  readonly #due: readonly number[];
  /** The highest counts of any group so far. `open` is the sum of waiting and dead events. */
  #most: Record<"waiting" | "dead" | "open", number[]> | undefined;
  #isExact = true;
  #rowsLeft = CUT_ROWS_MAX;

  constructor(tip: ReadView, source: TimelineInput) {
    this.#source = source;
    this.#due = this.#readDue(tip);
  }

  addGroup(tip: ReadView, group: Group): void {
    const waiting = this.#waiting(tip, group);
    const dead = this.#dead(group);
    const most = (this.#most ??= { waiting: this.#bins(), dead: this.#bins(), open: this.#bins() });
    waiting.forEach((count, bin) => {
      raise(most.waiting, bin, count);
      raise(most.dead, bin, dead[bin] as number);
      raise(most.open, bin, count + (dead[bin] as number));
    });
  }

  finish(): TopicTimeline {
    const fired = this.#bins();
    for (const atEdges of this.#source.sequences.values()) {
      fired.forEach((count, bin) => (fired[bin] = count + difference(atEdges, bin)));
    }
    // Without groups, all fired events wait for a first one.
    const { waiting, dead, open } = this.#most ?? {
      waiting: fired,
      dead: this.#bins(),
      open: fired,
    };
    const done = fired.map((count, bin) => Math.max(0, count - (open[bin] as number)));
    return { due: this.#due, waiting, done, dead, exact: this.#isExact };
  }

  #readDue(tip: ReadView): number[] {
    const { topic, edges } = this.#source;
    const bins = this.#bins();
    const cut = dueTimeHistogramOf(topic)?.addTo(edges, bins) ?? [];
    // Recount from stored rows the histogram intervals that straddle a bin edge. Only CUT_ROWS_MAX
    // rows may be read, so start with the earliest intervals, where the bins are narrowest.
    for (const slot of cut.sort((a, b) => a.from - b.from)) {
      let { count } = slot;
      const read = this.#bins();
      for (const partition of topic.partitions)
        count -= this.#readSlot(tip, { partition, slot }, read);
      if (count === 0) read.forEach((found, bin) => add(bins, bin, found));
      else this.#estimate(slot, bins);
    }
    return bins;
  }

  /**
   * Adds the events that are due in the interval to the bins. Returns how many it found, including
   * any outside the bins.
   */
  #readSlot(
    tip: ReadView,
    { partition, slot }: { partition: Partition; slot: HistogramInterval },
    bins: number[],
  ): number {
    const { from, to } = slot;
    let found = 0;
    if (this.#rowsLeft <= 0 || partition.nextDue >= to) return found;
    const start = dueSpanKey(partition, from, 0);
    for (const row of tip.range(start, partition.duesEnd, { limit: this.#rowsLeft })) {
      const { due, count } = decodeDueSpan(row);
      if (due >= to) break;
      add(bins, binIndexOf(this.#source.edges, due), count);
      found += count;
      this.#rowsLeft--;
    }
    return found;
  }

  #waiting(tip: ReadView, group: Group): number[] {
    const bins = this.#bins();
    for (const at of group.partitions.values()) {
      if (at.lag === 0) continue;
      this.#addUnfinished(at, bins);
      this.#addRows(tip, at, bins);
    }
    return bins;
  }

  #addUnfinished(at: GroupPartition, bins: number[]): void {
    const atEdges = this.#source.sequences.get(at.partition.number) ?? [];
    const parts = [...at.unsettled()];
    // The positions of cancelled events in the queue are unknown, so assume that they come first.
    let cancelled =
      parts.reduce((sum, { count }) => sum + count, 0) - (at.lag - retryAndParkedCount(at));
    if (cancelled > 0) this.#isExact = false;
    for (const { sequence, count } of parts) {
      const skipped = Math.min(count, Math.max(0, cancelled));
      cancelled -= skipped;
      distributeOverBins(
        { from: sequence + skipped, to: sequence + count, count: count - skipped },
        atEdges,
        bins,
      );
    }
  }

  #addRows(tip: ReadView, at: GroupPartition, bins: number[]): void {
    const count = retryAndParkedCount(at);
    const dues = sampleRetryAndParkedDueTimes(tip, at);
    if (dues.length < count) this.#isExact = false;
    const before = (sampleIndex: number): number => Math.round((count * sampleIndex) / dues.length);
    dues.forEach((due, sampleIndex) => {
      add(bins, binIndexOf(this.#source.edges, due), before(sampleIndex + 1) - before(sampleIndex));
    });
  }

  #dead(group: Group): number[] {
    const bins = this.#bins();
    const cut = group.deadTally?.sums.byDueTime.addTo(this.#source.edges, bins) ?? [];
    for (const slot of cut) this.#estimate(slot, bins);
    return bins;
  }

  #estimate(slot: HistogramInterval, bins: number[]): void {
    this.#isExact = false;
    distributeOverBins(slot, this.#source.edges, bins);
  }

  #bins(): number[] {
    return Array.from({ length: this.#source.edges.length - 1 }, () => 0);
  }
}

function add(bins: number[], bin: number, count: number): void {
  if (bin >= 0 && bin < bins.length) bins[bin] = (bins[bin] as number) + count;
}

function raise(bins: number[], bin: number, count: number): void {
  bins[bin] = Math.max(bins[bin] as number, count);
}

function difference(values: readonly number[], at: number): number {
  return (values[at + 1] as number) - (values[at] as number);
}
