/**
 * The files of a store as blocks of a backup, while it is written to. The tree refers to the runs,
 * so it is read first; the runs may then be newer, as after a crash. What is deleted meanwhile is
 * kept by a reader (LMDB's pages), or named no more by a newer manifest, which is read then (runs).
 */
import { systemCode } from "../../base/any-realm.ts";
import { incompleteError } from "../../base/incomplete.ts";
import type { StorePiece, StorePieces } from "../../cluster/log-holds.ts";
import type { Disk } from "../../ports/disk.ts";
import { readRunList } from "../../store/runs/run-tree.ts";
import { pieceBytes } from "./backup-blocks.ts";

/** How often runs are looked for again that a merge has replaced. */
const MANIFESTS_MAX = 1000;

export async function* storeBlocks(dataDir: string, disk: Disk): StorePieces {
  const tree = yield* treeBlocks(`${dataDir}/store`, disk);
  const runs = yield* runBlocks(`${dataDir}/store/runs`, disk);
  return { min: tree.min, max: Math.max(tree.max, runs) };
}

async function* treeBlocks(directory: string, disk: Disk): StorePieces {
  if (!(await disk.exists(`${directory}/base.mdb`))) return { min: 0, max: 0 };
  // Loaded when it is needed: simulations do without the native library.
  const { HeldLmdbFile } = await import("../../store/lmdb/held-lmdb-file.ts");
  const file = await HeldLmdbFile.open(disk, directory);
  try {
    yield { kind: "file", path: "store/base.mdb" };
    for await (const bytes of file.bytes(pieceBytes)) yield { kind: "bytes", bytes };
    return { min: file.appliedMin, max: file.appliedMax };
  } finally {
    await file.close();
  }
}

/** Returns the newest record whose flush has changed the runs. */
async function* runBlocks(directory: string, disk: Disk): AsyncGenerator<StorePiece, number> {
  const copied = new Set<string>();
  for (let time = 0; time < MANIFESTS_MAX; time++) {
    const list = await readRunList(disk, directory);
    if (list === undefined) return 0;
    let isWhole = true;
    for (const name of list.names) {
      if (copied.has(name)) continue;
      isWhole = yield* runFileBlocks(`${directory}/${name}`, disk);
      // It was merged into others: there is a new manifest.
      if (!isWhole) break;
      copied.add(name);
    }
    if (!isWhole) continue;
    yield { kind: "file", path: "store/runs/manifest" };
    for (let at = 0; at < list.bytes.length; at += pieceBytes) {
      yield { kind: "bytes", bytes: list.bytes.subarray(at, at + pieceBytes) };
    }
    return list.appliedIndex;
  }
  throw incompleteError(`Run files listed in ${directory}/manifest are missing`, directory);
}

/** Returns false when there is no such file any more. */
async function* runFileBlocks(path: string, disk: Disk): AsyncGenerator<StorePiece, boolean> {
  const file = await disk.open(path, { mode: "read" }).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return undefined;
    throw error;
  });
  if (file === undefined) return false;
  try {
    yield { kind: "file", path: `store/runs/${path.slice(path.lastIndexOf("/") + 1)}` };
    const piece = Buffer.allocUnsafeSlow(pieceBytes);
    for (let at = 0; ; at += pieceBytes) {
      const count = await file.read(piece, at);
      if (count > 0) yield { kind: "bytes", bytes: piece.subarray(0, count) };
      if (count < pieceBytes) return true;
    }
  } finally {
    await file.close();
  }
}
