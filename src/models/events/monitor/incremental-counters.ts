/**
 * Creates the in-memory counters of a topic's scheduled events and dead letters when they are first
 * needed.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { DeadLetterCounts } from "../groups/dead-counts.ts";
import { decodeDeadLetterIndexEntry } from "../groups/dead-index.ts";
import type { Group } from "../groups/group.ts";
import { decodeDueSpan } from "../topics/due-index.ts";
import { DueTimeHistogram } from "../topics/due-span.ts";
import { IncrementalRowAggregator } from "../topics/incremental-row-aggregator.ts";
import { deadLetterIndexPrefix } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";

export interface IncrementalRowCounter {
  readonly isComplete: boolean;
  readNextSlice(tip: ReadView): void;
}

/**
 * Returns one counter per partition, which counts its scheduled events by due time. All of them add
 * to one histogram.
 */
export function pendingEventCounters(topic: Topic): readonly IncrementalRowCounter[] {
  const sums = dueTimeHistogramOf(topic) ?? new DueTimeHistogram();
  return topic.partitions.map((partition) => {
    return (partition.dueTally ??= new IncrementalRowAggregator(
      partition.duesPrefix,
      decodeDueSpan,
      sums,
    ));
  });
}

export function dueTimeHistogramOf(topic: Topic): DueTimeHistogram | undefined {
  return topic.partitions[0]?.dueTally?.sums;
}

export function deadLetterCounter(group: Group): NonNullable<Group["deadTally"]> {
  const prefix = deadLetterIndexPrefix(group.topic.id, group.id);
  return (group.deadTally ??= new IncrementalRowAggregator(
    prefix,
    decodeDeadLetterIndexEntry,
    new DeadLetterCounts(),
  ));
}
