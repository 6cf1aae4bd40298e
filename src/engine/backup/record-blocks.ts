/** Converts the records of a local log to backup blocks. */
import { PinnedLogReader } from "../../log/segments/pinned-log-reader.ts";
import type { PinnedLogRange } from "../../log/segments/pinned-log-reader.ts";
import type { PinnedSegments } from "../../log/segments/pinned-segments.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { fixedSizeChunks } from "./encode-backup.ts";
import type { FailureOptions } from "./encode-backup.ts";

export interface BackupDependencies extends FailureOptions {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** Yields the log's blocks and returns the last record's position. See BackupBlock for `needed`. */
export async function* logRecordBackupBlocks(
  segments: PinnedSegments,
  clock: Clock,
  { needed, ...range }: PinnedLogRange & { readonly needed: number },
): AsyncGenerator<BackupBlock, LogPosition> {
  const records = new PinnedLogReader(segments, clock, range);
  let isBegun = false;
  for await (const bytes of fixedSizeChunks(records.bytes())) {
    if (!isBegun) yield { kind: "log", before: records.before, needed };
    isBegun = true;
    yield { kind: "bytes", bytes };
  }
  if (!isBegun) yield { kind: "log", before: records.before, needed };
  return records.position;
}
