/**
 * Inspects the log of a stopped database without changing it. It verifies every checksum
 * (log/segments/verify-segments.ts), and decodes and counts the mutations.
 */
import { toCronosError } from "../../base/errors.ts";
import type { LogRecord } from "../../log/log.ts";
import { decodeMutations } from "../../log/mutation-codec.ts";
import { describeMissingLogEnd, readLogEndIndex } from "../../log/segments/log-end.ts";
import { verifySegments } from "../../log/segments/verify-segments.ts";
import type { SegmentVerificationReport } from "../../log/segments/verify-segments.ts";
import type { Disk } from "../../ports/disk.ts";

export interface SegmentMutationStats {
  puts: number;
  deletes: number;
  rangeDeletes: number;
  /** Shard times of the first and the last record, Unix ms; 0 without records. */
  firstTime: number;
  lastTime: number;
}

export type InspectedSegment = SegmentVerificationReport & Readonly<SegmentMutationStats>;

export interface LogReport {
  readonly directory: string;
  readonly segments: readonly InspectedSegment[];
  /** The index of the newest record, or 0 if the log is empty. */
  readonly lastIndex: number;
  /** A description of the records known to be missing after `lastIndex`, if any. */
  readonly missingEnd: string | undefined;
  /** A message for each fault, with its file and offset. */
  readonly faults: readonly string[];
}

/** Checks the log in `directory`. Returns an empty report if there are no segment files. */
export async function inspectLog(disk: Disk, directory: string): Promise<LogReport> {
  const segments: InspectedSegment[] = [];
  const faults: string[] = [];
  let contents = emptyContents();
  const onRecord = (file: string, record: LogRecord): void => {
    const problem = addRecord(contents, record);
    if (problem !== undefined) faults.push(`Record ${record.index} of ${file}: ${problem}`);
  };
  for await (const report of verifySegments(disk, directory, { onRecord })) {
    for (const { offset, problem } of report.problems) {
      faults.push(`Log file ${report.file} is corrupt at offset ${offset}: ${problem}`);
    }
    segments.push({ ...report, ...contents });
    contents = emptyContents();
  }
  const lastIndex = segments.at(-1)?.lastIndex ?? 0;
  const missing = describeMissingLogEnd(await readLogEndIndex(disk, directory), {
    directory,
    file: segments.at(-1)?.file ?? directory,
    index: lastIndex,
    hasEnd: segments.some(({ hasEnd }) => hasEnd),
  });
  // Report a missing end only if no other fault already explains it.
  const isCut = missing !== undefined && faults.length === 0;
  if (isCut) faults.push(missing);
  return { directory, segments, lastIndex, missingEnd: isCut ? missing : undefined, faults };
}

function emptyContents(): SegmentMutationStats {
  return { puts: 0, deletes: 0, rangeDeletes: 0, firstTime: 0, lastTime: 0 };
}

/** Adds the mutations of the record; returns the error of a malformed body. */
function addRecord(contents: SegmentMutationStats, { time, body }: LogRecord): string | undefined {
  if (contents.firstTime === 0) contents.firstTime = time;
  contents.lastTime = time;
  try {
    decodeMutations(body, {
      put: () => contents.puts++,
      delete: () => contents.deletes++,
      deleteRange: () => contents.rangeDeletes++,
    });
    return undefined;
  } catch (error) {
    return toCronosError(error).message;
  }
}
