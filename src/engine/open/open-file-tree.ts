/**
 * Opens the on-disk base tree. Most rows are in LMDB. Time-series rows are in run files, because
 * they are numerous, written in bulk and dropped a whole window at a time.
 *
 *   <directory>/base.mdb   LMDB
 *   <directory>/runs/      runs, with one partition per policy and window of blocks, per kind of
 *                          series index row, and per head's chunks
 *   <directory>/flush      on a cluster node, a copy of the running flush
 */
import { toCronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import type { DamagedRowDescriber } from "../../store/storage-damage.ts";
import { FlushJournal } from "../../store/flush-journal.ts";
import { PrefixRoutedTree } from "../../store/prefix-routed-tree.ts";
import { RUN_CACHE_BYTES } from "../../store/runs/run.ts";
import { requireManifest } from "../../store/runs/missing-files.ts";
import { openRunTree } from "../../store/runs/run-tree.ts";
import { sizeInBudget } from "../common/memory-budget.ts";
import type { EngineSettings } from "../common/settings.ts";

/**
 * The key prefixes that select a partition: "Sb" + policy u32 + window start u32, "Si" + kind u8,
 * and "Sw" + head u32.
 */
const rules = [
  { prefix: "Sb", bytes: 10 },
  { prefix: "Si", bytes: 3 },
  { prefix: "Sw", bytes: 6 },
];

export interface FileTreeOptions {
  /** The settings that size the caches. */
  readonly settings?: EngineSettings | undefined;
  readonly warn: (message: string) => void;
  /** Names a damaged row when one is read. */
  readonly nameDamage?: DamagedRowDescriber | undefined;
  /** Whether the log is on other machines, and so can be lost while the store survives. */
  readonly hasRemoteLog?: boolean;
}

/** Opens the tree in `directory`, which must be locked by the caller. */
export async function openOnDiskBaseTree(
  disk: Disk,
  directory: string,
  options: FileTreeOptions,
): Promise<BaseTree> {
  // The module is loaded lazily, so that simulations do not need the native library.
  const { openLmdbTree } = await import("../../store/lmdb/lmdb-tree.ts");
  await disk.makeDirectory(directory);
  const { nameDamage, settings } = options;
  const main = openLmdbTree(directory, { nameDamage, cacheBytes: settings?.rowCacheBytes });
  try {
    return await withSeriesRowsInRunFiles(main, { ...options, disk, directory });
  } catch (error) {
    await main.close();
    throw error;
  }
}

export interface RunFilesOptions extends FileTreeOptions {
  readonly disk: Disk;
  /** See RunTreeOptions.clock. */
  readonly clock?: SchedulerClock;
  /** The store's directory. The run files are in its runs/ subdirectory. */
  readonly directory: string;
}

/** Returns a tree that routes time-series rows to run files and all other rows to `main`. */
export async function withSeriesRowsInRunFiles(
  main: BaseTree,
  { disk, clock, directory, warn, nameDamage, settings, hasRemoteLog }: RunFilesOptions,
): Promise<BaseTree> {
  const onMergeError = (error: unknown): void => {
    warn(`Runs in ${directory}/runs were not merged: ${toCronosError(error).message}`);
  };
  await requireManifest(disk, `${directory}/runs`, main.appliedIndex);
  const cacheBytes = sizeInBudget(RUN_CACHE_BYTES, settings);
  const options = { rules, onMergeError, nameDamage, cacheBytes, clock };
  const routed = await openRunTree(disk, `${directory}/runs`, options);
  const journal = hasRemoteLog === true ? new FlushJournal(disk, directory) : undefined;
  return new PrefixRoutedTree({
    main,
    routed,
    journal,
    prefixes: rules.map(({ prefix }) => prefix),
  });
}
