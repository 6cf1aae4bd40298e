/**
 * Repairs a cluster node with several shards whose NATS servers are lost. Each shard becomes
 * standalone with the data in its store.
 *
 * After a crash the stores may reflect very different times, and a server rejects shards that do
 * not match shard 0. Shard 0 is therefore authoritative. A shard that it expects is adopted, even
 * if the shard has no data on disk, and a shard that it does not know is moved aside. Shard 0 is
 * repaired last, so an interrupted repair can be run again.
 */
import { CronosError } from "../../base/errors.ts";
import { nodesStoringShard } from "../../cluster/assignment.ts";
import { shardNumbers, META_SHARD } from "../../cluster/slot-map.ts";
import { databaseId } from "../../engine/common/database-id.ts";
import { listNonMetaShards, shardDirectory } from "../../engine/layout/directories.ts";
import {
  shardIdentityKey,
  slotMapKey,
  decodePlacement,
  readShardIdentity,
  storedShardCount,
} from "../../engine/layout/rows.ts";
import { encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { readShardPlan } from "../../sharding/placement/plan.ts";
import type { BaseTree, ReadView } from "../../store/base-tree.ts";
import { describePartialFlush } from "./adopt-partial-flush.ts";
import { repairDatabaseFiles } from "./repair-data.ts";
import type { RepairOptions, RepairReport } from "./repair-data.ts";
import type { RepairDependencies } from "./repair-dependencies.ts";

const loss =
  "Records that are only in the logs of the cluster, and parts of transactions over shards. " +
  "While NATS has the whole log, `cronosdb serve --detach --cluster …` loses nothing";

/**
 * Makes each shard of a node standalone. Without `acceptLoss`, no data is changed. Rejects as
 * repairDatabaseFiles() does.
 */
export async function repairNodeAsStandalone(
  dataDir: string,
  deps: RepairDependencies,
  { acceptLoss = false }: Pick<RepairOptions, "acceptLoss"> = {},
): Promise<RepairReport> {
  const reports: RepairReport[] = [{ repaired: [], lost: [loss] }];
  const unlock = await deps.disk.lockDirectory(dataDir);
  try {
    await refusePartial(dataDir, deps);
    reports.push(...(await (acceptLoss ? repairOtherShards : previewLoss)(dataDir, deps)));
  } finally {
    await unlock();
  }
  if (acceptLoss) reports.push(await repairShard({ dataDir, shard: META_SHARD }, deps));
  const repaired = reports.flatMap((report) => report.repaired);
  return { repaired, lost: reports.flatMap(({ lost }) => lost) };
}

/**
 * Throws if a shard is stored only on other nodes, so that it is not silently replaced by an empty
 * shard.
 */
async function refusePartial(dataDir: string, deps: RepairDependencies): Promise<void> {
  const read = (base: BaseTree) => ({ plan: readShardPlan(base), count: storedShardCount(base) });
  const { plan, count } = await readStore(dataDir, deps, read);
  const present = await listNonMetaShards(deps.disk, dataDir);
  const missing = shardNumbers(count).flatMap((shard) => {
    const holders = nodesStoringShard(plan, shard);
    return holders && !present.includes(shard) ? [`shards/${shard} (${holders.join(", ")})`] : [];
  });
  if (missing.length === 0) return;
  const text =
    `Node in ${dataDir} does not store all shards. Copy these directories from stopped nodes, ` +
    `or create them empty to give up their data: ${missing.join(", ")}`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { dataDir } });
}

async function previewLoss(dataDir: string, deps: RepairDependencies): Promise<RepairReport[]> {
  const meta = await readStore(dataDir, deps, metaIn);
  const lost = (await readStore(dataDir, deps, describeLoss)).map((text) => `Shard 0: ${text}`);
  for (const shard of await listNonMetaShards(deps.disk, dataDir)) {
    const texts = await readLocked(shardDirectory(dataDir, shard), deps, (base) => {
      return isUnknownToMetaShard(meta, shard, base) ? [unknownShardLoss] : describeLoss(base);
    });
    lost.push(...texts.map((text) => `Shard ${shard}: ${text}`));
  }
  return [{ repaired: [], lost }];
}

const unknownShardLoss = "all of it, because shard 0 is older than this shard";

function describeLoss({ appliedIndex, wholeFrom = appliedIndex }: BaseTree): string[] {
  const partial = { first: appliedIndex + 1, last: wholeFrom };
  const isEmpty = wholeFrom === 0;
  const text = isEmpty
    ? "all of it, because its store is empty"
    : `records after ${appliedIndex}, if any`;
  return wholeFrom > appliedIndex ? [text, describePartialFlush(partial)] : [text];
}

function metaIn(base: BaseTree) {
  const about = { database: databaseId(base), map: decodePlacement(base.get(slotMapKey)) };
  return { ...about, count: storedShardCount(base) };
}

function isUnknownToMetaShard(
  meta: ReturnType<typeof metaIn>,
  shard: number,
  view: ReadView,
): boolean {
  if (meta.database === undefined) return readShardIdentity(view) !== undefined;
  if (meta.map.shards.includes(shard)) return false;
  return countAllKeys(view) > 0 || decodePlacement(view.get(slotMapKey)).version > meta.map.version;
}

async function repairOtherShards(
  dataDir: string,
  deps: RepairDependencies,
): Promise<RepairReport[]> {
  const { disk, clock } = deps;
  const meta = await readStore(dataDir, deps, metaIn);
  const reports: RepairReport[] = [];
  const highest = Math.max(meta.count - 1, ...(await listNonMetaShards(disk, dataDir)));
  for (let shard = META_SHARD + 1; shard <= highest; shard++) {
    const path = shardDirectory(dataDir, shard);
    await disk.makeDirectory(path);
    if (await readLocked(path, deps, (view) => isUnknownToMetaShard(meta, shard, view))) {
      const aside = `${dataDir}/shard-${shard}-lost-${Math.floor(clock.now())}`;
      await disk.rename(path, aside);
      const text = `All of shard ${shard}: shard 0 is older than this shard. Its files are in ${aside}`;
      reports.push({ repaired: [], lost: [text] });
      await disk.makeDirectory(path);
      await readLocked(path, deps, () => {});
      for (const parent of [dataDir, `${dataDir}/shards`]) await disk.syncDirectory(parent);
    }
    const amend = (tx: Transaction): void => {
      if (meta.database === undefined || readShardIdentity(tx) !== undefined) return;
      tx.put(shardIdentityKey, encodeJsonRowValue({ database: meta.database, shard }));
    };
    reports.push(await repairShard({ dataDir, shard, amend }, deps));
  }
  return reports;
}

async function repairShard(
  { dataDir, shard, amend }: Pick<RepairOptions, "amend"> & { dataDir: string; shard: number },
  deps: RepairDependencies,
): Promise<RepairReport> {
  const path = shardDirectory(dataDir, shard);
  const { repaired, lost } = await repairDatabaseFiles(path, deps, { acceptLoss: true, amend });
  const named = (text: string): string => `Shard ${shard}: ${text}`;
  return { repaired: repaired.map(named), lost: lost.map(named) };
}

/** Opens the store, creating it if necessary, and returns the result of `read`. */
async function readStore<T>(path: string, deps: RepairDependencies, read: (base: BaseTree) => T) {
  const base = await deps.openStore(`${path}/store`);
  try {
    return read(base);
  } finally {
    await base.close();
  }
}

async function readLocked<T>(path: string, deps: RepairDependencies, read: (base: BaseTree) => T) {
  const unlock = await deps.disk.lockDirectory(path);
  return readStore(path, deps, read).finally(unlock);
}
