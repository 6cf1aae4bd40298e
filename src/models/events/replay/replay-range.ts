/**
 * Defines which events a replay covers: the events of the chosen partitions that existed when it
 * began, limited by schedule time and offset.
 */
import type { Partition } from "../topics/partition.ts";
import type { DueSpan } from "../topics/due-span.ts";
import type { Topic } from "../topics/topic.ts";

export interface ReplayBounds {
  /** The partition to replay, or undefined for all partitions. */
  readonly partition: number | undefined;
  /** The range of schedule times. `from` is inclusive and `to` is exclusive. */
  readonly from: number;
  readonly to: number;
  /** The lowest offset to replay. */
  readonly startOffset: number;
}

export class ReplayRange {
  readonly partitions: readonly Partition[];
  readonly from: number;
  readonly to: number;
  readonly #topic: Topic;
  readonly #startOffset: number;
  /** The end offset of each partition at the time when the replay began. */
  readonly #ends: ReadonlyMap<Partition, number>;

  constructor(topic: Topic, bounds: ReplayBounds) {
    const { partition, from, to, startOffset } = bounds;
    this.partitions = partition === undefined ? topic.partitions : [topic.partition(partition)];
    this.#topic = topic;
    this.from = from;
    this.to = to;
    this.#startOffset = startOffset;
    this.#ends = new Map(this.partitions.map((each) => [each, each.appliedOffset]));
  }

  partition(number: number): Partition {
    return this.#topic.partition(number);
  }

  /**
   * Trims a range of events to the offsets that the replay covers. Returns undefined if none
   * remain.
   */
  cut(partition: Partition, span: DueSpan): DueSpan | undefined {
    const start = Math.max(span.offset, this.#startOffset);
    const end = Math.min(span.offset + span.count, this.#ends.get(partition) ?? 0);
    if (start >= end) return undefined;
    if (end - start === span.count) return span;
    return { due: span.due, offset: start, count: end - start };
  }
}
