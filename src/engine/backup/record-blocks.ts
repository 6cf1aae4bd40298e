/** Converts the records of a local log to backup blocks. */
import { HeldRecords } from "../../log/segments/held-records.ts";
import type { HeldRange } from "../../log/segments/held-records.ts";
import type { HeldSegments } from "../../log/segments/held-segments.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { fixedSizeChunks } from "./encode-backup.ts";

export interface BackupParts {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** Yields the log's blocks and returns the last record's position. See BackupBlock for `needed`. */
export async function* logRecordBlocks(
  segments: HeldSegments,
  clock: Clock,
  { needed, ...range }: HeldRange & { readonly needed: number },
): AsyncGenerator<BackupBlock, LogPosition> {
  const records = new HeldRecords(segments, clock, range);
  let isBegun = false;
  for await (const bytes of fixedSizeChunks(records.bytes())) {
    if (!isBegun) yield { kind: "log", before: records.before, needed };
    isBegun = true;
    yield { kind: "bytes", bytes };
  }
  if (!isBegun) yield { kind: "log", before: records.before, needed };
  return records.position;
}
