/**
 * Looks up the rows that hold their own copy of an event: retries, parked events and dead letters.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import {
  deadLetterKey,
  parkedEventsPrefix,
  prefixUpperBound,
  retriesPrefix,
} from "../topics/rows.ts";

/** The limits on the sample that is read from each end of a range of rows. */
const SAMPLE_ROWS = 32;
const SAMPLE_BYTES = 128 * 1024;

/** Returns the key of the event's retry row or parked row in this group, if it has one. */
export function retryOrParkedKey(at: GroupPartition, offset: number): Key | undefined {
  return at.retries.find(offset) ?? at.parked.find(offset);
}

/** Returns the key of the event's dead letter row in this group, if it has one. */
export function existingDeadLetterKey(
  view: ReadView,
  at: GroupPartition,
  offset: number,
): Key | undefined {
  const key = deadLetterKey(at.topicId, at.groupId, { partition: at.partition.number, offset });
  return view.get(key) === undefined ? undefined : key;
}

/**
 * Returns the number of retries and of events set aside (parked) for a per-key limit, including
 * those that consumers currently have.
 */
export function retryAndParkedCount({ retries, parked }: GroupPartition): number {
  return retries.waiting + retries.out + parked.waiting + parked.out;
}

/**
 * Returns the due times of the retries and parked events. If there are many, only the first and
 * last rows are sampled. Both ends matter, because retries are sorted by their next attempt, and
 * the event that has failed most often waits longest.
 */
export function sampleRetryAndParkedDueTimes(view: ReadView, at: GroupPartition): number[] {
  if (retryAndParkedCount(at) === 0) return [];
  const dues = new Map<Key, number>();
  for (const prefixOf of [retriesPrefix, parkedEventsPrefix]) {
    const prefix = prefixOf(at.topicId, at.groupId, at.partition.number);
    for (const reverse of [false, true]) {
      let bytes = 0;
      const options = { reverse, limit: SAMPLE_ROWS };
      for (const [key, value] of view.range(prefix, prefixUpperBound(prefix), options)) {
        if (dues.has(key) || bytes > SAMPLE_BYTES) break;
        dues.set(key, decodeFailedEvent(value).due);
        bytes += value.length;
      }
    }
  }
  return [...dues.values()];
}
