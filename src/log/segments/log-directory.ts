/**
 * Where in a data directory the log is: `records/`, in files `*.segment`.
 *
 * Earlier versions had it in `log/`, in files `*.log`, which the usual ignore files leave out of
 * repositories, images and copies. What has these names gets the new ones when it is opened, by
 * renaming, so that it can be interrupted at any point. A `log/` that cannot be renamed, because
 * another disk is mounted there, stays; its files are renamed all the same.
 *
 * An earlier version that is started on a directory with new names creates its own empty log before
 * it finds that it cannot read the base tree. Such remains are ignored.
 */
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import { readTail } from "./open-segments.ts";
import { bodyBytesMax } from "./segment-appender.ts";
import { parseOldSegmentName, parseSegmentName, segmentName } from "./segment-format.ts";

/** A segment file under its new or its old name. */
export interface NamedSegment {
  readonly firstIndex: number;
  readonly path: string;
  readonly isOld: boolean;
}

/**
 * The directory of the log in `dataDir`, for reading: nothing is changed. Undefined when there are
 * no segments.
 */
export async function findLogDirectory(disk: Disk, dataDir: string): Promise<string | undefined> {
  for (const directory of [`${dataDir}/records`, `${dataDir}/log`]) {
    if ((await namedSegments(disk, directory)).length > 0) return directory;
  }
  return undefined;
}

/**
 * The directory of the log in `dataDir`, which is locked by the caller; all segments in it have
 * their new names. It need not be there yet. Throws CORRUPTION when there are two logs.
 */
export async function openLogDirectory(disk: Disk, dataDir: string): Promise<string> {
  const directory = await moveDirectory(disk, dataDir);
  await renameSegments(disk, directory);
  return directory;
}

/** The segments in `directory` by first index, under old and new names; none without it. */
export async function namedSegments(disk: Disk, directory: string): Promise<NamedSegment[]> {
  if (!(await disk.exists(directory))) return [];
  const segments: NamedSegment[] = [];
  for (const name of await disk.list(directory)) {
    const old = parseOldSegmentName(name);
    const firstIndex = old ?? parseSegmentName(name);
    if (firstIndex === undefined) continue;
    segments.push({ firstIndex, path: `${directory}/${name}`, isOld: old !== undefined });
  }
  return segments.sort((a, b) => a.firstIndex - b.firstIndex);
}

async function moveDirectory(disk: Disk, dataDir: string): Promise<string> {
  const directory = `${dataDir}/records`;
  const oldDirectory = `${dataDir}/log`;
  const old = await namedSegments(disk, oldDirectory);
  if (old.length === 0) return directory;
  if ((await namedSegments(disk, directory)).length > 0) {
    for (const segment of old) {
      if (await holdsRecords(disk, segment)) throw twoLogs(directory, segment.path);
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
  const segments = await namedSegments(disk, directory);
  const old = segments.filter(({ isOld }) => isOld);
  if (old.length === 0) return;
  const known = new Set(segments.flatMap(({ isOld, firstIndex }) => (isOld ? [] : firstIndex)));
  for (const segment of old) {
    const path = `${directory}/${segmentName(segment.firstIndex)}`;
    if (known.size > 0 && !(await holdsRecords(disk, segment))) await disk.remove(segment.path);
    else if (known.has(segment.firstIndex)) throw twoLogs(path, segment.path);
    else await disk.rename(segment.path, path);
  }
  await disk.syncDirectory(directory);
}

async function holdsRecords(disk: Disk, { path, firstIndex }: NamedSegment): Promise<boolean> {
  const tail = await readTail(disk, { path, firstIndex, bodyBytesMax });
  return tail !== undefined && tail.position.index >= firstIndex;
}

function twoLogs(one: string, other: string): CronosError {
  return new CronosError(
    "CORRUPTION",
    `There are two logs, ${one} and ${other} of an earlier version: one belongs to another ` +
      "database. Copy or restore into an empty directory",
    { details: { file: other } },
  );
}
