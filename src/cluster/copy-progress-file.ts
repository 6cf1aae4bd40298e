/** Stores the progress of copying another node's rows in a file. */
import type { Disk } from "../ports/disk.ts";
import type { RowCopyProgress, RowCopyProgressFile } from "./copy-rows.ts";
import { createStateFile } from "./state-file.ts";

/**
 * Returns the file `copying` in `directory`, which exists for as long as the data copied from
 * another node is incomplete.
 */
export function createRowCopyProgressFile(disk: Disk, directory: string): RowCopyProgressFile {
  return createStateFile<RowCopyProgress>(disk, directory, "copying");
}
