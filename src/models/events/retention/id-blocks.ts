/**
 * Removes blocks in which retention has left only the event ids. A duplicate check compares the id
 * in the block, so a block must stay while any of its ids is remembered (known-id.ts), and while
 * any of its events is a retry, a parked event or a dead letter.
 *
 * removeExpiredIdOnlyBlocks() scans each block once, `dedupTtlMs` after it was created. A block
 * that is needed longer gets a *check* row. The row's key has the time at which to examine the
 * block again. Its value is the number of events (u32, little-endian), because a cancellation may
 * split the block in the meantime.
 *
 * A check also deletes the expired results of removed events, because their block may stay much
 * longer: for its ids, or for another event that is due later.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { dedupGraceMs, lastFinishTime, offsetsFinishedAfter } from "../dedup/finish-times.ts";
import { deleteResultRows, offsetsWithResultRows } from "../results/result-row.ts";
import { EventBlock } from "../topics/block.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import {
  firstOffsetFromBlockKey,
  idOnlyBlockRecheckPrefix,
  prefixUpperBound,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";

/** An operation examines no more blocks once it has seen this many events or bytes. */
const OPERATION_EVENTS = 4096;
const OPERATION_BYTES = 4 * 1024 * 1024;
/**
 * The minimum interval between attempts to delete a block that is kept because one of its events is
 * a retry, a dead letter or waiting for its key's limit.
 */
const CHECK_INTERVAL_MS_MIN = 3_600_000;

export interface IdOnlyBlock {
  readonly partition: Partition;
  readonly block: EventBlock;
  /** The wall-clock time in Unix milliseconds. */
  readonly now: number;
}

export interface IdOnlyBlockRemovalResult {
  readonly bytes: number;
  /** The offset at which the next call continues. */
  readonly next: number;
  /** Whether more blocks can be examined immediately. */
  readonly hasMore: boolean;
  /**
   * The time at which the next block must be examined, or Infinity if there is none until events
   * are published or removed.
   */
  readonly nextAt: number;
}

/** Returns the earliest time at which a block that contains only ids may be deleted. */
export function idOnlyBlockExpiryTime(
  view: ReadView,
  { partition, block, now }: IdOnlyBlock,
): number {
  const { dedupTtlMs } = partition.topic.settings;
  const offsets = { offset: block.firstOffset, end: block.endOffset };
  if (dedupTtlMs > 0) {
    let finishedAt = lastFinishTime(view, partition, offsets);
    const grace = dedupGraceMs(partition);
    for (let k = 0; k < block.count; k++) {
      if (block.length(k) > 0) finishedAt = Math.max(finishedAt, block.due(k) + grace);
    }
    if (finishedAt > 0 && finishedAt + dedupTtlMs > now) return finishedAt + dedupTtlMs;
  }
  for (const group of partition.positions) {
    if (group.ephemeral || !group.hasRowsIn(view, offsets)) continue;
    // Round the time of the next check up to a multiple of the interval. The time is part of the
    // check's row key, so scheduling it again after a restart overwrites that row instead of adding
    // one.
    const intervalMs = Math.max(dedupTtlMs, CHECK_INTERVAL_MS_MIN);
    return now - (now % intervalMs) + intervalMs;
  }
  return now;
}

/**
 * Schedules an attempt to delete the block at `at`. Does nothing for a block so new that the
 * regular scan of removeExpiredIdOnlyBlocks() will still reach it.
 */
export function scheduleIdOnlyBlockExpiry(
  tx: Transaction,
  { partition, block, now }: IdOnlyBlock,
  at: number,
): void {
  if (firstScanAt(partition, block) <= now) putCheck(tx, { partition, block }, at);
}

/** Schedules the deletion of the results that the block's removed events at `offsets` have left. */
export function scheduleResultExpiry(
  tx: Transaction,
  { partition, block }: Omit<IdOnlyBlock, "now">,
  offsets: readonly number[],
): void {
  const { retentionMs } = partition.topic.settings;
  const [offset, last] = [offsets[0], offsets.at(-1)];
  if (offset === undefined || last === undefined || retentionMs === 0) return;
  const finishedAt = lastFinishTime(tx, partition, { offset, end: last + 1 });
  putCheck(tx, { partition, block }, finishedAt + retentionMs);
}

/** Deletes the results of removed events, unless they were finished recently or may run again. */
function removeExpiredResults(tx: Transaction, { partition, block, now }: IdOnlyBlock): void {
  const { retentionMs } = partition.topic.settings;
  if (retentionMs === 0) return;
  const offsets = offsetsWithResultRows(tx, { partition, block }).filter((offset) =>
    block.isRemoved(offset - block.firstOffset),
  );
  if (offsets.length === 0) return;
  const range = { offset: block.firstOffset, end: block.endOffset };
  const recent = new Set(
    offsetsFinishedAfter(tx, partition, { ...range, time: now - retentionMs }),
  );
  const mayRun = createMayRunAgainCheck(tx, { partition, block });
  const expired = offsets.filter((offset) => !recent.has(offset) && !mayRun(offset));
  const positions = new Set(expired.map((offset) => offset - block.firstOffset));
  deleteResultRows(tx, { partition, block }, positions);
  const kept = offsets.filter((offset) => recent.has(offset));
  scheduleResultExpiry(tx, { partition, block }, kept);
}

/** Returns a test for whether a group has an event of the block as a retry, parked or dead. */
export function createMayRunAgainCheck(
  view: ReadView,
  { partition, block }: Omit<IdOnlyBlock, "now">,
): (offset: number) => boolean {
  const range = { offset: block.firstOffset, end: block.endOffset };
  const groups = [...partition.positions].filter(
    (it) => !it.ephemeral && it.hasRowsIn(view, range),
  );
  return (offset) => groups.some((group) => group.hasRowsIn(view, { offset, end: offset + 1 }));
}

function putCheck(
  tx: Transaction,
  { partition, block }: Omit<IdOnlyBlock, "now">,
  at: number,
): void {
  // Schedule no check if a very long `dedupTtlMs` makes the time too large for the row key. Such a
  // block is rechecked after each restart.
  if (at >= 2 ** 48) return;
  const key = checksPrefix(partition) + encodeKeyU48(at) + encodeKeyU48(block.firstOffset);
  tx.reserve(key, 4).writeUInt32LE(block.count);
  partition.onChanged();
}

/**
 * Deletes blocks that contain only event ids, once those ids are no longer needed. It examines the
 * blocks whose scheduled recheck is due, and a limited number of blocks from offset `from` on. A
 * block that still has events is left to removeFiredEvents().
 */
export function removeExpiredIdOnlyBlocks(
  tx: Transaction,
  partition: Partition,
  { from, now }: { readonly from: number; readonly now: number },
): IdOnlyBlockRemovalResult {
  const { checks, checked, blocks, ...progress } = blocksToExamine(tx, partition, { from, now });
  // Use the disk reserve, so that on a full disk the small rows that schedule later checks do not
  // prevent the removal of other blocks.
  tx.useReserve();
  for (const key of checks) tx.delete(key);
  let bytes = 0;
  let { nextAt } = progress;
  for (const block of blocks.values()) {
    const until = idOnlyBlockExpiryTime(tx, { partition, block, now });
    if (until > now) {
      scheduleIdOnlyBlockExpiry(tx, { partition, block, now }, until);
      nextAt = Math.min(nextAt, until);
      continue;
    }
    tx.delete(partition.blocksPrefix + encodeKeyU48(block.firstOffset));
    deleteResultRows(tx, { partition, block });
    bytes += block.bytes.length;
  }
  for (const block of checked.values()) removeExpiredResults(tx, { partition, block, now });
  if (bytes > 0) {
    partition.bytes -= bytes;
    tx.onUndone(() => (partition.bytes += bytes));
    putPartitionCheckpoint(tx, partition);
  }
  return { ...progress, bytes, nextAt };
}

/**
 * Returns the candidates for deletion (blocks that contain only ids, keyed by first offset), the
 * row keys and all blocks of the scheduled rechecks that were due, and where and when to continue.
 */
function blocksToExamine(
  view: ReadView,
  partition: Partition,
  { from, now }: { readonly from: number; readonly now: number },
) {
  const found = {
    checks: [] as Key[],
    checked: new Map<number, EventBlock>(),
    blocks: new Map<number, EventBlock>(),
    next: from,
  };
  const seen = { events: 0, bytes: 0 };
  const isFull = (): boolean => seen.events >= OPERATION_EVENTS || seen.bytes >= OPERATION_BYTES;
  const add = (block: EventBlock): void => {
    seen.events += block.count;
    seen.bytes += block.bytes.length;
    if (isOnlyIds(block)) found.blocks.set(block.firstOffset, block);
  };
  const keyOf = (offset: number): Key => partition.blocksPrefix + encodeKeyU48(offset);
  let nextAt = Number.POSITIVE_INFINITY;
  const prefix = checksPrefix(partition);
  for (const [key, count] of view.range(prefix, prefixUpperBound(prefix))) {
    const at = readKeyU48(key, prefix.length);
    if (at > now) {
      nextAt = at;
      break;
    }
    if (isFull()) return { ...found, hasMore: true, nextAt };
    found.checks.push(key);
    const offset = eventOffsetFromKeySuffix(key);
    seen.events++;
    const end = keyOf(offset + Buffer.from(count).readUInt32LE());
    for (const row of view.range(keyOf(offset), end)) {
      const block = blockOf(row);
      found.checked.set(block.firstOffset, block);
      add(block);
    }
  }
  for (const row of view.range(keyOf(from), partition.blocksEnd)) {
    const block = blockOf(row);
    if (firstScanAt(partition, block) > now) {
      nextAt = Math.min(nextAt, firstScanAt(partition, block));
      break;
    }
    if (isFull()) return { ...found, hasMore: true, nextAt };
    found.next = block.endOffset;
    add(block);
  }
  return { ...found, hasMore: false, nextAt };
}

/**
 * Returns when removeExpiredIdOnlyBlocks() first scans the block: the earliest time at which its
 * ids can expire.
 */
function firstScanAt(partition: Partition, block: EventBlock): number {
  return block.createdAt + dedupGraceMs(partition) + partition.topic.settings.dedupTtlMs;
}

function blockOf([key, value]: Row): EventBlock {
  return new EventBlock(value, firstOffsetFromBlockKey(key));
}

function checksPrefix({ topic, number }: Partition): Key {
  return idOnlyBlockRecheckPrefix(topic.id, number);
}

function isOnlyIds(block: EventBlock): boolean {
  for (let k = 0; k < block.count; k++) if (!block.isGone(k)) return false;
  return true;
}
