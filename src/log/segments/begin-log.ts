/**
 * Creates a log that starts at an arbitrary index, for a base tree that already has the earlier
 * records.
 */
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { listSegmentFiles } from "./log-directory.ts";
import { LogEndFile } from "./log-end.ts";
import { segmentName } from "./segment-format.ts";
import type { LogPosition } from "./segment-format.ts";
import { SegmentWriter } from "./segment-writer.ts";

/**
 * Replaces the log in `directory` with an empty one whose first record will follow `before`. The
 * old segments are removed once the new segment is durable.
 */
export async function createEmptyLogAfter(
  disk: Disk,
  {
    directory,
    before,
    random,
  }: {
    readonly directory: string;
    readonly before: LogPosition;
    readonly random: Random;
  },
): Promise<void> {
  await disk.makeDirectory(directory);
  const end = await LogEndFile.open(disk, directory);
  const header = { salt: Buffer.from(random.bytes(8)), before, hasEnd: end.isKept };
  const path = `${directory}/${segmentName(before.index + 1)}`;
  const options = { durableWrites: true, segmentBytes: 0 };
  // Use a temporary name, because a segment whose header is not yet written would look corrupt.
  const unfinished = { directory, path: `${directory}/unfinished`, header };
  await (await SegmentWriter.create(disk, unfinished, options)).close();
  await disk.rename(unfinished.path, path);
  await disk.syncDirectory(directory);
  for (const segment of await listSegmentFiles(disk, directory)) {
    if (segment.path !== path) await disk.remove(segment.path);
  }
  await disk.syncDirectory(directory);
  end.recordDurableIndex(before.index);
  await end.finish();
}

/**
 * Removes a log, oldest segment first, so that an interruption leaves a valid suffix of the log.
 */
export async function removeLog(disk: Disk, directory: string): Promise<void> {
  for (const { path } of await listSegmentFiles(disk, directory)) {
    await disk.remove(path);
    await disk.syncDirectory(directory);
  }
  const end = `${directory}/end`;
  if (await disk.exists(end)) await disk.remove(end);
}
