/**
 * Copies a store's files into backup blocks while the store is being written to. The tree refers to
 * the runs, so it is read first; the runs may then be newer, as they can be after a crash. A read
 * transaction keeps LMDB's pages from being reused. If a run is deleted during the copy, the newer
 * manifest is read and its runs are copied instead.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import type { StoreFileChunk, StoreFileChunks } from "../../cluster/log-retention.ts";
import type { Disk } from "../../ports/disk.ts";
import { readRunManifestListing } from "../../store/runs/run-tree.ts";
import { backupBlockBytes } from "./backup-blocks.ts";

/** The maximum number of times the manifest is reread because a merge replaced a run. */
const MANIFESTS_MAX = 1000;

export async function* readStoreFileChunks(dataDir: string, disk: Disk): StoreFileChunks {
  const tree = yield* treeBlocks(`${dataDir}/store`, disk);
  const runs = yield* runBlocks(`${dataDir}/store/runs`, disk);
  return { min: tree.min, max: Math.max(tree.max, runs) };
}

async function* treeBlocks(directory: string, disk: Disk): StoreFileChunks {
  if (!(await disk.exists(`${directory}/base.mdb`))) return { min: 0, max: 0 };
  // The module is loaded lazily, so that simulations do not need the native library.
  const { LmdbFileSnapshot } = await import("../../store/lmdb/lmdb-file-snapshot.ts");
  const file = await LmdbFileSnapshot.open(disk, directory);
  try {
    yield { kind: "file", path: "store/base.mdb" };
    for await (const bytes of file.bytes(backupBlockBytes)) yield { kind: "bytes", bytes };
    return { min: file.appliedMin, max: file.appliedMax };
  } finally {
    await file.close();
  }
}

/**
 * Yields the run files and their manifest. Returns the index of the newest record flushed to them.
 */
async function* runBlocks(directory: string, disk: Disk): AsyncGenerator<StoreFileChunk, number> {
  const copied = new Set<string>();
  for (let time = 0; time < MANIFESTS_MAX; time++) {
    const list = await readRunManifestListing(disk, directory);
    if (list === undefined) return 0;
    let isWhole = true;
    for (const name of list.names) {
      if (copied.has(name)) continue;
      isWhole = yield* runFileBlocks(`${directory}/${name}`, disk);
      // A merge has deleted this run file, so start over with the newer manifest.
      if (!isWhole) break;
      copied.add(name);
    }
    if (!isWhole) continue;
    yield { kind: "file", path: "store/runs/manifest" };
    for (let at = 0; at < list.bytes.length; at += backupBlockBytes) {
      yield { kind: "bytes", bytes: list.bytes.subarray(at, at + backupBlockBytes) };
    }
    return list.appliedIndex;
  }
  throw missingFileError(`Run files listed in ${directory}/manifest are missing`, directory);
}

/** Yields one run file. Returns false if the file no longer exists. */
async function* runFileBlocks(path: string, disk: Disk): AsyncGenerator<StoreFileChunk, boolean> {
  const file = await disk.open(path, { mode: "read" }).catch((error: unknown) => {
    if (systemErrorCode(error) === "ENOENT") return undefined;
    throw error;
  });
  if (file === undefined) return false;
  try {
    yield { kind: "file", path: `store/runs/${path.slice(path.lastIndexOf("/") + 1)}` };
    const piece = Buffer.allocUnsafeSlow(backupBlockBytes);
    for (let at = 0; ; at += backupBlockBytes) {
      const count = await file.read(piece, at);
      if (count > 0) yield { kind: "bytes", bytes: piece.subarray(0, count) };
      if (count < backupBlockBytes) return true;
    }
  } finally {
    await file.close();
  }
}
