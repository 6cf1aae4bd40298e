/** Holds the in-memory state of a topic's partition, which is the unit of event ordering. */
import type { Key } from "../../../base/key.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import type { GroupPartitionState } from "./group-partition-state.ts";
import {
  partitionBlocksPrefix,
  dueIndexPrefix,
  firedEventLogPrefix,
  prefixUpperBound,
} from "./rows.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { DueTimeHistogram, DueSpan } from "./due-span.ts";
import type { IncrementalRowAggregator } from "./incremental-row-aggregator.ts";
import type { DelayedChanges } from "./delayed-changes.ts";

/** The fields of a topic that its partitions use. */
export interface TopicInfoForPartition {
  readonly id: number;
  readonly name: string;
  readonly ref: TopicRef;
  readonly settings: { readonly dedupTtlMs: number };
  readonly isHeld?: boolean;
  readonly delayedChanges?: DelayedChanges | undefined;
}

export class Partition implements AlarmTarget {
  /** Called when `nextDue` has come. */
  onWake: (partition: Partition) => void = () => {};
  /**
   * Called when events were added, fired or finished, or a group's position has changed. Background
   * work visits a topic only after this call or at a due time. A call without a change is harmless.
   */
  onChanged: () => void = () => {};
  readonly topic: TopicInfoForPartition;
  readonly number: number;
  /** The priority of all events in the partition. Higher priorities are delivered first. */
  readonly priority: number;
  readonly blocksPrefix: Key;
  readonly blocksEnd: Key;
  readonly duesPrefix: Key;
  readonly duesEnd: Key;
  readonly firedPrefix: Key;
  readonly firedEnd: Key;
  /** The offset of the next event, which equals the number of events ever published. */
  nextOffset = 0;
  /** The value of `nextOffset` without the events that the running operation has published. */
  appliedOffset = 0;
  /**
   * The sequence number of the next event to fire, which equals the number of events ever fired.
   */
  nextSequence = 0;
  /** The number of events whose firing is durable. Only these events may be delivered. */
  durableSequence = 0;
  /** The number of events that were cancelled before they fired. */
  cancelled = 0;
  /** The total size of the stored blocks. */
  bytes = 0;
  /**
   * A counter that grows when blocks are rewritten, so that readers can invalidate cached blocks.
   */
  rewrites = 0;
  /** A lower bound of the due times of the pending events, or Infinity if there are none. */
  nextDue = Number.POSITIVE_INFINITY;
  /** The state of each consumer group in this partition. */
  readonly positions = new Set<GroupPartitionState>();
  /** The counts of pending events by due time. They are built when they are first requested. */
  dueTally: IncrementalRowAggregator<DueSpan, DueTimeHistogram> | undefined;

  constructor(topic: TopicInfoForPartition, number: number, priority = 0) {
    this.topic = topic;
    this.number = number;
    this.priority = priority;
    this.blocksPrefix = partitionBlocksPrefix(topic.id, number);
    this.blocksEnd = prefixUpperBound(this.blocksPrefix);
    this.duesPrefix = dueIndexPrefix(topic.id, number);
    this.duesEnd = prefixUpperBound(this.duesPrefix);
    this.firedPrefix = firedEventLogPrefix(topic.id, number);
    this.firedEnd = prefixUpperBound(this.firedPrefix);
  }

  wake(): void {
    this.onWake(this);
  }

  /** The number of events that have not fired yet. */
  get pending(): number {
    return this.nextOffset - this.nextSequence - this.cancelled;
  }
}
