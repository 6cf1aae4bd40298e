/** Copies the current contents of a file and syncs the copy to disk. */
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { modifyFileAndSync } from "../../ports/whole-file.ts";

const chunkBytes = 1024 * 1024;

/** Copies `source`, which stays open, to the file `path`; returns the number of bytes. */
export async function copyFile(disk: Disk, source: DiskFile, path: string): Promise<number> {
  const buffer = new Uint8Array(chunkBytes);
  return modifyFileAndSync(disk, path, async (target) => {
    await target.truncate(0);
    for (let at = 0; ;) {
      const count = await source.read(buffer, at);
      if (count > 0) await target.write([buffer.subarray(0, count)], at);
      at += count;
      if (count < buffer.length) return at;
    }
  });
}
