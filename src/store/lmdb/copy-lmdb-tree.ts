/** Copies the newest commit of a tree, which another process may be writing to. */
import { join } from "node:path";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { openLmdbEnvironment, readMetadataNumber } from "./lmdb-environment.ts";
import { LmdbFileSnapshot } from "./lmdb-file-snapshot.ts";

const PIECE_BYTES = 1024 * 1024;

/**
 * Copies the tree in `directory` to `to`, and resolves to the index of the last log record that it
 * contains. Throws NOT_FOUND when there is no tree.
 */
export async function copyLmdbTree(directory: string, to: string): Promise<LogIndex> {
  const disk = new RealDisk();
  const source = await LmdbFileSnapshot.open(disk, directory);
  try {
    await disk.makeDirectory(to);
    const file = await disk.open(join(to, "base.mdb"), { mode: "write" });
    try {
      let at = 0;
      for await (const piece of source.bytes(PIECE_BYTES)) {
        await file.write([piece], at);
        at += piece.length;
      }
      await file.sync();
    } finally {
      await file.close();
    }
  } finally {
    await source.close();
  }
  const copy = openLmdbEnvironment(to, { readOnly: true });
  try {
    return logIndex(readMetadataNumber(copy, "applied") ?? 0);
  } finally {
    await copy.root.close();
  }
}
