/**
 * The rows of the events model. Every key starts with "E" and the number of its kind; numbers never
 * change. All integers big-endian in keys (so that they sort), little-endian in values.
 *
 *   kind               key after "E" + kind                                 value
 *   0  counters        —                                                    JSON (catalog.ts)
 *   1  topic           topic text                                           JSON (topic.ts)
 *   2  partition       topic id u32, partition u16                          JSON (topic.ts)
 *   3  block           topic id, partition, first offset u48                events (block.ts)
 *   4  due span        topic id, partition, due u48, first offset u48       u32 count
 *   5  group           topic id, group text                                 JSON (group.ts)
 *   6  group position  topic id, group id u32, partition                    position (position.ts)
 *   7  retry           topic id, group id, partition, retry at u48, offset  retry (retry.ts)
 *   8  dead letter     topic id, group id, partition, offset u48            dead letter (retry.ts)
 *   9  schedule        topic id, name text, part                            JSON (schedules.ts)
 *   10 dedup segment   segment id u32                                       meta (dedup-segment.ts)
 *   11 dedup page      segment id, page u32                                 ids (dedup-segment.ts)
 *   12 dedup coverage  topic id, partition                                  u48 offset: the ids of
 *                                                                         smaller ones are indexed
 *   13 fired           topic id, partition, first sequence u48              due spans (fired.ts)
 *   14 scoped topic    namespace id u32, topic text                         JSON (topic.ts)
 *   15 delivery key    —                                                    delivery-id.ts
 *   16 lease           topic id, group id, partition, offset u48            sequence (leases.ts)
 *   17 left out        topic id, group id, partition, offset u48            — (skipped-events.ts)
 *   18 parked          topic id, group id, partition, key text, offset      retry (parked-queue.ts)
 *   19 rate            topic id, group id, key text                         rate-window.ts
 *   20 dead time       topic id, group id, died u48, partition, offset      dead-index.ts
 *   21 note            topic id, generation u48, id text, time u48, u16     JSON (note-rows.ts)
 *   22 task            task id u32                                          JSON (bulk-task.ts)
 *   23 webhook         topic id, group text                                 JSON (webhook.ts)
 *   24 past runs       topic id, name text, number u32                      notes (past-runs.ts)
 *   25 finish times    topic id, partition, first offset u48                finish-times.ts
 *   26 consumed        topic id, partition                                  finish-times.ts
 *   27 id check        topic id, partition, time u48, first offset u48      id-blocks.ts
 *   28 ids kept        —                                                    lost-ids.ts
 *   29 result          topic id, partition, offset u48                      JSON (result-row.ts)
 *   30 batch           part u8, …                                           JSON (batch-rows.ts)
 *   31 batch child     topic id, id text                                    JSON (batch-rows.ts)
 *   32 blocker         topic id, group id, partition, offset u48            — (blockers.ts)
 *   33 postponed key   topic id, group id, key text                         postponed-keys.ts
 *   34 outbox          number u48                                           JSON (outbox.ts)
 *   35 decided step    transaction id text, index u32                       committed-changes.ts
 *   36 task progress   topic id, task id u32                                JSON
 *
 * Topics of the namespace "global" are rows of kind 1, those of others of kind 14.
 *
 * A due span is a set of events with consecutive offsets and the same due time, of one block when
 * they are published (a rewritten block may become several: edited-block.ts). While they wait, a
 * span is a row of the due index. When its time comes it moves to the partition's *fired log*,
 * which numbers events in the order in which they fired: 0, 1, 2, … Consumer groups keep their
 * positions in that order, so it does not matter in which order due times were published or whether
 * the clock was stepped. An event that is due when it is published goes to the fired log at once.
 */
import type { Key } from "../../../base/key.ts";
import {
  keyAfterPrefix,
  encodeKeyText,
  encodeKeyU16,
  encodeKeyU32,
  encodeKeyU48,
  encodeKeyU8,
  readKeyText,
  readKeyU16,
  readKeyU32,
  readKeyU48,
} from "../../../base/key.ts";
import {
  GLOBAL_TOPIC_NAMESPACE_ID,
  topicRefName,
  topicRefNamespaceId,
  topicRef,
} from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";

/** The first byte of every row key of the events model. */
export const eventsPrefix: Key = "E";

const kind = (number: number): Key => eventsPrefix + encodeKeyU8(number);

export const catalogCountersKey: Key = kind(0);
export const topicPrefix: Key = kind(1);
const partitionPrefix = kind(2);
export const allBlocksPrefix: Key = kind(3);
const duePrefix = kind(4);
const groupPrefix = kind(5);
const positionPrefix = kind(6);
const retryPrefix = kind(7);
const deadLetterPrefix = kind(8);
const schedulePrefix = kind(9);
export const dedupSegmentPrefix: Key = kind(10);
const dedupPagePrefix = kind(11);
export const dedupCoveragePrefix: Key = kind(12);
const firedPrefix = kind(13);
export const scopedTopicPrefix: Key = kind(14);
export const deliverySecretKey: Key = kind(15);
const leasePrefix = kind(16);
const leftOutKind = kind(17);
const parkedKind = kind(18);
const ratePrefix = kind(19);
const deadTimePrefix = kind(20);
export const allHistoryNotesPrefix = kind(21);
export const bulkTaskPrefix: Key = kind(22);
export const webhookPrefix: Key = kind(23);
const pastRunsKind = kind(24);
const finishTimesKind = kind(25);
const consumedKind = kind(26);
const idChecksKind = kind(27);
export const idUpgradeMarkerKey: Key = kind(28);
const resultsKind = kind(29);
export const batchPrefix: Key = kind(30);
export const batchChildPrefix: Key = kind(31);
const blockerKind = kind(32);
const postponedKeyKind = kind(33);
export const outboxPrefix: Key = kind(34);
export const committedStepPrefix: Key = kind(35);
export const bulkTaskProgressPrefix: Key = kind(36);

/** The row kinds whose keys continue with the topic id. Deleting a topic deletes these rows. */
export const perTopicPrefixes: readonly Key[] = [
  partitionPrefix,
  allBlocksPrefix,
  duePrefix,
  groupPrefix,
  positionPrefix,
  retryPrefix,
  deadLetterPrefix,
  schedulePrefix,
  dedupCoveragePrefix,
  firedPrefix,
  leasePrefix,
  leftOutKind,
  parkedKind,
  ratePrefix,
  deadTimePrefix,
  allHistoryNotesPrefix,
  webhookPrefix,
  pastRunsKind,
  finishTimesKind,
  consumedKind,
  idChecksKind,
  resultsKind,
  batchChildPrefix,
  blockerKind,
  postponedKeyKind,
  bulkTaskProgressPrefix,
];

/** The row kinds that belong to a partition, each with the position of its number in the key. */
export const perPartitionPrefixes: ReadonlyMap<Key, number> = new Map([
  ...[partitionPrefix, allBlocksPrefix, duePrefix, dedupCoveragePrefix, firedPrefix].map((each) => {
    return [each, 6] as const;
  }),
  ...[finishTimesKind, consumedKind, idChecksKind, resultsKind].map((each) => [each, 6] as const),
  ...[positionPrefix, retryPrefix, deadLetterPrefix, leasePrefix, leftOutKind, parkedKind].map(
    (each) => [each, 10] as const,
  ),
]);

/** The length of a partition's key prefix: row kind, topic id and partition. */
const PARTITION_KEY_LENGTH = 2 + 4 + 2;
/** The length of a group's key prefix: row kind, topic id and group id. */
export const GROUP_PREFIX_LENGTH = 2 + 4 + 4;

/** Returns the smallest key that sorts after every key with this prefix. */
export function prefixEnd(prefix: Key): Key {
  return keyAfterPrefix(prefix) as Key;
}

export function topicKey(topic: TopicRef): Key {
  if (topicRefNamespaceId(topic) === GLOBAL_TOPIC_NAMESPACE_ID)
    return topicPrefix + encodeKeyText(topicRefName(topic));
  return (
    scopedTopicPrefix +
    encodeKeyU32(topicRefNamespaceId(topic)) +
    encodeKeyText(topicRefName(topic))
  );
}

/** Decodes the key of a topic's row. */
export function readTopicKey(key: Key): TopicRef {
  if (key.startsWith(topicPrefix)) return readKeyText(key, topicPrefix.length).text;
  const at = scopedTopicPrefix.length;
  return topicRef(readKeyU32(key, at), readKeyText(key, at + 4).text);
}

export function partitionKey(topicId: number, partition: number): Key {
  return partitionPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Returns the key prefix of the partition's blocks. */
export function partitionBlocksPrefix(topicId: number, partition: number): Key {
  return allBlocksPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Returns the first offset of the block with this key. */
export function blockKeyOffset(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}

/** Returns the key prefix of the partition's due index. */
export function dueIndexPrefix(topicId: number, partition: number): Key {
  return duePrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Reads the due time from the key of a due index row. */
export function dueKeyTime(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}

/** Reads the first event's offset from the key of a due index row. */
export function dueKeyOffset(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH + 6);
}

/** Returns the topic id of the schedule with this key. */
export function scheduleKeyTopic(key: Key): number {
  return readKeyU32(key, 2);
}

/** Returns the key prefix of the topic's groups. */
export function groupsPrefix(topicId: number): Key {
  return groupPrefix + encodeKeyU32(topicId);
}

export function groupKey(topicId: number, group: string): Key {
  return groupsPrefix(topicId) + encodeKeyText(group);
}

/** Returns the name of the group with this key. */
export function groupKeyName(key: Key): string {
  return readKeyText(key, 2 + 4).text;
}

export function webhookKey(topicId: number, group: string): Key {
  return webhookPrefix + encodeKeyU32(topicId) + encodeKeyText(group);
}

export function readWebhookKey(key: Key): { topicId: number; name: string } {
  return { topicId: readKeyU32(key, 2), name: groupKeyName(key) };
}

/** Returns the key prefix of the group's positions. */
export function positionsPrefix(topicId: number, groupId: number): Key {
  return positionPrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

export function positionKey(topicId: number, groupId: number, partition: number): Key {
  return positionsPrefix(topicId, groupId) + encodeKeyU16(partition);
}

/** Returns the key prefix of the group's retries, in one partition or in all. */
export function retriesPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = retryPrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

export function readRetryKey(key: Key): { partition: number; retryAt: number; offset: number } {
  return {
    partition: readKeyU16(key, 10),
    retryAt: readKeyU48(key, 12),
    offset: readKeyU48(key, 18),
  };
}

export function retryKey(retriesOfPartition: Key, retryAt: number, offset: number): Key {
  return retriesOfPartition + encodeKeyU48(retryAt) + encodeKeyU48(offset);
}

/** Returns the key prefix of the topic's dead letters, for one group or for all. */
export function deadLettersPrefix(topicId: number, groupId?: number): Key {
  const prefix = deadLetterPrefix + encodeKeyU32(topicId);
  return groupId === undefined ? prefix : prefix + encodeKeyU32(groupId);
}

export function deadLetterKey(
  topicId: number,
  groupId: number,
  at: { readonly partition: number; readonly offset: number },
): Key {
  return deadLettersPrefix(topicId, groupId) + encodeKeyU16(at.partition) + encodeKeyU48(at.offset);
}

export function readDeadLetterKey(key: Key): {
  groupId: number;
  partition: number;
  offset: number;
} {
  return {
    groupId: readKeyU32(key, 6),
    partition: readKeyU16(key, 10),
    offset: readKeyU48(key, 12),
  };
}

/** Returns the key prefix of the topic's retries, parked events or dead letters, for all groups. */
export function failedRowsPrefix(rows: "retries" | "parked" | "dead", topicId: number): Key {
  const prefixes = { retries: retryPrefix, parked: parkedKind, dead: deadLetterPrefix };
  return prefixes[rows] + encodeKeyU32(topicId);
}

/** Returns the key prefix of the index of the group's dead letters by time of death. */
export function deadLetterIndexPrefix(topicId: number, groupId: number): Key {
  return deadTimePrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

/** Returns the key prefix of the topic's event history. */
export function topicHistoryNotesPrefix(topicId: number): Key {
  return allHistoryNotesPrefix + encodeKeyU32(topicId);
}

/** Returns the key prefix of the schedules of a topic, or of all topics. */
export function schedulesPrefix(topicId?: number): Key {
  return topicId === undefined ? schedulePrefix : schedulePrefix + encodeKeyU32(topicId);
}

export function scheduleKey(topicId: number, name: string): Key {
  return schedulesPrefix(topicId) + encodeKeyText(name);
}

export function scheduleKeyName(key: Key): string {
  return readKeyText(key, 6).text;
}

/** Returns the key prefix of the past runs of the schedule with this key. */
export function pastRunsPrefix(schedule: Key): Key {
  return pastRunsKind + schedule.slice(schedulePrefix.length);
}

export function dedupSegmentKey(segmentId: number): Key {
  return dedupSegmentPrefix + encodeKeyU32(segmentId);
}

/** Returns the key prefix of the segment's pages. */
export function dedupPagesPrefix(segmentId: number): Key {
  return dedupPagePrefix + encodeKeyU32(segmentId);
}

export function dedupPageKey(segmentId: number, page: number): Key {
  return dedupPagesPrefix(segmentId) + encodeKeyU32(page);
}

export function dedupCoverageKey(topicId: number, partition: number): Key {
  return dedupCoveragePrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function finishTimesPrefix(topicId: number, partition: number): Key {
  return finishTimesKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function consumedUntilKey(topicId: number, partition: number): Key {
  return consumedKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function idBlockChecksPrefix(topicId: number, partition: number): Key {
  return idChecksKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function resultKey(topicId: number, partition: number, offset: number): Key {
  return resultsKind + encodeKeyU32(topicId) + encodeKeyU16(partition) + encodeKeyU48(offset);
}

/** Reads the offset from the last six bytes of a key. */
export function readTrailingKeyOffset(key: Key): number {
  return readKeyU48(key, key.length - 6);
}

/** Returns the key prefix of the group's leases, in one partition or in all. */
export function leasesPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = leasePrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

export function leaseKey(leasesOfPartition: Key, offset: number): Key {
  return leasesOfPartition + encodeKeyU48(offset);
}

export function readLeaseKey(key: Key): { partition: number; offset: number } {
  return { partition: readKeyU16(key, 10), offset: readKeyU48(key, 12) };
}

/** Returns the key prefix of the events that the group skips, in one partition or in all. */
export function skippedEventsPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = leftOutKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

/** Returns the key prefix of the group's parked events, in one partition or in all. */
export function parkedPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = parkedKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

/** Returns the key prefix of the recent starts that count toward the group's rate limits. */
export function rateWindowsPrefix(topicId: number, groupId: number): Key {
  return ratePrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

/**
 * Returns the key prefix of the rows that record which dead letters block their keys, in one
 * partition or in all.
 */
export function blockersPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = blockerKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

export function deadLetterKeyToBlockerKey(letter: Key): Key {
  return blockerKind + letter.slice(deadLetterPrefix.length);
}

export function blockerKeyToDeadLetterKey(blocker: Key): Key {
  return deadLetterPrefix + blocker.slice(blockerKind.length);
}

export function postponedKeysPrefix(topicId: number, groupId: number): Key {
  return postponedKeyKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

export function readSkippedEventOffset(key: Key): number {
  return readKeyU48(key, 12);
}

/** Encodes a row value as JSON. */
export function encodeJsonRowValue(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value), "utf8");
}

/** Decodes a JSON row value. */
export function decodeJsonRowValue<T>(value: Uint8Array): T {
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString("utf8");
  return JSON.parse(text) as T;
}

/** Returns the key prefix of the partition's fired log. */
export function firedLogPrefix(topicId: number, partition: number): Key {
  return firedPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Returns the first sequence number of the fired log row with this key. */
export function firedKeySequence(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}
