/** Makes a log that begins in the middle: what was before it is in the rows of a base tree. */
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { namedSegments } from "./log-directory.ts";
import { LogEnd } from "./log-end.ts";
import { segmentName } from "./segment-format.ts";
import type { LogPosition } from "./segment-format.ts";
import { SegmentWriter } from "./segment-writer.ts";

/**
 * The log in `directory` has no records afterwards, and the next one follows `before`. Segments
 * that were there are removed when the new one is durable.
 */
export async function beginLog(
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
  const end = await LogEnd.open(disk, directory);
  const header = { salt: Buffer.from(random.bytes(8)), before, hasEnd: end.isKept };
  const path = `${directory}/${segmentName(before.index + 1)}`;
  const options = { durableWrites: true, segmentBytes: 0 };
  // A segment without its header would be taken for a damaged one.
  const unfinished = { directory, path: `${directory}/unfinished`, header };
  await (await SegmentWriter.create(disk, unfinished, options)).close();
  await disk.rename(unfinished.path, path);
  await disk.syncDirectory(directory);
  for (const segment of await namedSegments(disk, directory)) {
    if (segment.path !== path) await disk.remove(segment.path);
  }
  await disk.syncDirectory(directory);
  end.reached(before.index);
  await end.finish();
}

/** Removes a log, oldest segment first: what is left after an interruption is the end of it. */
export async function removeLog(disk: Disk, directory: string): Promise<void> {
  for (const { path } of await namedSegments(disk, directory)) {
    await disk.remove(path);
    await disk.syncDirectory(directory);
  }
  const end = `${directory}/end`;
  if (await disk.exists(end)) await disk.remove(end);
}
