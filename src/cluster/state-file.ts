/** Stores a small piece of node state in a JSON file that is replaced atomically. */
import { systemErrorCode } from "../base/any-realm.ts";
import type { Disk } from "../ports/disk.ts";
import { modifyFileAndSync, readWholeFile } from "../ports/whole-file.ts";

export interface StateFile<T> {
  /** Returns the state, or undefined if the file does not exist. */
  read(): Promise<T | undefined>;
  /** Replaces the state, and resolves when it is durable. */
  write(state: T): Promise<void>;
  /** Removes the file if it exists. */
  remove(): Promise<void>;
}

/** Returns the state file `name` in `directory`. The directory must exist. */
export function createStateFile<T>(disk: Disk, directory: string, name: string): StateFile<T> {
  const path = `${directory}/${name}`;
  return {
    read: async () => {
      if (!(await disk.exists(path))) return undefined;
      return JSON.parse((await readWholeFile(disk, path)).toString()) as T;
    },
    write: async (state) => {
      await modifyFileAndSync(disk, `${path}.new`, async (file) => {
        await file.truncate(0);
        await file.write([Buffer.from(JSON.stringify(state))], 0);
      });
      await disk.rename(`${path}.new`, path);
      await disk.syncDirectory(directory);
    },
    remove: async () => {
      try {
        await disk.remove(path);
      } catch (error) {
        if (systemErrorCode(error) !== "ENOENT") throw error;
        return;
      }
      await disk.syncDirectory(directory);
    },
  };
}
