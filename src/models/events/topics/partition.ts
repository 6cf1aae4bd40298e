/** Holds the in-memory state of a topic's partition, which is the unit of event ordering. */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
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
  readonly settings: { readonly dedupTtlMs: number; readonly retentionMs: number };
  readonly priorities?: readonly number[];
  readonly partitions?: readonly Partition[];
  readonly isHeld?: boolean;
  readonly delayedChanges?: DelayedChanges | undefined;
}

const doNothing = (): void => {};

/**
 * One operation can create tens of thousands of partitions, of which it uses few. So their keys and
 * their set of groups are created on first use.
 */
export class Partition implements AlarmTarget {
  /** Called when `nextDue` has come. */
  onWake: (partition: Partition) => void = doNothing;
  /**
   * Called when events were added, fired or finished, or a group's position has changed. Background
   * work visits a topic only after this call or at a due time. A call without a change is harmless.
   */
  onChanged: () => void = doNothing;
  readonly topic: TopicInfoForPartition;
  readonly number: number;
  /** The priority of all events in the partition. Higher priorities are delivered first. */
  readonly priority: number;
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
  /**
   * The number of events in the fired log that were cancelled or rescheduled. It is too low if an
   * earlier release has changed the partition.
   */
  cancelledInFiredLog = 0;
  /** The total size of the stored blocks. */
  bytes = 0;
  /**
   * A counter that grows when blocks are rewritten, so that readers can invalidate cached blocks.
   */
  rewrites = 0;
  /** A lower bound of the due times of the pending events, or Infinity if there are none. */
  nextDue = Number.POSITIVE_INFINITY;
  /** The counts of pending events by due time. They are built when they are first requested. */
  dueTally: IncrementalRowAggregator<DueSpan, DueTimeHistogram> | undefined;
  #positions: Set<GroupPartitionState> | undefined;
  #blocksPrefix: Key | undefined;
  #blocksEnd: Key | undefined;
  #duesPrefix: Key | undefined;
  #duesEnd: Key | undefined;
  #firedPrefix: Key | undefined;
  #firedEnd: Key | undefined;

  constructor(topic: TopicInfoForPartition, number: number, priority = 0) {
    this.topic = topic;
    this.number = number;
    this.priority = priority;
  }

  /** Adds to the counters that publishing changes, and restores them if `tx` is undone. */
  grow(tx: Transaction, { offsets = 0, sequences = 0, bytes = 0 }): void {
    const undo = this.#saveCounters();
    this.nextOffset += offsets;
    this.nextSequence += sequences;
    this.bytes += bytes;
    tx.onUndone(undo, this.#saveCounters(), this);
  }

  #saveCounters(): () => void {
    const { nextOffset, nextSequence, bytes } = this;
    return () => {
      this.nextOffset = nextOffset;
      this.nextSequence = nextSequence;
      this.bytes = bytes;
    };
  }

  /** The state of each consumer group in this partition. */
  get positions(): Set<GroupPartitionState> {
    return (this.#positions ??= new Set());
  }

  get blocksPrefix(): Key {
    return (this.#blocksPrefix ??= partitionBlocksPrefix(this.topic.id, this.number));
  }

  get blocksEnd(): Key {
    return (this.#blocksEnd ??= prefixUpperBound(this.blocksPrefix));
  }

  get duesPrefix(): Key {
    return (this.#duesPrefix ??= dueIndexPrefix(this.topic.id, this.number));
  }

  get duesEnd(): Key {
    return (this.#duesEnd ??= prefixUpperBound(this.duesPrefix));
  }

  get firedPrefix(): Key {
    return (this.#firedPrefix ??= firedEventLogPrefix(this.topic.id, this.number));
  }

  get firedEnd(): Key {
    return (this.#firedEnd ??= prefixUpperBound(this.firedPrefix));
  }

  wake(): void {
    this.onWake(this);
  }

  /** The number of events that have not fired yet. */
  get pending(): number {
    return this.nextOffset - this.nextSequence - this.cancelled;
  }
}
