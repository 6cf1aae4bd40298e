/**
 * Rewinds consumer groups after the newest row of a fired log (the list of events that have become
 * due) is lost. A group stores its position as a sequence number in that log. The lost sequence
 * numbers will be assigned again, so a group that is already past them would miss the new events.
 * Such groups are moved back to the end of the log.
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, readKeyU16, readKeyU32 } from "../../base/key.ts";
import { firedRowEndSequence } from "../../models/events/topics/fired-log.ts";
import { decodeGroupPosition, encodeGroupPosition } from "../../models/events/topics/position.ts";
import {
  sequenceFromFiredLogKey,
  firedEventLogPrefix,
  partitionRowKey,
  groupPositionsPrefix,
  decodeJsonRowValue,
} from "../../models/events/topics/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";

const firedKind = firedEventLogPrefix(0, 0).slice(0, 2);

/**
 * Moves consumer groups back to the end of their log of fired events, if `lost` was its newest row.
 * Call this after deleting that row.
 */
export function rewindConsumerGroups(tx: Transaction, lost: Key): void {
  if (!lost.startsWith(firedKind)) return;
  const topicId = readKeyU32(lost, 2);
  const partition = readKeyU16(lost, 6);
  const fired = firedEventLogPrefix(topicId, partition);
  const [last] = tx.range(fired, keyAfterPrefix(fired), { reverse: true, limit: 1 });
  if (last !== undefined && sequenceFromFiredLogKey(last[0]) > sequenceFromFiredLogKey(lost))
    return;
  const checkpoint = tx.get(partitionRowKey(topicId, partition));
  const counted =
    checkpoint === undefined ? 0 : decodeJsonRowValue<{ fired: number }>(checkpoint).fired;
  const end = last === undefined ? counted : firedRowEndSequence(last);
  const groups = groupPositionsPrefix(topicId, 0).slice(0, 6);
  const positions = [...tx.range(groups, keyAfterPrefix(groups))];
  for (const [key, value] of positions) {
    if (readKeyU16(key, 10) !== partition) continue;
    const position = decodeGroupPosition(value);
    if (position.sequence <= end) continue;
    const gaps = position.gaps.filter(({ sequence, count }) => sequence + count <= end);
    tx.put(key, encodeGroupPosition({ ...position, sequence: end, gaps, cancelled: 0 }));
  }
}
