/**
 * The file `backup-progress` in the data directory says how far the continuous backup has come. Each
 * shard reads it before it trims its log, so this needs no messages and holds across restarts.
 */
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { Disk } from "../../../ports/disk.ts";
import { modifyFileAndSync } from "../../../ports/whole-file.ts";
import { amountShape, objectWithFields, optional, textShape } from "../../common/shape.ts";
import { lastRecordOfShard } from "../increment.ts";
import type { BackupEndPosition } from "../increment.ts";
import { endPositionShape } from "./archive-entry.ts";

/** This is ample for 64 shards. */
const FILE_BYTES_MAX = 16 * 1024;

export interface BackupProgress {
  /** The directory's name as a writer. A restore gives it a new one. */
  readonly writer: string;
  /** The newest entry that this directory has written, or has seen when it was restored. */
  readonly number: number;
  /** The log must be kept from here on. It is absent until the first full backup after a restore. */
  readonly end?: BackupEndPosition | undefined;
  readonly restoredAt?: number | undefined;
}

const progressShape = objectWithFields<BackupProgress>({
  writer: textShape,
  number: amountShape,
  end: optional(endPositionShape),
  restoredAt: optional(amountShape),
});

/** Returns undefined if the file is missing or invalid. */
export function readBackupProgress(disk: Disk, dataDir: string): BackupProgress | undefined {
  return tryOrUndefined(() => {
    const file = disk.openReader(pathOf(dataDir));
    const bytes = Buffer.alloc(FILE_BYTES_MAX);
    try {
      const progress: unknown = JSON.parse(bytes.toString("utf8", 0, file.read(bytes, 0)));
      return progressShape.accepts(progress) ? (progress as BackupProgress) : undefined;
    } finally {
      file.close();
    }
  });
}

export async function writeBackupProgress(
  disk: Disk,
  dataDir: string,
  progress: BackupProgress,
): Promise<void> {
  const temporary = `${pathOf(dataDir)}.tmp`;
  const bytes = Buffer.from(JSON.stringify(progress));
  await modifyFileAndSync(disk, temporary, async (file) => {
    await file.write([bytes], 0);
    await file.truncate(bytes.length);
  });
  await disk.rename(temporary, pathOf(dataDir));
}

/** Returns the first record of a shard that the backup still needs. See Shard.holdLog(). */
export function firstUnsentRecord(disk: Disk, dataDir: string, shard: number): LogIndex {
  const end = readBackupProgress(disk, dataDir)?.end;
  // The last record that was sent is needed too, to check that the next one follows it.
  return logIndex(Math.max(1, (end && lastRecordOfShard(end, shard))?.index ?? 1));
}

function pathOf(dataDir: string): string {
  return `${dataDir}/backup-progress`;
}
