/**
 * What `cronosdb backup` does: copies a database that a server, or an application, may be writing
 * to. The copy is a data directory with everything up to some record.
 *
 * The order makes the copy consistent: rows that are missing in the base tree are in the log, and
 * the tree refers to the runs, so they are copied in the order base tree, runs, log. The runs may
 * then be newer than the tree, as after a crash: replaying the log corrects that. Files that are
 * deleted meanwhile are held open (the log), or the newer manifest without them is copied instead
 * (runs).
 */
import { systemCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { incompleteError } from "../../base/incomplete.ts";
import { beginCopy, finishCopy, unfinishedLog } from "../../engine/backup/unfinished-copy.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import { readFrom } from "../../ports/whole-file.ts";
import { runNames } from "../../store/runs/run-tree.ts";
import { backupNode } from "./backup-node.ts";
import { copyFile } from "./copy-file.ts";
import { FollowedLog } from "./followed-log.ts";
import type { RestoreParts } from "../../engine/backup/restore-backup.ts";

export interface BackupParts extends RestoreParts {
  readonly clock: Clock;
  /** Copies the newest commit of the base tree; resolves with its applied index. */
  readonly copyTree: (from: string, to: string) => Promise<number>;
}

/** How often runs are looked for again that a merge has replaced. */
const MANIFESTS_MAX = 1000;

/**
 * Copies the database in `dataDir` into `to`, which must be empty or missing (ALREADY_EXISTS).
 * Resolves with the last record that is in the copy. Rejects with NOT_FOUND without a database.
 */
export async function backupData(
  { dataDir, to }: { readonly dataDir: string; readonly to: string },
  parts: BackupParts,
): Promise<number> {
  const { disk } = parts;
  const directory = await findLogDirectory(disk, dataDir);
  if (directory === undefined && !(await disk.exists(`${dataDir}/node`))) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  await beginCopy(disk, to);
  try {
    const copyRows = () => copyStore({ dataDir, to }, parts);
    const last = await (directory === undefined
      ? backupNode({ dataDir, to }, { ...parts, copyRows })
      : copyData({ dataDir, directory, to }, parts));
    await finishCopy(disk, to);
    return last;
  } catch (error) {
    // The directory was empty before. If emptying it fails too, the first error matters more.
    await parts.empty?.(to).catch(() => {});
    throw error;
  }
}

interface CopiedPlaces {
  readonly dataDir: string;
  /** Of the log. */
  readonly directory: string;
  readonly to: string;
}

async function copyData(
  { dataDir, directory, to }: CopiedPlaces,
  parts: BackupParts,
): Promise<number> {
  const { disk, clock } = parts;
  const log = new FollowedLog({ disk, clock, directory });
  try {
    await log.follow();
    const applied = await copyStore({ dataDir, to }, parts);
    const last = await log.copy(unfinishedLog(to), applied);
    await disk.syncDirectory(unfinishedLog(to));
    return last;
  } finally {
    await log.close();
  }
}

/** Resolves with the newest record that is in the copy of the base tree. */
async function copyStore(
  { dataDir, to }: Pick<CopiedPlaces, "dataDir" | "to">,
  { disk, copyTree }: BackupParts,
): Promise<number> {
  await disk.makeDirectory(`${to}/store/runs`);
  const applied = await copyTree(`${dataDir}/store`, `${to}/store`).catch((error: unknown) => {
    if (isCronosError(error, "NOT_FOUND")) return 0;
    throw error;
  });
  await copyRuns(disk, `${dataDir}/store/runs`, `${to}/store/runs`);
  await disk.syncDirectory(`${to}/store`);
  return applied;
}

async function copyRuns(disk: Disk, from: string, to: string): Promise<void> {
  if (!(await disk.exists(`${from}/manifest`))) return;
  const copied = new Set<string>();
  for (let time = 0; time < MANIFESTS_MAX; time++) {
    await readFrom(disk, `${from}/manifest`, (file) => copyFile(disk, file, `${to}/manifest`));
    const names = await runNames(disk, to);
    if (await copyMissing(names)) {
      const known = new Set(names);
      for (const name of copied) if (!known.has(name)) await disk.remove(`${to}/${name}`);
      return disk.syncDirectory(to);
    }
  }
  throw incompleteError(`Run files listed in ${from}/manifest are missing`, from);

  /** False when one has been deleted: then there is a new manifest. */
  async function copyMissing(names: readonly string[]): Promise<boolean> {
    for (const name of names) {
      if (copied.has(name)) continue;
      try {
        await readFrom(disk, `${from}/${name}`, (file) => copyFile(disk, file, `${to}/${name}`));
      } catch (error) {
        if (systemCode(error) === "ENOENT") return false;
        throw error;
      }
      copied.add(name);
    }
    return true;
  }
}
