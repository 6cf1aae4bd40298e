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
  readonly groups: readonly Group[];
  readonly edges: readonly number[];
  /**
   * For each partition, the sequence number that its log of due events (the fired log) had reached
   * at each bin edge.
   */
  readonly sequences: ReadonlyMap<number, readonly number[]>;
}

export function readTopicTimeline(tip: ReadView, source: TimelineInput): TopicTimeline {
  return new TimelineReader(tip, source).read();
}

class TimelineReader {
  readonly #tip: ReadView;
  readonly #source: TimelineInput;
  #isExact = true;
  #rowsLeft = CUT_ROWS_MAX;

  constructor(tip: ReadView, source: TimelineInput) {
    this.#tip = tip;
    this.#source = source;
  }

  read(): TopicTimeline {
    const { groups, sequences } = this.#source;
    const fired = this.#bins();
    for (const atEdges of sequences.values()) {
      fired.forEach((count, bin) => (fired[bin] = count + difference(atEdges, bin)));
    }
    const each = groups.map((group) => {
      return { waiting: this.#waiting(group), dead: this.#dead(group) };
    });
    const most = (count: (of: (typeof each)[number], bin: number) => number): number[] => {
      return fired.map((_, bin) => each.reduce((max, of) => Math.max(max, count(of, bin)), 0));
    };
    const waiting = groups.length === 0 ? fired : most((of, bin) => of.waiting[bin] as number);
    const dead = most((of, bin) => of.dead[bin] as number);
    const open = most((of, bin) => (of.waiting[bin] as number) + (of.dead[bin] as number));
    const done = fired.map((count, bin) => {
      return groups.length === 0 ? 0 : Math.max(0, count - (open[bin] as number));
    });
    return { due: this.#due(), waiting, done, dead, exact: this.#isExact };
  }

  #due(): number[] {
    const { topic, edges } = this.#source;
    const bins = this.#bins();
    const cut = dueTimeHistogramOf(topic)?.addTo(edges, bins) ?? [];
    // Recount from stored rows the histogram intervals that straddle a bin edge. Only CUT_ROWS_MAX
    // rows may be read, so start with the earliest intervals, where the bins are narrowest.
    for (const slot of cut.sort((a, b) => a.from - b.from)) {
      let { count } = slot;
      const read = this.#bins();
      for (const partition of topic.partitions) count -= this.#readSlot(partition, slot, read);
      if (count === 0) read.forEach((found, bin) => add(bins, bin, found));
      else this.#estimate(slot, bins);
    }
    return bins;
  }

  /**
   * Adds the events that are due in the interval to the bins. Returns how many it found, including
   * any outside the bins.
   */
  #readSlot(partition: Partition, { from, to }: HistogramInterval, bins: number[]): number {
    let found = 0;
    if (this.#rowsLeft <= 0 || partition.nextDue >= to) return found;
    const start = dueSpanKey(partition, from, 0);
    for (const row of this.#tip.range(start, partition.duesEnd, { limit: this.#rowsLeft })) {
      const { due, count } = decodeDueSpan(row);
      if (due >= to) break;
      add(bins, binIndexOf(this.#source.edges, due), count);
      found += count;
      this.#rowsLeft--;
    }
    return found;
  }

  #waiting(group: Group): number[] {
    const bins = this.#bins();
    for (const at of group.partitions.values()) {
      if (at.lag === 0) continue;
      this.#addUnfinished(at, bins);
      this.#addRows(at, bins);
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

  #addRows(at: GroupPartition, bins: number[]): void {
    const count = retryAndParkedCount(at);
    const dues = sampleRetryAndParkedDueTimes(this.#tip, at);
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

function difference(values: readonly number[], at: number): number {
  return (values[at + 1] as number) - (values[at] as number);
}
