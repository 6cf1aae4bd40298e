/**
 * The part of a group's in-memory state that grows with its rows. It is read in steps at a start,
 * while the topic is closed for a move between shards, or from a follower's snapshot, and used once.
 */
import type { Key } from "../../../base/key.ts";
import { readKeyU16 } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import {
  deadLettersPrefix,
  groupPositionsPrefix,
  parkedEventsPrefix,
  rateLimitWindowsPrefix,
  readDeadLetterKey,
  retriesPrefix,
  skippedEventsPrefix,
} from "../topics/rows.ts";
import type { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import type { Topic } from "../topics/topic.ts";
import type { GroupPartitionQueues } from "./group-partition.ts";
import { newPartitionQueues } from "./group-partition.ts";
import type { GroupRow } from "./group.ts";
import { PostponedKeyTracker } from "./postponed-key-tracker.ts";
import type { ClockReading } from "./rate-window.ts";
import { StoredKeyUsage } from "./stored-key-usage.ts";

export interface GroupPreloadContext {
  readonly reader: SteppedRowReader;
  readonly time: ClockReading;
  /** Receives each row of a rate limit whose usage has expired. */
  readonly onExpired: (row: Key) => void;
}

const QUEUE_PREFIXES = [
  ["retries", retriesPrefix],
  ["parked", parkedEventsPrefix],
  ["leftOut", skippedEventsPrefix],
] as const;

export class PreloadedGroup {
  /** The queues by partition number. */
  readonly queues = new Map<number, GroupPartitionQueues>();
  readonly postponedKeys: PostponedKeyTracker;
  readonly keyUsage = new StoredKeyUsage();
  readonly #topicId: number;
  readonly #row: GroupRow;
  /** The number of dead letters by partition number. */
  readonly #deadLetters = new Map<number, number>();

  constructor(topicId: number, row: GroupRow) {
    this.#topicId = topicId;
    this.#row = row;
    this.postponedKeys = new PostponedKeyTracker(topicId, row.id);
  }

  *load({ reader, time, onExpired }: GroupPreloadContext): Steps<void> {
    const topicId = this.#topicId;
    const { id, limits = {} } = this.#row;
    const positions = groupPositionsPrefix(topicId, id);
    yield* reader.forEach(positions, ([key]) => {
      const partition = readKeyU16(key, positions.length);
      this.queues.set(partition, newPartitionQueues(topicId, id, partition));
    });
    // Most groups have no such rows, and one scan shows that for all their partitions.
    for (const [kind, prefixOf] of QUEUE_PREFIXES) {
      if (!reader.hasRows(prefixOf(topicId, id))) continue;
      for (const queues of this.queues.values()) yield* queues[kind].load(reader);
    }
    yield* reader.forEach(deadLettersPrefix(topicId, id), ([key]) => {
      const { partition } = readDeadLetterKey(key);
      this.#deadLetters.set(partition, (this.#deadLetters.get(partition) ?? 0) + 1);
    });
    yield* this.postponedKeys.loadInSteps(reader);
    const prefix = rateLimitWindowsPrefix(topicId, id);
    yield* this.keyUsage.load(reader, { prefix, limits, time, onExpired });
  }

  /** Returns the number of dead letters in the partitions that this shard has of the topic. */
  deadLettersIn(topic: Topic): number {
    let count = 0;
    for (const { number } of topic.partitions) count += this.#deadLetters.get(number) ?? 0;
    return count;
  }
}
