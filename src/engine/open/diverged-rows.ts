/**
 * Saves the rows of a node that has diverged from its cluster, in `<path>/diverged-<record>`. The
 * copy is itself a node directory, which `cronosdb repair --yes` can make standalone.
 */
import { copyRows } from "../../cluster/copy-rows.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { newestRecordFile } from "../../cluster/newest-record-tracker.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { encodeRowPage } from "../../cluster/row-pages.ts";
import type { Disk } from "../../ports/disk.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { FlushJournal } from "../../store/flush-journal.ts";
import { unfinishedRepairFile } from "../layout/unfinished-repair.ts";

export interface DivergedRowsDependencies {
  readonly disk: Disk;
  readonly base: BaseTree;
  readonly openStore: (directory: string) => Promise<BaseTree>;
}

/** Copies the rows and resolves to the new directory. After a crash, the same copy is resumed. */
export async function saveDivergedRows(
  path: string,
  deps: DivergedRowsDependencies,
): Promise<string> {
  const { disk, base, openStore } = deps;
  // Put the log's checksum in the directory name, since two diverged logs can end at the same
  // index.
  const crc = ((await newestRecordFile(disk, path).read())?.crc ?? 0).toString(16).padStart(8, "0");
  const directory = `${path}/diverged-${base.appliedIndex}-${crc}`;
  await disk.makeDirectory(directory);
  await disk.syncDirectory(path);
  await nodeStateFile(disk, directory).write({
    log: (await nodeStateFile(disk, path).read())?.log ?? "",
  });
  const file = createRowCopyProgressFile(disk, directory);
  const copy = await openStore(`${directory}/store`);
  try {
    const ask = async (question: Buffer): Promise<Buffer> => encodeRowPage(base, question);
    await copyRows({ base: copy, file, ask, newestIndex: () => base.appliedIndex });
    // The node may have been killed during a flush, which the copied rows alone do not show.
    const { appliedIndex, wholeFrom = appliedIndex } = base;
    const journal = new FlushJournal(disk, `${path}/store`);
    if (wholeFrom > appliedIndex && !(await journal.replay({ of: base, into: copy }))) {
      const partial = { first: appliedIndex + 1, last: wholeFrom };
      await unfinishedRepairFile(disk, directory).write(partial);
    }
  } finally {
    await copy.close();
  }
  await file.remove();
  return directory;
}
