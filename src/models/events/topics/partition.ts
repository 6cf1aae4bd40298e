/**
 * A partition of a topic: the ordering unit of events, as the model keeps it in memory.
 */
import type { Key } from "../../../base/key.ts";
import type { Sleeper } from "../timing/alarm.ts";
import type { FiredListener } from "./fired-listener.ts";
import { blocksPrefix, duesPrefix, firedLogPrefix, prefixEnd } from "./rows.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { DueCounts, DueSpan } from "./due-span.ts";
import type { RowTally } from "./row-tally.ts";

/** What a partition needs to know of its topic. */
export interface PartitionOwner {
  readonly id: number;
  readonly name: string;
  readonly ref: TopicRef;
  readonly settings: { readonly dedupTtlMs: number };
}

export class Partition implements Sleeper {
  /** Called when `nextDue` has come. */
  onWake: (partition: Partition) => void = () => {};
  readonly topic: PartitionOwner;
  readonly number: number;
  /** That of all its events; the highest one is delivered first. */
  readonly priority: number;
  readonly blocksPrefix: Key;
  readonly blocksEnd: Key;
  readonly duesPrefix: Key;
  readonly duesEnd: Key;
  readonly firedPrefix: Key;
  readonly firedEnd: Key;
  /** Offset the next event gets: how many were ever published. */
  nextOffset = 0;
  /** The same, without what the running operation published. */
  appliedOffset = 0;
  /** Sequence the next event that fires gets: how many ever fired. */
  nextSequence = 0;
  /** Of them, those whose firing is durable: what may be delivered. */
  durableSequence = 0;
  /** Events that were cancelled before they fired. */
  cancelled = 0;
  /** Bytes of the stored blocks. */
  bytes = 0;
  /** Grows when stored blocks are rewritten: a reader that keeps a block must read it again. */
  rewrites = 0;
  /** No span in the due index is due earlier; Infinity when it is empty. */
  nextDue = Number.POSITIVE_INFINITY;
  /** Positions of consumer groups in this partition. */
  readonly positions = new Set<FiredListener>();
  /** Counts the due index, once somebody has asked what is due when. */
  dueTally: RowTally<DueSpan, DueCounts> | undefined;

  constructor(topic: PartitionOwner, number: number, priority = 0) {
    this.topic = topic;
    this.number = number;
    this.priority = priority;
    this.blocksPrefix = blocksPrefix(topic.id, number);
    this.blocksEnd = prefixEnd(this.blocksPrefix);
    this.duesPrefix = duesPrefix(topic.id, number);
    this.duesEnd = prefixEnd(this.duesPrefix);
    this.firedPrefix = firedLogPrefix(topic.id, number);
    this.firedEnd = prefixEnd(this.firedPrefix);
  }

  wake(): void {
    this.onWake(this);
  }

  /** Events not yet due. */
  get pending(): number {
    return this.nextOffset - this.nextSequence - this.cancelled;
  }
}
