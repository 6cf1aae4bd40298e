/**
 * Locates the log in a data directory: the `*.segment` files in `records/`.
 *
 * Earlier versions used `log/*.log`, which common ignore files exclude from repositories, images
 * and copies. Opening the log migrates these names using only renames, so it can be interrupted
 * safely. If `log/` cannot be renamed because it is a mount point, it stays, but its files are
 * still renamed.
 *
 * An earlier version that is started on a migrated directory creates an empty log before it finds
 * that it cannot read the base tree. That empty log is ignored.
 */
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import { readTailOfSegmentFile } from "./open-segments.ts";
import { RECORD_BODY_BYTES_MAX } from "./segment-appender.ts";
import { parseLegacySegmentName, parseSegmentName, segmentName } from "./segment-format.ts";

/** A segment file under its new or its old name. */
export interface SegmentFileEntry {
  readonly firstIndex: number;
  readonly path: string;
  readonly isOld: boolean;
}

/**
 * Returns the log's directory in `dataDir` without migrating it, or undefined if there are no
 * segments.
 */
export async function findLogDirectory(disk: Disk, dataDir: string): Promise<string | undefined> {
  for (const directory of [`${dataDir}/records`, `${dataDir}/log`]) {
    if ((await listSegmentFiles(disk, directory)).length > 0) return directory;
  }
  return undefined;
}

/**
 * Migrates legacy names and returns the log's directory, which may not exist yet. The caller must
 * hold the lock on `dataDir`. Throws CORRUPTION if there are two logs.
 */
export async function openLogDirectory(disk: Disk, dataDir: string): Promise<string> {
  const directory = await moveDirectory(disk, dataDir);
  await renameSegments(disk, directory);
  return directory;
}

/**
 * Lists the segments with current or legacy names, sorted by first index. A missing directory has
 * none.
 */
export async function listSegmentFiles(disk: Disk, directory: string): Promise<SegmentFileEntry[]> {
  if (!(await disk.exists(directory))) return [];
  const segments: SegmentFileEntry[] = [];
  for (const name of await disk.list(directory)) {
    const old = parseLegacySegmentName(name);
    const firstIndex = old ?? parseSegmentName(name);
    if (firstIndex === undefined) continue;
    segments.push({ firstIndex, path: `${directory}/${name}`, isOld: old !== undefined });
  }
  return segments.sort((a, b) => a.firstIndex - b.firstIndex);
}

async function moveDirectory(disk: Disk, dataDir: string): Promise<string> {
  const directory = `${dataDir}/records`;
  const oldDirectory = `${dataDir}/log`;
  const old = await listSegmentFiles(disk, oldDirectory);
  if (old.length === 0) return directory;
  if ((await listSegmentFiles(disk, directory)).length > 0) {
    for (const segment of old) {
      if (await holdsRecords(disk, segment)) throw twoLogsError(directory, segment.path);
    }
    return directory;
  }
  try {
    await disk.rename(oldDirectory, directory);
  } catch {
    return oldDirectory;
  }
  await disk.syncDirectory(dataDir);
  return directory;
}

async function renameSegments(disk: Disk, directory: string): Promise<void> {
  const segments = await listSegmentFiles(disk, directory);
  const old = segments.filter(({ isOld }) => isOld);
  if (old.length === 0) return;
  const known = new Set(segments.flatMap(({ isOld, firstIndex }) => (isOld ? [] : firstIndex)));
  for (const segment of old) {
    const path = `${directory}/${segmentName(segment.firstIndex)}`;
    if (known.size > 0 && !(await holdsRecords(disk, segment))) await disk.remove(segment.path);
    else if (known.has(segment.firstIndex)) throw twoLogsError(path, segment.path);
    else await disk.rename(segment.path, path);
  }
  await disk.syncDirectory(directory);
}

async function holdsRecords(disk: Disk, { path, firstIndex }: SegmentFileEntry): Promise<boolean> {
  const tail = await readTailOfSegmentFile(disk, {
    path,
    firstIndex,
    bodyBytesMax: RECORD_BODY_BYTES_MAX,
  });
  return tail !== undefined && tail.position.index >= firstIndex;
}

function twoLogsError(one: string, other: string): CronosError {
  return new CronosError(
    "CORRUPTION",
    `There are two logs, ${one} and ${other} of an earlier version: one belongs to another ` +
      "database. Copy or restore into an empty directory",
    { details: { file: other } },
  );
}
