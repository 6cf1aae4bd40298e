/** Stores the progress of copying another node's rows in a file. */
import type { Disk } from "../ports/disk.ts";
import type { CopyProgress, CopyProgressFile } from "./copy-rows.ts";
import { stateFile } from "./state-file.ts";

/**
 * Returns the file `copying` in `directory`, which exists for as long as the rows are incomplete.
 */
export function copyProgressFile(disk: Disk, directory: string): CopyProgressFile {
  return stateFile<CopyProgress>(disk, directory, "copying");
}
