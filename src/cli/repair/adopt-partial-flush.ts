/**
 * Makes a store usable that has only some rows of records which the log has lost, because the
 * server stopped during their flush.
 */
import { dropIndexEntries, BucketCatalog } from "../../models/documents/catalog.ts";
import { addToBucketTotals, readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { withIndex } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { parseCappedLimits, repairInsertionOrder } from "../../models/documents/capped.ts";
import { documentRowPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { isCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import { readShardIdentity } from "../../engine/layout/rows.ts";
import type { PartialRecords } from "../../engine/layout/unfinished-repair.ts";
import { openLogDirectory } from "../../log/segments/log-directory.ts";
import { planLogTruncation, truncateLog } from "../../log/segments/truncate-log.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { RepairDependencies } from "./repair-dependencies.ts";
import { recountWindows } from "./recount-windows.ts";
import { UsedSeriesIds } from "./used-series-ids.ts";
import { withOfflineShard } from "./stopped-shard.ts";

export function describePartialFlush({ first, last }: PartialRecords): string {
  return (
    `Parts of the transactions in records ${first} to ${last}: the server stopped while ` +
    "it wrote them to the store, and their other parts remain. A backup or the directory " +
    "of another node avoids that"
  );
}

/** Returns BaseTree.wholeFrom, or 0 for a store that is missing or needs repair before it opens. */
export async function readWholeFrom(
  dataDir: string,
  { disk, openStore }: RepairDependencies,
): Promise<number> {
  if (!(await disk.exists(`${dataDir}/store/base.mdb`))) return 0;
  try {
    const base = await openStore(`${dataDir}/store`);
    await base.close();
    return base.wholeFrom ?? 0;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return 0;
    throw error;
  }
}

/**
 * Derives indexes, totals and counters from the documents and points again, and continues the log
 * after record `wholeFrom`. The rows of new points contain the index of their record, so none may be
 * reused.
 */
export async function adoptPartialFlush(
  dataDir: string,
  deps: RepairDependencies,
  wholeFrom: number,
): Promise<void> {
  const { disk, random } = deps;
  await withOfflineShard(dataDir, deps, async (shard) => {
    const catalog = new BucketCatalog();
    const buckets = Array.from(catalog.list(shard.tip));
    await Promise.all(
      buckets.map((bucket) => shard.execute((tx) => rederive(tx, catalog, bucket))),
    );
    await recountWindows(shard);
    // Only the meta shard has the catalog of time series.
    if (readShardIdentity(shard.tip) === undefined) {
      const used = new UsedSeriesIds(shard.tip);
      used.addPointsOf(shard.tip);
      await shard.execute((tx) => used.reserve(tx));
    }
    await shard.flush();
  });
  const base = await deps.openStore(`${dataDir}/store`);
  const appliedIndex = logIndex(Math.max(base.appliedIndex, wholeFrom));
  await base.write([], appliedIndex).finally(() => base.close());
  const directory = await openLogDirectory(disk, dataDir);
  const cut = await planLogTruncation(disk, directory, appliedIndex);
  if (cut !== undefined) await truncateLog(disk, { directory, cut, random });
}

/** Counts and orders the bucket's documents, and makes the next start rebuild its indexes. */
function rederive(tx: Transaction, catalog: BucketCatalog, bucket: Bucket): void {
  if (parseCappedLimits(bucket.settings) !== undefined) repairInsertionOrder(tx, bucket.id);
  const stored = readBucketTotals(tx, bucket.id);
  const missing = { documents: -stored.documents, bytes: -stored.bytes };
  const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
  for (const [, document] of tx.range(start, end)) {
    missing.documents++;
    missing.bytes += document.length;
  }
  addToBucketTotals(tx, bucket.id, missing);
  let now = bucket;
  for (const index of bucket.indexes) {
    if (index.state === "failed") continue;
    dropIndexEntries(tx, index.id);
    const isRebuilding = index.state === "ready" || index.isRebuilding === true;
    now = withIndex(now, { ...index, state: "building", isRebuilding, error: undefined });
  }
  if (now !== bucket) catalog.save(tx, now);
}
