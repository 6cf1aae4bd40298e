/**
 * Restores the key order of a damaged base tree. A corrupted key is out of order, so lookups miss
 * it and may also miss its neighbours. All rows are copied as stored into a new file, which then
 * atomically replaces the old file. An interrupted rebuild therefore always leaves a complete tree.
 *
 *   base.mdb           the tree
 *   rebuilt/base.mdb   the new tree, until it is durable
 *
 * A key with a single wrong byte is repaired. Other damaged rows are copied unchanged, after which
 * they can be found and removed.
 */
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Key } from "../../base/key.ts";
import { openLmdbEnvironment, putMetadataNumber, readMetadataNumber } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import { syncDirectory } from "./lmdb-file.ts";
import { LmdbRowIterator } from "./lmdb-rows.ts";
import { readMemoryMapUsage } from "./lmdb-stats.ts";
import { checkMemoryMapCanGrow } from "./map-size.ts";
import { repairRow } from "./repair-row.ts";
import type { DamagedRow } from "./repair-row.ts";
import { nextStorageSlice } from "../runs/slices.ts";

/** The copied rows are committed when they reach either of these limits. */
const sliceRowsMax = 10_000;
const sliceBytesMax = 16 * 1024 * 1024;

/**
 * Rewrites the tree in `directory` in key order. It must be locked by the caller, and not be open.
 */
export async function rebuildLmdbTree(directory: string): Promise<void> {
  const rebuiltDirectory = join(directory, "rebuilt");
  // Remove the leftovers of an interrupted rebuild.
  rmSync(rebuiltDirectory, { recursive: true, force: true });
  mkdirSync(rebuiltDirectory, 0o700);
  try {
    await copyRows(directory, rebuiltDirectory);
    // Remove the lock file, because it lists readers of the old data file.
    rmSync(join(directory, "base.mdb-lock"), { force: true });
    renameSync(join(rebuiltDirectory, "base.mdb"), join(directory, "base.mdb"));
    syncDirectory(directory);
  } finally {
    rmSync(rebuiltDirectory, { recursive: true, force: true });
  }
}

async function copyRows(from: string, to: string): Promise<void> {
  const source = openLmdbEnvironment(from, { readOnly: true });
  try {
    const target = openLmdbEnvironment(to);
    try {
      const rows = new LmdbRowIterator(source, { start: "", end: undefined }, {});
      while (copySlice(source, target, rows)) {
        checkMemoryMapCanGrow(target.file, readMemoryMapUsage(target));
        await nextStorageSlice();
      }
      target.root.transactionSync(() => {
        for (const name of ["applied", "partial"]) {
          const index = readMetadataNumber(source, name);
          if (index !== undefined) putMetadataNumber(target, name, index);
        }
      });
    } catch (error) {
      throw lmdbError(error, "write to", target.file);
    } finally {
      await target.root.close();
    }
  } finally {
    await source.root.close();
  }
}

/** Copies the next batch of rows in one transaction, and returns whether there may be more. */
function copySlice(
  source: LmdbEnvironment,
  target: LmdbEnvironment,
  rows: LmdbRowIterator,
): boolean {
  return target.root.transactionSync(() => {
    let bytes = 0;
    for (let count = 0; count < sliceRowsMax && bytes < sliceBytesMax; count++) {
      const row = rows.nextStored();
      if (row === undefined) return false;
      const { key, size } = row;
      const walked = storedRow(source, key, size);
      if (walked.isSound) void target.rows.put(key, newestStored(source, key) ?? walked.stored);
      else putDamaged(target, { key, stored: walked.stored });
      bytes += key.length + size;
    }
    return true;
  });
}

/**
 * Looks `key` up and returns its stored value if that is intact. If damage has left two rows with
 * one key, a lookup finds the newer one, because writes descend the tree along the same path.
 */
function newestStored(source: LmdbEnvironment, key: Key): Buffer | undefined {
  const size = source.rows.get(key);
  if (typeof size !== "number") return undefined;
  const { stored, isSound } = storedRow(source, key, size);
  return isSound ? stored : undefined;
}

/**
 * Copies a damaged row. An intact row with the same key wins, whether it is copied earlier or
 * later.
 */
function putDamaged({ rows, codec }: LmdbEnvironment, row: DamagedRow): void {
  const repaired = repairRow(row);
  const hasOtherKey = repaired !== undefined && repaired.key !== row.key;
  const { key, stored } = hasOtherKey
    ? { key: repaired.key, stored: codec.store(repaired.key, repaired.value) }
    : row;
  if (rows.get(key) === undefined) void rows.put(key, stored);
}

interface StoredRow {
  readonly stored: Buffer;
  readonly isSound: boolean;
}

/** Returns the stored bytes of the row that was just read, and whether its checksum matches. */
function storedRow({ codec }: LmdbEnvironment, key: Key, size: number): StoredRow {
  return { stored: codec.takeStored(size), isSound: codec.takeIfIntact(key, size) !== undefined };
}
