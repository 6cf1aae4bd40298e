/**
 * Repairs a stopped database for `cronosdb repair`, in this order:
 *
 *   log     truncate the log where it becomes unreadable (log/segments/truncate-log.ts)
 *   runs    correct or empty damaged pages (store/runs/repair-runs.ts)
 *   order   sort misplaced rows, which lookups miss (store/lmdb/rebuild-lmdb-tree.ts)
 *   store   rewrite or delete damaged rows (repair-rows.ts)
 *   keys    correct inconsistent rows (models/keys/check-keys.ts)
 *   shard   accept a log that is shorter than other shards expect (sharding/links/shard-rollback-detector.ts)
 *   flush   continue after an interrupted flush whose records are lost (adopt-partial-flush.ts)
 *
 * Rows are changed by ordinary transactions. No background work runs, so no event fires and no key
 * expires. Repairs that lose data run only if the user accepts the loss.
 */
import { nodeStateFile } from "../../cluster/node-file.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { truncateLog, planLogTruncation } from "../../log/segments/truncate-log.ts";
import type { LogTruncationPlan } from "../../log/segments/truncate-log.ts";
import { refuseUnfinishedCopy } from "../../engine/backup/unfinished-copy.ts";
import {
  acceptRolledBackLog,
  readRollbackDetectionState,
} from "../../sharding/links/shard-rollback-detector.ts";
import { readShardIdentity, storedShardCount } from "../../engine/layout/rows.ts";
import { listNonMetaShards } from "../../engine/layout/directories.ts";
import { unfinishedRepairFile, unreservedIdsFile } from "../../engine/layout/unfinished-repair.ts";
import type { PartialRecords } from "../../engine/layout/unfinished-repair.ts";
import { findLogDirectory, openLogDirectory } from "../../log/segments/log-directory.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { createCollectionIdGenerator } from "../../models/keys/collection-ids.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { stagedElementPrefixes } from "../../sharding/moves/incoming-elements.ts";
import type { LmdbVerificationReport } from "../../store/lmdb/verify-lmdb-tree.ts";
import { repairRuns } from "../../store/runs/repair-runs.ts";
import { adoptPartialFlush, describePartialFlush, readWholeFrom } from "./adopt-partial-flush.ts";
import type { RepairDependencies } from "./repair-dependencies.ts";
import { recoverRowValues, repairRows } from "./repair-rows.ts";
import { withOfflineShard } from "./stopped-shard.ts";

export interface RepairReport {
  /** The faults that were repaired. */
  readonly repaired: readonly string[];
  /** The data that was lost. Without `acceptLoss`, it lists the data that a repair would lose. */
  readonly lost: readonly string[];
}

export interface RepairOptions {
  readonly acceptLoss?: boolean;
  /** An extra change from the caller, which runs after the rows have been repaired. */
  readonly amend?: ((tx: Transaction) => void) | undefined;
}

/**
 * Repairs the database and reports the changes. Rejects with LOCKED while a server has the
 * directory open, NOT_FOUND if there is no database, or CORRUPTION if it cannot be read (`cronosdb
 * inspect` then shows details).
 */
export async function repairDatabaseFiles(
  dataDir: string,
  deps: RepairDependencies,
  options: RepairOptions = {},
): Promise<RepairReport> {
  const { disk } = deps;
  await refuseUnfinishedCopy(disk, dataDir);
  const hasStore = await disk.exists(`${dataDir}/store/base.mdb`);
  if (!hasStore && (await findLogDirectory(disk, dataDir)) === undefined) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  const unlock = await disk.lockDirectory(dataDir);
  try {
    const { repaired, lost } = await new DataRepair(dataDir, deps, options).run();
    return { repaired, lost };
  } finally {
    await unlock();
  }
}

class DataRepair implements RepairReport {
  readonly repaired: string[] = [];
  readonly lost: string[] = [];
  readonly #dataDir: string;
  readonly #deps: RepairDependencies;
  readonly #acceptLoss: boolean;
  readonly #amend: RepairOptions["amend"];
  #partial: PartialRecords | undefined;

  constructor(
    dataDir: string,
    deps: RepairDependencies,
    { acceptLoss = false, amend }: RepairOptions,
  ) {
    this.#dataDir = dataDir;
    this.#deps = deps;
    this.#acceptLoss = acceptLoss;
    this.#amend = amend;
  }

  async run(): Promise<RepairReport> {
    const unfinished = unfinishedRepairFile(this.#deps.disk, this.#dataDir);
    const interrupted = await unfinished.read();
    if (interrupted !== undefined) {
      this.#partial = interrupted;
      this.lost.push(describePartialFlush(interrupted));
      if (!this.#acceptLoss) return this;
    }
    // This opens the store, which completes an interrupted flush from its copy.
    await readWholeFrom(this.#dataDir, this.#deps);
    const store = await this.#verifyStore();
    const directory = await openLogDirectory(this.#deps.disk, this.#dataDir);
    if (!(await this.#repairLog(directory, store?.appliedIndex ?? 0))) return this;
    const runs = await repairRuns(this.#deps.disk, `${this.#dataDir}/store/runs`, this.#acceptLoss);
    this.repaired.push(...runs.repaired);
    this.lost.push(...runs.lost);
    const isRunCut = runs.lost.length > 0;
    if (isRunCut && !this.#acceptLoss) return this;
    const isRebuilt = await this.#rebuildStore(store);
    // Replay the whole log, which has the correct values of rows written while the store was
    // damaged.
    const isRewound = isRunCut || isRebuilt;
    const wholeFrom = await readWholeFrom(this.#dataDir, this.#deps);
    await withOfflineShard(this.#dataDir, { ...this.#deps, isRewound }, async (shard, log) => {
      // An older copy of the log is intact, but can end before the store's last flush.
      await this.#notePartialRecords({ first: log.head + 1, last: wholeFrom });
      if (log.head < wholeFrom && !this.#acceptLoss) return;
      const rows = await recoverRowValues(store?.damaged ?? [], log);
      if (await this.#repairRows(shard, rows)) await this.#repairKeys(shard);
      if (this.#amend !== undefined) await shard.execute(this.#amend);
      await this.#acceptLogEnd(shard);
      if (isRewound) await shard.flush();
    });
    if (this.#partial !== undefined) {
      await adoptPartialFlush(this.#dataDir, this.#deps, this.#partial.last);
      await unfinished.remove();
    }
    return this;
  }

  async #verifyStore(): Promise<LmdbVerificationReport | undefined> {
    try {
      return await this.#deps.verifyStore(`${this.#dataDir}/store`);
    } catch (error) {
      if (isCronosError(error, "NOT_FOUND")) return undefined;
      throw error;
    }
  }

  /** Rebuilds the store if rows are out of order. Returns true if it did. */
  async #rebuildStore(store: LmdbVerificationReport | undefined): Promise<boolean> {
    if (store?.misplaced === undefined) return false;
    await this.#deps.rebuildStore(`${this.#dataDir}/store`);
    this.repaired.push(`Rows of the store: ${store.misplaced} were out of order`);
    return true;
  }

  /** Truncates a damaged log. Returns whether the log can be opened afterwards. */
  async #repairLog(directory: string, appliedIndex: number): Promise<boolean> {
    const { disk, random } = this.#deps;
    const found = await planLogTruncation(disk, directory, appliedIndex);
    const node = nodeStateFile(disk, this.#dataDir);
    const hasLog = (await findLogDirectory(disk, this.#dataDir)) !== undefined;
    // For a cluster node without a local log, report the loss of the records that are only in the
    // cluster's log, even if its store is empty and there is nothing to truncate.
    const loss =
      hasLog || (await node.read()) === undefined ? found : describeNodeLoss(appliedIndex);
    if (loss === undefined) return true;
    if (loss.lost !== undefined) {
      this.lost.push(lossText(loss));
      const last = await readWholeFrom(this.#dataDir, this.#deps);
      await this.#notePartialRecords({ first: loss.lost.first, last });
    }
    if (loss.lost !== undefined && !this.#acceptLoss) return false;
    if (loss.lost !== undefined) await this.#markUnreservedIds();
    if (found !== undefined)
      await truncateLog(disk, { directory, cut: { ...found, ...loss }, random });
    await node.remove();
    if (loss.lost === undefined) this.repaired.push(`${loss.reason}: the store has all of it`);
    return true;
  }

  /** The rows of an interrupted flush cannot be completed without the log, nor be undone. */
  async #notePartialRecords(partial: PartialRecords): Promise<void> {
    if (partial.last < partial.first || this.#partial !== undefined) return;
    this.lost.push(describePartialFlush(partial));
    if (!this.#acceptLoss) return;
    await unfinishedRepairFile(this.#deps.disk, this.#dataDir).write(partial);
    this.#partial = partial;
  }

  /** Returns whether all rows are repaired. */
  async #repairRows(
    shard: Shard,
    rows: Awaited<ReturnType<typeof recoverRowValues>>,
  ): Promise<boolean> {
    if (rows.size === 0) return true;
    const refusal = new Error("Something would be lost");
    try {
      const { repaired } = await shard.execute((tx) => {
        const repairs = repairRows(tx, rows);
        this.lost.push(...repairs.lost);
        if (repairs.lost.length > 0 && !this.#acceptLoss) throw refusal;
        return repairs;
      });
      this.repaired.push(...repaired);
    } catch (error) {
      if (error !== refusal) throw error;
      return false;
    }
    // Flush, so that the repaired rows replace the damaged ones on disk.
    await shard.flush();
    return true;
  }

  async #acceptLogEnd(shard: Shard): Promise<void> {
    const { refused } = readRollbackDetectionState(shard.tip);
    if (refused !== undefined) {
      const [by, index] = refused;
      this.lost.push(`Records after ${index}: this is an older copy than shard ${by} last saw`);
    }
    if (!this.#acceptLoss) return;
    await this.#markUnreservedIds();
    const isOneOfSeveral =
      readShardIdentity(shard.tip) !== undefined || storedShardCount(shard.tip) > 1;
    if (isOneOfSeveral || refused !== undefined) await shard.execute(acceptRolledBackLog);
  }

  /** Must precede each change that lets a server start without the lost records. */
  async #markUnreservedIds(): Promise<void> {
    const { disk } = this.#deps;
    if ((await listNonMetaShards(disk, this.#dataDir)).length === 0) return;
    await unreservedIdsFile(disk, this.#dataDir).write(true);
  }

  async #repairKeys(shard: Shard): Promise<void> {
    const faults = [...findKeyIntegrityFaults(shard.tip, stagedElementPrefixes(shard.tip))];
    const losses = faults.filter(({ isLoss }) => isLoss === true);
    for (const { problem } of losses) this.lost.push(problem);
    if (losses.length > 0 && !this.#acceptLoss) return;
    const newId = createCollectionIdGenerator(this.#deps.clock, this.#deps.random);
    // Apply the repairs one at a time. After an interruption, the finished repairs remain and the
    // next run finds the rest.
    for (const { problem, steps, isLoss } of faults) {
      for (const step of steps(newId)) await shard.execute(step);
      if (isLoss !== true) this.repaired.push(problem);
    }
  }
}

/**
 * Describes the records that a node loses by leaving its cluster. Its log is in NATS and not
 * damaged, so only the operator can decide to abandon it.
 */
function describeNodeLoss(appliedIndex: number): Pick<LogTruncationPlan, "reason" | "lost"> {
  const lost = { first: appliedIndex + 1, last: undefined };
  const reason =
    "they are in the log of the cluster, which this directory leaves. While NATS has the " +
    "whole log, `cronosdb serve --detach --cluster …` loses nothing";
  return { lost, reason };
}

function lossText({ reason, lost }: Pick<LogTruncationPlan, "reason" | "lost">): string {
  if (lost === undefined) return reason;
  const { first, last } = lost;
  return `Records ${first} to ${last ?? "the end, if there were any"}: ${reason}`;
}
