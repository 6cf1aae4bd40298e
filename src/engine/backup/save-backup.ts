/** Writes a backup stream to a file, and verifies the file by reading it back. */
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import { SequentialFileWriter } from "./sequential-file-writer.ts";
import { readBackup } from "./read-backup.ts";
import type { BackupSummary } from "./read-backup.ts";

export interface BackupDestination {
  readonly directory: string;
  readonly name: string;
  /** A unique temporary name that the file has until it is complete. */
  readonly partName: string;
}

/** Saves the backup atomically. Throws ALREADY_EXISTS if the target file exists. */
export async function saveBackup(
  chunks: AsyncIterable<Uint8Array>,
  { directory, name, partName }: BackupDestination,
  disk: Disk,
): Promise<BackupSummary> {
  const path = `${directory}/${name}`;
  const partPath = `${directory}/${partName}`;
  await refuseExisting(disk, path);
  const file = await SequentialFileWriter.create(disk, partPath);
  try {
    for await (const chunk of chunks) await file.append(chunk);
    const summary = await file.finish((read) => readBackup({ name: path, chunks: read }));
    await refuseExisting(disk, path);
    await disk.rename(partPath, path);
    await disk.syncDirectory(directory);
    return summary;
  } catch (error) {
    await file.close();
    await disk.remove(partPath).catch(() => {});
    throw error;
  }
}

async function refuseExisting(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(path))) return;
  throw new CronosError("ALREADY_EXISTS", `File ${path} exists: name a new one`);
}
