/** Writes a backup stream to a new file, or to standard output for another program. */
import { rmSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Writable } from "node:stream";
import { readBackup } from "../../engine/backup/read-backup.ts";
import type { BackupSummary } from "../../engine/backup/read-backup.ts";
import { saveBackup } from "../../engine/backup/save-backup.ts";
import type { Disk } from "../../ports/disk.ts";
import { exitOnSignal } from "../exit-on-signal.ts";

export type ByteChunks = AsyncIterable<Uint8Array>;

/**
 * Writes the backup to `path`, and removes the partial file on failure or interruption. Throws
 * ALREADY_EXISTS if the file exists.
 */
export async function saveToFile(
  chunks: ByteChunks,
  path: string,
  disk: Disk,
): Promise<BackupSummary> {
  const directory = dirname(resolve(path));
  const name = basename(path);
  const partName = `${name}.${process.pid}.part`;
  const removePart = (): void => rmSync(join(directory, partName), { force: true });
  return exitOnSignal(removePart, () => saveBackup(chunks, { directory, name, partName }, disk));
}

/**
 * Writes the backup to `output` while verifying it. The output may be incomplete if this rejects.
 */
export function saveToStream(chunks: ByteChunks, output: Writable): Promise<BackupSummary> {
  async function* written(): ByteChunks {
    for await (const chunk of chunks) {
      await new Promise<void>((done, fail) => {
        output.write(chunk, (error) => (error ? fail(error) : done()));
      });
      yield chunk;
    }
  }
  return readBackup({ name: "<stdout>", chunks: written() });
}
