/**
 * Puts the rows of a base tree in order again. A key that changed on disk is out of the order of
 * its neighbours, so that lookups miss it, and may miss them, too. All rows are copied, as they
 * stand in the file, into a new one, which then takes the place of the old: whatever ends this, one
 * of them is there, and whole.
 *
 *   base.mdb           the tree
 *   rebuilt/base.mdb   the new one, until it is durable
 *
 * A row gets its key back if one byte of that is wrong. Other damaged rows are copied as they are:
 * they can be found and removed then.
 */
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Key } from "../../base/key.ts";
import { nextTurn } from "../../ports/machine-time.ts";
import { openEnvironment, putMeta, readMeta } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import { syncDirectory } from "./lmdb-file.ts";
import { LmdbRows } from "./lmdb-rows.ts";
import { readMapUse } from "./lmdb-stats.ts";
import { checkMapRoom } from "./map-size.ts";
import { mendRow } from "./mend-row.ts";
import type { DamagedRow } from "./mend-row.ts";

/** Limits of a commit: whichever is reached first. */
const sliceRowsMax = 10_000;
const sliceBytesMax = 16 * 1024 * 1024;

/** The tree in `directory` must be locked by the caller, and not be open. */
export async function rebuildLmdbTree(directory: string): Promise<void> {
  const place = join(directory, "rebuilt");
  // One that was not finished.
  rmSync(place, { recursive: true, force: true });
  mkdirSync(place, 0o700);
  try {
    await copyRows(directory, place);
    // It tells of readers of the old file.
    rmSync(join(directory, "base.mdb-lock"), { force: true });
    renameSync(join(place, "base.mdb"), join(directory, "base.mdb"));
    syncDirectory(directory);
  } finally {
    rmSync(place, { recursive: true, force: true });
  }
}

async function copyRows(from: string, to: string): Promise<void> {
  const source = openEnvironment(from, { readOnly: true });
  try {
    const target = openEnvironment(to);
    try {
      const rows = new LmdbRows(source, { start: "", end: undefined }, {});
      while (copySlice(source, target, rows)) {
        checkMapRoom(target.file, readMapUse(target));
        await new Promise<void>((resolve) => nextTurn(resolve));
      }
      const applied = readMeta(source, "applied");
      if (applied !== undefined) {
        target.root.transactionSync(() => putMeta(target, "applied", applied));
      }
    } catch (error) {
      throw lmdbError(error, "write to", target.file);
    } finally {
      await target.root.close();
    }
  } finally {
    await source.root.close();
  }
}

/** Tells whether there may be more. */
function copySlice(source: LmdbEnvironment, target: LmdbEnvironment, rows: LmdbRows): boolean {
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

/** Of two rows with one key, the newer is the one that lookups found when it was written. */
function newestStored(source: LmdbEnvironment, key: Key): Buffer | undefined {
  const size = source.rows.get(key);
  if (typeof size !== "number") return undefined;
  const { stored, isSound } = storedRow(source, key, size);
  return isSound ? stored : undefined;
}

/** Sound rows are written over it, whether they come before or after. */
function putDamaged({ rows, codec }: LmdbEnvironment, row: DamagedRow): void {
  const mended = mendRow(row);
  const hasOtherKey = mended !== undefined && mended.key !== row.key;
  const { key, stored } = hasOtherKey
    ? { key: mended.key, stored: codec.store(mended.key, mended.value) }
    : row;
  if (rows.get(key) === undefined) void rows.put(key, stored);
}

interface StoredRow {
  readonly stored: Buffer;
  readonly isSound: boolean;
}

/** The row that was read last. */
function storedRow({ codec }: LmdbEnvironment, key: Key, size: number): StoredRow {
  return { stored: codec.takeStored(size), isSound: codec.takeIfSound(key, size) !== undefined };
}
