/** Operations that open a file, use it once and close it. */
import type { Disk, DiskFile } from "./disk.ts";

/** Opens an existing file for the duration of `read`. */
export async function withReadOnlyFile<T>(
  disk: Disk,
  path: string,
  read: (file: DiskFile) => Promise<T>,
): Promise<T> {
  const file = await disk.open(path, { mode: "read" });
  try {
    return await read(file);
  } finally {
    await file.close();
  }
}

export function readWholeFile(disk: Disk, path: string): Promise<Buffer> {
  return withReadOnlyFile(disk, path, async (file) => {
    const bytes = Buffer.alloc(await file.size());
    return bytes.subarray(0, await file.read(bytes, 0));
  });
}

/** Opens or creates a file for `change`, and syncs it afterwards. Its directory is not synced. */
export async function modifyFileAndSync<T>(
  disk: Disk,
  path: string,
  change: (file: DiskFile) => Promise<T>,
): Promise<T> {
  const file = await disk.open(path, { mode: "write" });
  try {
    const result = await change(file);
    await file.sync();
    return result;
  } finally {
    await file.close();
  }
}
