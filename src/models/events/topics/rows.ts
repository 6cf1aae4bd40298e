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
 *   13 fired           topic id, partition, first sequence u48              due spans (fired-log.ts)
 *   14 scoped topic    namespace id u32, topic text                         JSON (topic.ts)
 *   15 delivery key    —                                                    delivery-id.ts
 *   16 lease           topic id, group id, partition, offset u48            sequence (leases.ts)
 *   17 left out        topic id, group id, partition, offset u48            — (offsets-to-skip.ts)
 *   18 parked          topic id, group id, partition, key text, due, offset retry (parked-queue.ts)
 *   19 rate            topic id, group id, key text                         rate-window.ts
 *   20 dead time       topic id, group id, died u48, partition, offset      dead-index.ts
 *   21 note            topic id, generation u48, id text, time u48, u16     JSON (event-history-store.ts)
 *   22 task            task id u32                                          JSON (bulk-task.ts)
 *   23 webhook         topic id, group text                                 JSON (webhook.ts)
 *   24 past runs       topic id, name text, number u32                      notes (past-runs.ts)
 *   25 finish times    topic id, partition, first offset u48                finish-times.ts
 *   26 consumed        topic id, partition                                  finish-times.ts
 *   27 id check        topic id, partition, time u48, first offset u48      id-blocks.ts
 *   28 ids kept        —                                                    missing-dedup-ids.ts
 *   29 result          topic id, partition, offset u48                      JSON (result-row.ts)
 *   30 batch           part u8, …                                           JSON (batch-rows.ts)
 *   31 batch child     topic id, id text                                    JSON (batch-rows.ts)
 *   32 blocker         topic id, group id, partition, offset u48            — (dead-letter-blockers.ts)
 *   33 postponed key   topic id, group id, key text                         postponed-key-tracker.ts
 *   34 outbox          see outbox-rows.ts                                   JSON (outbox.ts)
 *   35 decided step    transaction id text, index u32                       committed-changes.ts
 *   36 task progress   topic id, task id u32                                JSON
 *   37 workflow        topic id, part u8, …                                 runs/run-keys.ts
 *   38 child backlog   topic id, batch number u48, position u32             child-set.ts
 *   39 home batch      namespace id u32, part u8, …                         JSON (batch-rows.ts)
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

const rowKindPrefix = (number: number): Key => eventsPrefix + encodeKeyU8(number);

export const catalogCountersKey: Key = rowKindPrefix(0);
export const globalTopicRowPrefix: Key = rowKindPrefix(1);
const partitionPrefix = rowKindPrefix(2);
export const allBlocksPrefix: Key = rowKindPrefix(3);
const duePrefix = rowKindPrefix(4);
const groupPrefix = rowKindPrefix(5);
const positionPrefix = rowKindPrefix(6);
const retryPrefix = rowKindPrefix(7);
const deadLetterPrefix = rowKindPrefix(8);
const schedulePrefix = rowKindPrefix(9);
export const dedupSegmentPrefix: Key = rowKindPrefix(10);
export const dedupPagePrefix: Key = rowKindPrefix(11);
export const dedupIndexedOffsetPrefix: Key = rowKindPrefix(12);
const firedPrefix = rowKindPrefix(13);
export const namespacedTopicPrefix: Key = rowKindPrefix(14);
export const deliveryIdSecretKey: Key = rowKindPrefix(15);
export const leasePrefix: Key = rowKindPrefix(16);
const skippedEventKind = rowKindPrefix(17);
const parkedKind = rowKindPrefix(18);
const ratePrefix = rowKindPrefix(19);
const deadTimePrefix = rowKindPrefix(20);
export const allHistoryNotesPrefix = rowKindPrefix(21);
export const bulkTaskPrefix: Key = rowKindPrefix(22);
export const webhookPrefix: Key = rowKindPrefix(23);
const pastRunsKind = rowKindPrefix(24);
const finishTimesKind = rowKindPrefix(25);
const consumedKind = rowKindPrefix(26);
const idChecksKind = rowKindPrefix(27);
export const dedupIdUpgradeMarkerKey: Key = rowKindPrefix(28);
const resultsKind = rowKindPrefix(29);
export const jobBatchRowPrefix: Key = rowKindPrefix(30);
export const jobBatchChildRowPrefix: Key = rowKindPrefix(31);
const blockerKind = rowKindPrefix(32);
const postponedKeyKind = rowKindPrefix(33);
export const outboxPrefix: Key = rowKindPrefix(34);
export const committedTxStepRowPrefix: Key = rowKindPrefix(35);
export const bulkTaskProgressPrefix: Key = rowKindPrefix(36);
export const workflowRowPrefix: Key = rowKindPrefix(37);
export const childBacklogRowPrefix: Key = rowKindPrefix(38);
export const homeBatchRowPrefix: Key = rowKindPrefix(39);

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
  dedupIndexedOffsetPrefix,
  firedPrefix,
  leasePrefix,
  skippedEventKind,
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
  jobBatchChildRowPrefix,
  blockerKind,
  postponedKeyKind,
  bulkTaskProgressPrefix,
  workflowRowPrefix,
  childBacklogRowPrefix,
];
const perTopicKinds: ReadonlySet<Key> = new Set(perTopicPrefixes);

/** The per-topic rows that define consumers. They count towards storage quotas. */
export const consumerRowPrefixes: readonly Key[] = [groupPrefix, webhookPrefix];

/** The other per-topic rows that count towards storage quotas, in addition to the events. */
export const meteredTopicRowPrefixes: readonly Key[] = [
  retryPrefix,
  deadLetterPrefix,
  schedulePrefix,
  parkedKind,
  ratePrefix,
  deadTimePrefix,
  allHistoryNotesPrefix,
  pastRunsKind,
  resultsKind,
  jobBatchChildRowPrefix,
  postponedKeyKind,
  workflowRowPrefix,
];

/**
 * Maps the key prefix of each kind of per-partition row to the byte position of the partition
 * number in its keys.
 */
export const partitionOffsetByRowPrefix: ReadonlyMap<Key, number> = new Map([
  ...[partitionPrefix, allBlocksPrefix, duePrefix, dedupIndexedOffsetPrefix, firedPrefix].map(
    (each) => {
      return [each, 6] as const;
    },
  ),
  ...[finishTimesKind, consumedKind, idChecksKind, resultsKind].map((each) => [each, 6] as const),
  ...[positionPrefix, retryPrefix, deadLetterPrefix, leasePrefix, skippedEventKind, parkedKind].map(
    (each) => [each, 10] as const,
  ),
]);

/** The length of a partition's key prefix: row kind, topic id and partition. */
const PARTITION_KEY_LENGTH = 2 + 4 + 2;
/** The length of a group's key prefix: row kind, topic id and group id. */
export const GROUP_KEY_PREFIX_BYTES = 2 + 4 + 4;

/** Returns the smallest key that sorts after every key with this prefix. */
export function prefixUpperBound(prefix: Key): Key {
  return keyAfterPrefix(prefix) as Key;
}

/**
 * Returns the id of the topic that a row belongs to, or undefined for a row of another kind. The
 * prefix of a kind alone counts as the first possible id.
 */
export function topicIdOfRow(key: Key): number | undefined {
  const kind = key.slice(0, catalogCountersKey.length);
  if (!perTopicKinds.has(kind)) return undefined;
  return readKeyU32(key.padEnd(kind.length + 4, "\0"), kind.length);
}

export function topicRowKey(topic: TopicRef): Key {
  if (topicRefNamespaceId(topic) === GLOBAL_TOPIC_NAMESPACE_ID)
    return globalTopicRowPrefix + encodeKeyText(topicRefName(topic));
  return (
    namespacedTopicPrefix +
    encodeKeyU32(topicRefNamespaceId(topic)) +
    encodeKeyText(topicRefName(topic))
  );
}

/** Decodes the key of a topic's row. */
export function decodeTopicRowKey(key: Key): TopicRef {
  if (key.startsWith(globalTopicRowPrefix))
    return readKeyText(key, globalTopicRowPrefix.length).text;
  const at = namespacedTopicPrefix.length;
  return topicRef(readKeyU32(key, at), readKeyText(key, at + 4).text);
}

export function partitionRowKey(topicId: number, partition: number): Key {
  return partitionPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Returns the key prefix of the partition's blocks. */
export function partitionBlocksPrefix(topicId: number, partition: number): Key {
  return allBlocksPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Returns the first offset of the block with this key. */
export function firstOffsetFromBlockKey(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}

/** Returns the key prefix of the partition's index of pending events by due time. */
export function dueIndexPrefix(topicId: number, partition: number): Key {
  return duePrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Reads the due time from the key of a due index row. */
export function timeFromDueIndexKey(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}

/** Reads the first event's offset from the key of a due index row. */
export function offsetFromDueIndexKey(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH + 6);
}

/** Returns the topic id of the schedule with this key. */
export function topicIdFromScheduleKey(key: Key): number {
  return readKeyU32(key, 2);
}

/** Returns the key prefix of the topic's groups. */
export function groupsPrefix(topicId: number): Key {
  return groupPrefix + encodeKeyU32(topicId);
}

export function groupRowKey(topicId: number, group: string): Key {
  return groupsPrefix(topicId) + encodeKeyText(group);
}

/** Returns the name of the group with this key. */
export function nameFromGroupRowKey(key: Key): string {
  return readKeyText(key, 2 + 4).text;
}

export function webhookRowKey(topicId: number, group: string): Key {
  return webhookPrefix + encodeKeyU32(topicId) + encodeKeyText(group);
}

export function decodeWebhookRowKey(key: Key): { topicId: number; name: string } {
  return { topicId: readKeyU32(key, 2), name: nameFromGroupRowKey(key) };
}

/** Returns the key prefix of the group's positions. */
export function groupPositionsPrefix(topicId: number, groupId: number): Key {
  return positionPrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

export function groupPositionKey(topicId: number, groupId: number, partition: number): Key {
  return groupPositionsPrefix(topicId, groupId) + encodeKeyU16(partition);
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

export function retryKey(partitionRetriesPrefix: Key, retryAt: number, offset: number): Key {
  return partitionRetriesPrefix + encodeKeyU48(retryAt) + encodeKeyU48(offset);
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

/**
 * Returns the key prefix of the topic's retries, parked events (which wait for their key's limit)
 * or dead letters, for all groups.
 */
export function failedEventRowsPrefix(rows: "retries" | "parked" | "dead", topicId: number): Key {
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

export function nameFromScheduleKey(key: Key): string {
  return readKeyText(key, 6).text;
}

/** Returns the key prefix of the past runs of the schedule with this key. */
export function schedulePastRunsPrefix(schedule: Key): Key {
  return pastRunsKind + schedule.slice(schedulePrefix.length);
}

export function dedupSegmentKey(segmentId: number): Key {
  return dedupSegmentPrefix + encodeKeyU32(segmentId);
}

/** Returns the key prefix of the pages of one segment of the dedup index. */
export function dedupPagesPrefix(segmentId: number): Key {
  return dedupPagePrefix + encodeKeyU32(segmentId);
}

export function dedupPageKey(segmentId: number, page: number): Key {
  return dedupPagesPrefix(segmentId) + encodeKeyU32(page);
}

export function dedupIndexedOffsetKey(topicId: number, partition: number): Key {
  return dedupIndexedOffsetPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function eventFinishTimesPrefix(topicId: number, partition: number): Key {
  return finishTimesKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function consumedWatermarkKey(topicId: number, partition: number): Key {
  return consumedKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function idOnlyBlockRecheckPrefix(topicId: number, partition: number): Key {
  return idChecksKind + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

export function eventResultKey(topicId: number, partition: number, offset: number): Key {
  return resultsKind + encodeKeyU32(topicId) + encodeKeyU16(partition) + encodeKeyU48(offset);
}

/** Reads the offset from the last six bytes of a key. */
export function eventOffsetFromKeySuffix(key: Key): number {
  return readKeyU48(key, key.length - 6);
}

/** Returns the key prefix of the group's leases, in one partition or in all. */
export function leasesPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = leasePrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

export function leaseKey(partitionLeasesPrefix: Key, offset: number): Key {
  return partitionLeasesPrefix + encodeKeyU48(offset);
}

export function readLeaseKey(key: Key): { partition: number; offset: number } {
  return { partition: readKeyU16(key, 10), offset: readKeyU48(key, 12) };
}

/** Returns the key prefix of the events that the group skips, in one partition or in all. */
export function skippedEventsPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = skippedEventKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

/**
 * Returns the key prefix of the group's events that wait for a per-key limit (parked events), in
 * one partition or in all.
 */
export function parkedEventsPrefix(topicId: number, groupId: number, partition?: number): Key {
  const prefix = parkedKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

/**
 * Returns the key prefix of the rows that record recently started events, which count toward the
 * group's rate limits.
 */
export function rateLimitWindowsPrefix(topicId: number, groupId: number): Key {
  return ratePrefix + encodeKeyU32(topicId) + encodeKeyU32(groupId);
}

/**
 * Returns the key prefix of the rows that mark dead letters as blocking later events with the same
 * ordering key, in one partition or in all.
 */
export function blockingDeadLettersPrefix(
  topicId: number,
  groupId: number,
  partition?: number,
): Key {
  const prefix = blockerKind + encodeKeyU32(topicId) + encodeKeyU32(groupId);
  return partition === undefined ? prefix : prefix + encodeKeyU16(partition);
}

export function deadLetterKeyToBlockerKey(letter: Key): Key {
  return blockerKind + letter.slice(deadLetterPrefix.length);
}

export function blockerKeyToDeadLetterKey(blocker: Key): Key {
  return deadLetterPrefix + blocker.slice(blockerKind.length);
}

export function postponedEventKeysPrefix(topicId: number, groupId: number): Key {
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

/** Returns the key prefix of the partition's log of fired events. */
export function firedEventLogPrefix(topicId: number, partition: number): Key {
  return firedPrefix + encodeKeyU32(topicId) + encodeKeyU16(partition);
}

/** Reads the first event's sequence number from a row key of the log of fired events. */
export function sequenceFromFiredLogKey(key: Key): number {
  return readKeyU48(key, PARTITION_KEY_LENGTH);
}
