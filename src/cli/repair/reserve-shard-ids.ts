/**
 * After the meta shard has lost records, other shards can have rows under the numbers that those
 * records assigned: ids of namespaces and time series, and positions in the outbox of points. The
 * meta shard would assign them again. Lost topics and buckets need nothing here, because a shard
 * drops them when it connects.
 */
import { isCronosError } from "../../base/errors.ts";
import { encodeKeyU48, keyFromBytes, keyToBytes, readKeyU32 } from "../../base/key.ts";
import { listNonMetaShards, shardDirectory } from "../../engine/layout/directories.ts";
import { rowsWithPrefix } from "../../engine/layout/rows.ts";
import { unreservedIdsFile } from "../../engine/layout/unfinished-repair.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { keyCountPrefix } from "../../models/keys/rows.ts";
import { baseNamespaceId } from "../../models/namespaces/databases.ts";
import { nextNamespaceId, skipNamespaceIds } from "../../models/namespaces/namespaces.ts";
import { lastAppliedOutboxEntryKey, outboxPrefix } from "../../models/series/catalog/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { firstHomeRows } from "../../sharding/links/home-rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { RepairDependencies } from "./repair-dependencies.ts";
import { withOfflineShard } from "./stopped-shard.ts";
import { UsedSeriesIds } from "./used-series-ids.ts";

/**
 * Makes the meta shard skip the ids that others use, if a repair has accepted a loss on it. Returns
 * a message for each damaged shard.
 */
export async function reserveIdsOfOtherShards(
  dataDir: string,
  deps: RepairDependencies,
): Promise<string[]> {
  const mark = unreservedIdsFile(deps.disk, dataDir);
  if ((await mark.read()) === undefined) return [];
  const others = await listNonMetaShards(deps.disk, dataDir);
  const damaged: string[] = [];
  await withLockedShard(dataDir, deps, async (meta) => {
    const series = new UsedSeriesIds(meta.tip);
    series.addPointsOf(meta.tip);
    let namespaceId = 0;
    for (const number of others) {
      const path = shardDirectory(dataDir, number);
      if ((await findLogDirectory(deps.disk, path)) === undefined) continue;
      await withLockedShard(path, deps, async (shard) => {
        series.addPointsOf(shard.tip);
        namespaceId = Math.max(namespaceId, lastNamespaceId(shard.tip));
        await shard.execute((tx) => rewindOutboxPosition(tx, meta.nextIndex - 1));
      }).catch((error: unknown) => {
        if (!isCronosError(error, "CORRUPTION")) throw error;
        const advice = `repair ${path}, and then run this command again`;
        damaged.push(`Shard ${number} cannot be read, so its ids may be used again: ${advice}`);
      });
    }
    await meta.execute((tx) => {
      series.reserve(tx);
      skipNamespaceIds(tx, namespaceId);
    });
    await mark.remove();
  });
  return damaged;
}

async function withLockedShard(
  path: string,
  deps: RepairDependencies,
  work: (shard: Shard) => Promise<void>,
): Promise<void> {
  const unlock = await deps.disk.lockDirectory(path);
  await withOfflineShard(path, deps, work).finally(unlock);
}

/** A transaction can write a namespace's data before the shard has its copy of the namespace. */
function lastNamespaceId(view: ReadView): number {
  let last = nextNamespaceId(view) - 1;
  for (const [tail] of rowsWithPrefix(view, keyCountPrefix))
    last = Math.max(last, baseNamespaceId(readKeyU32(tail, 0)));
  for (let rows = firstHomeRows(view); rows !== undefined; rows = firstHomeRows(view, rows.end))
    last = Math.max(last, baseNamespaceId(rows.namespaceId));
  return last;
}

/** A shard skips the outbox entries up to this position, so it must not be beyond the meta log. */
function rewindOutboxPosition(tx: Transaction, lastRecord: number): void {
  const end = `${outboxPrefix}${encodeKeyU48(lastRecord)}\xff\xff\xff\xff`;
  const applied = tx.get(lastAppliedOutboxEntryKey);
  if (applied !== undefined && keyFromBytes(applied) > end)
    tx.put(lastAppliedOutboxEntryKey, keyToBytes(end));
}
