/**
 * Performs a one-time upgrade of a database from an earlier CronosDB version. Those versions
 * dropped the ids of unfinished events from the dedup index after `dedupTtlMs`, and removed the
 * blocks of retries, parked events and dead letters. Operations by id need both, so this runs
 * before the database accepts requests.
 *
 * The row that marks the upgrade as complete is written once the restored entries are in segments.
 * Until then, each startup repeats the upgrade.
 */
import { isCronosError } from "../../../base/errors.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Row } from "../../../store/base-tree.ts";
import type { DedupIndexMaintainer } from "../dedup/dedup-index-maintainer.ts";
import { scanFailedEventRows, idsToRetain } from "../dedup/needed-ids.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { encodedBlockBytes, writeBlock } from "../topics/block.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { LongReadRunner } from "../topics/long-reads.ts";
import { findBlock } from "../topics/lookup.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { dedupIdUpgradeMarkerKey, eventOffsetFromKeySuffix } from "../topics/rows.ts";
import { messageIdFieldByteRange } from "./retention.ts";

const OPERATION_BLOCKS = 512;

export interface DedupIdRestoreDependencies {
  readonly shard: Shard;
  readonly catalog: TopicCatalog;
  readonly dedup: DedupIndexMaintainer;
  readonly reads: LongReadRunner;
}

/**
 * Restores the missing ids and blocks. The dedup index must be started; `now` is wall-clock time.
 */
export function restoreMissingDedupIds(deps: DedupIdRestoreDependencies, now: number): void {
  const { shard, catalog, dedup, reads } = deps;
  if (shard.tip.get(dedupIdUpgradeMarkerKey) !== undefined) return;
  let hasIds = false;
  for (const topic of catalog.topics()) {
    const before = shard.now - topic.settings.dedupTtlMs + 1;
    for (const partition of topic.partitions) {
      restoreBlocks(shard, partition);
      for (const id of idsToRetain(shard.tip, partition, { before, now })) {
        if (id === undefined) continue;
        dedup.renew(partition, id, 0);
        hasIds = true;
      }
    }
  }
  const mark = (): void => {
    shard.run((tx) => {
      tx.useReserve();
      tx.put(dedupIdUpgradeMarkerKey, Buffer.of(1));
    });
  };
  if (!hasIds) return mark();
  const marked = dedup.writeAdded(() => reads.pause()).then(mark);
  marked.catch((error: unknown) => {
    if (!isCronosError(error)) throw error;
  });
}

function restoreBlocks(shard: Shard, partition: Partition): void {
  let rows: Row[] = [];
  const restore = (): void => {
    if (rows.length > 0) shard.run((tx) => putIdBlocks(tx, partition, rows));
    rows = [];
  };
  for (const row of scanFailedEventRows(shard.tip, partition)) {
    if (row === undefined || rows.length >= OPERATION_BLOCKS) restore();
    if (row === undefined) continue;
    if (findBlock(shard.tip, partition, eventOffsetFromKeySuffix(row[0])) === undefined)
      rows.push(row);
  }
  restore();
}

/**
 * For each failed or waiting event in `rows`, writes a block that contains only its id, like the
 * blocks that retention leaves.
 */
function putIdBlocks(tx: Transaction, partition: Partition, rows: readonly Row[]): void {
  // Use the disk reserve, because this runs at startup and the database must open on a full disk.
  tx.useReserve();
  const bytesBefore = partition.bytes;
  tx.onUndone(() => (partition.bytes = bytesBefore));
  for (const [rowKey, value] of rows) {
    const key = partition.blocksPrefix + encodeKeyU48(eventOffsetFromKeySuffix(rowKey));
    // Several groups may have a row for the same event.
    if (tx.get(key) !== undefined) continue;
    const { event, createdAt, due } = decodeFailedEvent(value);
    const bytes = Buffer.from(event.buffer, event.byteOffset, event.length);
    const { start, end } = messageIdFieldByteRange(bytes, 0, bytes.length);
    const size = encodedBlockBytes(1, true, end - start);
    const id = { start: () => start, end: () => end, due: () => due, removed: () => true };
    writeBlock(tx.reserve(key, size), { bytes, createdAt, count: 1, ...id }, true);
    partition.bytes += size;
  }
  putPartitionCheckpoint(tx, partition);
}
