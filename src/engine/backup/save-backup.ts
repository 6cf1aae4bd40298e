/** Saves a backup in one file while it arrives, verifies it, and reads it back. */
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import { ReadBackFile } from "./read-back-file.ts";
import { readBackup } from "./read-backup.ts";
import type { BackupSummary } from "./read-backup.ts";

export interface SavedPlace {
  readonly directory: string;
  readonly name: string;
  /** The name until all of it is on disk; nobody else uses it. */
  readonly partName: string;
}

/** Leaves the whole file or none. Throws ALREADY_EXISTS when there is one. */
export async function saveBackup(
  chunks: AsyncIterable<Uint8Array>,
  { directory, name, partName }: SavedPlace,
  disk: Disk,
): Promise<BackupSummary> {
  const [path, partPath] = [`${directory}/${name}`, `${directory}/${partName}`];
  await refuseExisting(disk, path);
  const file = await ReadBackFile.create(disk, partPath);
  try {
    const written = passedOn(chunks, (chunk) => file.append(chunk));
    const summary = await readBackup({ name: path, chunks: written });
    await file.finish();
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

/** The same chunks, each when it was taken. */
export async function* passedOn(
  chunks: AsyncIterable<Uint8Array>,
  take: (chunk: Uint8Array) => Promise<void>,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of chunks) {
    await take(chunk);
    yield chunk;
  }
}

async function refuseExisting(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(path))) return;
  throw new CronosError("ALREADY_EXISTS", `File ${path} exists: name a new one`);
}
