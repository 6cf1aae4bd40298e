/** A small state of a node in a file: JSON, replaced as a whole. */
import { systemCode } from "../base/any-realm.ts";
import type { Disk } from "../ports/disk.ts";
import { changeAndSync, readWholeFile } from "../ports/whole-file.ts";

export interface StateFile<T> {
  /** Undefined when there is none. */
  read(): Promise<T | undefined>;
  /** It is durable when this resolves. */
  write(state: T): Promise<void>;
  /** Harmless when there is none. */
  remove(): Promise<void>;
}

/** The file `name` in `directory`, which exists. */
export function stateFile<T>(disk: Disk, directory: string, name: string): StateFile<T> {
  const path = `${directory}/${name}`;
  return {
    read: async () => {
      if (!(await disk.exists(path))) return undefined;
      return JSON.parse((await readWholeFile(disk, path)).toString()) as T;
    },
    write: async (state) => {
      await changeAndSync(disk, `${path}.new`, async (file) => {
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
        if (systemCode(error) !== "ENOENT") throw error;
        return;
      }
      await disk.syncDirectory(directory);
    },
  };
}
