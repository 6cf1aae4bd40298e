/**
 * Blocks of which retention has left only ids. The dedup index compares the id in the block, so a
 * block stays while one of its ids is known (known-id.ts), and while one of its events has a row
 * as a retry, a parked event or a dead letter.
 *
 * removeIds() passes each block once, a dedup time after it was created. A block that is needed
 * longer gets a *check* row. Its key has the time at which the block is examined again, its value
 * the number of events (u32, little-endian): a cancellation may split the block meanwhile.
 */
import type { Key } from "../../../base/key.ts";
import { keyU48, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { graceMs, lastFinish } from "../dedup/finish-times.ts";
import { deleteResultRows } from "../results/result-row.ts";
import { Block } from "../topics/block.ts";
import { putCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { blockKeyOffset, idChecksPrefix, prefixEnd, readLastOffset } from "../topics/rows.ts";

/** One operation examines no further block once it has seen so many events or bytes. */
const OPERATION_EVENTS = 4096;
const OPERATION_BYTES = 4 * 1024 * 1024;
/** A block of an event with a row is examined once in a dedup time, or in this time if longer. */
const CHECK_INTERVAL_MS_MIN = 3_600_000;

export interface IdBlock {
  readonly partition: Partition;
  readonly block: Block;
  /** Wall clock, Unix ms. */
  readonly now: number;
}

export interface RemovedIds {
  readonly bytes: number;
  /** Blocks of smaller offsets were examined. */
  readonly next: number;
  /** There is more to do at once. */
  readonly hasMore: boolean;
  /** When there will be more to do; Infinity: not unless events are published or removed. */
  readonly nextAt: number;
}

/** Until when the block is needed at least, if none of its events is stored any more. */
export function neededUntil(view: ReadView, { partition, block, now }: IdBlock): number {
  const { dedupTtlMs } = partition.topic.settings;
  const offsets = { offset: block.firstOffset, end: block.endOffset };
  if (dedupTtlMs > 0) {
    let finishedAt = lastFinish(view, partition, offsets);
    const grace = graceMs(partition);
    for (let k = 0; k < block.count; k++) {
      if (block.length(k) > 0) finishedAt = Math.max(finishedAt, block.due(k) + grace);
    }
    if (finishedAt > 0 && finishedAt + dedupTtlMs > now) return finishedAt + dedupTtlMs;
  }
  for (const group of partition.positions) {
    if (group.ephemeral || !group.hasRowsIn(view, offsets)) continue;
    // A multiple of the interval: checks of one block that are added after each start become one.
    const intervalMs = Math.max(dedupTtlMs, CHECK_INTERVAL_MS_MIN);
    return now - (now % intervalMs) + intervalMs;
  }
  return now;
}

/** Has the block examined again at `at`, unless removeIds() has yet to pass it. */
export function checkLater(tx: Transaction, { partition, block, now }: IdBlock, at: number): void {
  if (passedAt(partition, block) > now) return;
  // The dedup time may be too long for a key; such a block is examined again after each start.
  if (at >= 2 ** 48) return;
  const key = checksPrefix(partition) + keyU48(at) + keyU48(block.firstOffset);
  tx.reserve(key, 4).writeUInt32LE(block.count);
}

/**
 * Removes blocks that have neither events nor needed ids: those whose checks are due, and some
 * from offset `from` on. A block that still has events is left to removeFired().
 */
export function removeIds(
  tx: Transaction,
  partition: Partition,
  { from, now }: { readonly from: number; readonly now: number },
): RemovedIds {
  const { checks, blocks, ...progress } = blocksToExamine(tx, partition, { from, now });
  // On a full disk, the few bytes of later checks must not stop the removal of other blocks.
  tx.useReserve();
  for (const key of checks) tx.delete(key);
  let bytes = 0;
  let { nextAt } = progress;
  for (const block of blocks.values()) {
    const until = neededUntil(tx, { partition, block, now });
    if (until > now) {
      checkLater(tx, { partition, block, now }, until);
      nextAt = Math.min(nextAt, until);
      continue;
    }
    tx.delete(partition.blocksPrefix + keyU48(block.firstOffset));
    deleteResultRows(tx, { partition, block });
    bytes += block.bytes.length;
  }
  if (bytes > 0) {
    partition.bytes -= bytes;
    tx.onUndone(() => (partition.bytes += bytes));
    putCheckpoint(tx, partition);
  }
  return { ...progress, bytes, nextAt };
}

/** Returns the blocks without events by first offset, and the check rows that led to some. */
function blocksToExamine(
  view: ReadView,
  partition: Partition,
  { from, now }: { readonly from: number; readonly now: number },
) {
  const found = { checks: [] as Key[], blocks: new Map<number, Block>(), next: from };
  const seen = { events: 0, bytes: 0 };
  const isFull = (): boolean => seen.events >= OPERATION_EVENTS || seen.bytes >= OPERATION_BYTES;
  const add = (block: Block): void => {
    seen.events += block.count;
    seen.bytes += block.bytes.length;
    if (isOnlyIds(block)) found.blocks.set(block.firstOffset, block);
  };
  const keyOf = (offset: number): Key => partition.blocksPrefix + keyU48(offset);
  let nextAt = Number.POSITIVE_INFINITY;
  const prefix = checksPrefix(partition);
  for (const [key, count] of view.range(prefix, prefixEnd(prefix))) {
    const at = readKeyU48(key, prefix.length);
    if (at > now) {
      nextAt = at;
      break;
    }
    if (isFull()) return { ...found, hasMore: true, nextAt };
    found.checks.push(key);
    const offset = readLastOffset(key);
    seen.events++;
    const end = keyOf(offset + Buffer.from(count).readUInt32LE());
    for (const row of view.range(keyOf(offset), end)) add(blockOf(row));
  }
  for (const row of view.range(keyOf(from), partition.blocksEnd)) {
    const block = blockOf(row);
    if (passedAt(partition, block) > now) {
      nextAt = Math.min(nextAt, passedAt(partition, block));
      break;
    }
    if (isFull()) return { ...found, hasMore: true, nextAt };
    found.next = block.endOffset;
    add(block);
  }
  return { ...found, hasMore: false, nextAt };
}

/** When removeIds() passes the block: the earliest time at which its ids can be forgotten. */
function passedAt(partition: Partition, block: Block): number {
  return block.createdAt + graceMs(partition) + partition.topic.settings.dedupTtlMs;
}

function blockOf([key, value]: Row): Block {
  return new Block(value, blockKeyOffset(key));
}

function checksPrefix({ topic, number }: Partition): Key {
  return idChecksPrefix(topic.id, number);
}

function isOnlyIds(block: Block): boolean {
  for (let k = 0; k < block.count; k++) if (!block.isGone(k)) return false;
  return true;
}
