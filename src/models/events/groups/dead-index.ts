/**
 * Indexes a group's dead letters by time of death. Each dead letter has a small index row in
 * addition to the row that holds the event. The key has the time, partition and offset. The value
 * is:
 *
 *   0   6   due time, little-endian
 *   6   …   the beginning of the last error, UTF-8
 *
 * Dead letters from earlier versions have no index rows until dead-indexer.ts adds them.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU16, encodeKeyU48, readKeyU16, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Row } from "../../../store/base-tree.ts";
import { deadLetterKey, deadLetterIndexPrefix } from "../topics/rows.ts";
import { unblockKeyOfDeadLetter, blockKeyByDeadLetter } from "./dead-letter-blockers.ts";
import type { DeadLetterIndexEntry } from "./dead-counts.ts";
import { ERROR_PATTERN_CHARACTERS_MAX } from "./normalize-error-message.ts";
import type { Group } from "./group.ts";
import { decodeFailedEvent, encodeFailedEvent } from "./retry.ts";
import type { FailedEvent } from "./retry.ts";

const ERROR_AT = 6;
/** The length of the key prefix, which holds the row kind, the topic id and the group id. */
const PREFIX_LENGTH = 10;

export interface LocatedDeadLetter {
  readonly partition: number;
  readonly offset: number;
  readonly failed: FailedEvent;
}

/** Stores a dead letter. It may replace an earlier one, because a seek can redeliver an event. */
export function putDeadLetter(tx: Transaction, group: Group, letter: LocatedDeadLetter): void {
  const key = deadLetterKey(group.topic.id, group.id, letter);
  const before = tx.get(key);
  if (before === undefined) tx.onApplied(() => group.deadLetters++);
  else deleteEntry(tx, group, { ...letter, failed: decodeFailedEvent(before) });
  tx.put(key, encodeFailedEvent(letter.failed));
  putDeadLetterIndexEntry(tx, group, letter);
  blockKeyByDeadLetter(tx, group, { row: key, event: letter.failed.event });
}

export function deleteDeadLetter(tx: Transaction, group: Group, letter: LocatedDeadLetter): void {
  const key = deadLetterKey(group.topic.id, group.id, letter);
  tx.delete(key);
  unblockKeyOfDeadLetter(tx, group, key);
  deleteEntry(tx, group, letter);
  tx.onApplied(() => group.deadLetters--);
}

/** Adds the dead letter to the index, unless it is already indexed. */
export function putDeadLetterIndexEntry(
  tx: Transaction,
  group: Group,
  letter: LocatedDeadLetter,
): void {
  const key = entryKey(group, letter);
  if (!group.isIndexed && tx.get(key) !== undefined) return;
  const error = Buffer.from(letter.failed.error.slice(0, ERROR_PATTERN_CHARACTERS_MAX), "utf8");
  const value = tx.reserve(key, ERROR_AT + error.length);
  value.writeUIntLE(letter.failed.due, 0, 6);
  value.set(error, ERROR_AT);
  group.deadTally?.changed(tx, { key, item: decodeDeadLetterIndexEntry([key, value]) }, 1);
}

function deleteEntry(tx: Transaction, group: Group, letter: LocatedDeadLetter): void {
  const key = entryKey(group, letter);
  // A read after many writes makes the operation index them, which slows down a large redrive.
  if (group.isIndexed && group.deadTally === undefined) return tx.delete(key);
  const value = tx.get(key);
  if (value === undefined) return;
  group.deadTally?.changed(tx, { key, item: decodeDeadLetterIndexEntry([key, value]) }, -1);
  tx.delete(key);
}

function entryKey(group: Group, { partition, offset, failed }: LocatedDeadLetter): Key {
  return deadLetterIndexEntryKey(group, { deadAt: failed.deadAt, partition, offset });
}

export function deadLetterIndexEntryKey(
  group: Group,
  { deadAt, partition, offset }: Pick<DeadLetterIndexEntry, "deadAt" | "partition" | "offset">,
): Key {
  const prefix = deadLetterIndexPrefix(group.topic.id, group.id);
  return prefix + encodeKeyU48(deadAt) + encodeKeyU16(partition) + encodeKeyU48(offset);
}

/** Returns an entry that has only the position of a deleted index row. */
export function deletedDeadLetterIndexEntry(key: Key): DeadLetterIndexEntry {
  return decodeDeadLetterIndexEntry([key, new Uint8Array(ERROR_AT)]);
}

export function decodeDeadLetterIndexEntry([key, value]: Row): DeadLetterIndexEntry {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return {
    deadAt: readKeyU48(key, PREFIX_LENGTH),
    partition: readKeyU16(key, PREFIX_LENGTH + 6),
    offset: readKeyU48(key, PREFIX_LENGTH + 8),
    due: bytes.readUIntLE(0, 6),
    error: bytes.toString("utf8", ERROR_AT),
  };
}
