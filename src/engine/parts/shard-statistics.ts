/** Collects the statistics of a shard's log, store and transactions. */
import type { Shard } from "../../shard/shard.ts";
import type { EngineDependencies } from "./engine-dependencies.ts";

export async function collectShardStatistics(shard: Shard, deps: EngineDependencies) {
  const log = await deps.log.stats();
  const store = deps.base.stats();
  const { memtableBytes, transactions, ...ages } = shard.stats;
  return {
    logBytes: log.bytes,
    logSegments: log.segments.length,
    logFirstIndex: log.firstIndex,
    logHeadIndex: log.headIndex,
    memtableBytes,
    transactionsOpen: transactions,
    transactionAgeMsMax: ages.transactionAgeMsMax,
    snapshotAgeMsMax: ages.snapshotAgeMsMax,
    snapshotPinnedBytes: ages.snapshotPinnedBytes,
    storeBytesOnDisk: store.bytesOnDisk,
    storeBytesUsed: store.bytesUsed,
    storeRows: store.rows,
    readOnly: shard.cause === undefined ? 0 : 1,
    clockBehindMs: shard.now - deps.clock.now(),
  };
}
