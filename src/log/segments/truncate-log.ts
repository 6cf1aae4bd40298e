/**
 * Repairs a log that cannot be read to its end, for `cronosdb repair`, by discarding the records
 * from the damage onward. planLogTruncation() reports which records would be lost, and changes
 * nothing.
 *
 *   log     1 ......... after | missing, or damaged ...... known end
 *   store   1 ... applied
 *
 * If the store is ahead of the remaining log, a new log starts after the store's last record. If
 * the repair is interrupted, the file `end` (log-end.ts) prevents the log from being opened as if
 * it were complete.
 */
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { modifyFileAndSync } from "../../ports/whole-file.ts";
import { createEmptyLogAfter } from "./begin-log.ts";
import { listSegmentFiles } from "./log-directory.ts";
import { LogEndFile, describeMissingLogEnd, readLogEndIndex } from "./log-end.ts";
import { findNewestSegment, positionOfNewLog } from "./open-segments.ts";
import { RECORD_BODY_BYTES_MAX } from "./segment-appender.ts";
import { verifySegments } from "./verify-segments.ts";
import type { LogProblem, SegmentVerificationReport } from "./verify-segments.ts";

export interface LogTruncationPlan {
  /** The reason for truncating the log, as a sentence without a final period. */
  readonly reason: string;
  /** The range of lost records, or undefined if the store already has them all. */
  readonly lost: { readonly first: number; readonly last: number | undefined } | undefined;
  /**
   * The file and offset at which to truncate. Later files are removed. Undefined if no file is
   * truncated.
   */
  readonly at: { readonly file: string; readonly offset: number } | undefined;
  /** The newest record that the store has. */
  readonly appliedIndex: number;
}

interface Damage extends LogProblem {
  readonly file: string;
}

/**
 * Plans the repair of the log in `directory`, or returns undefined if it needs none. The store has
 * the records up to `appliedIndex`, so earlier damage does not matter.
 */
export async function planLogTruncation(
  disk: Disk,
  directory: string,
  appliedIndex: number,
): Promise<LogTruncationPlan | undefined> {
  const reports: SegmentVerificationReport[] = [];
  const jumps = new Map<number, number>();
  let last = 0;
  const onRecord = (_file: string, { index }: { readonly index: number }): void => {
    if (index !== last + 1) jumps.set(last, index);
    last = index;
  };
  for await (const report of verifySegments(disk, directory, { onRecord })) reports.push(report);
  const known = await readLogEndIndex(disk, directory);
  const damages = reports.flatMap(({ file, problems }): Damage[] => {
    return problems.map((problem) => ({ ...problem, file }));
  });
  const damage = damages.find(({ after }) => {
    const next = jumps.get(after) ?? (after < last ? after + 1 : undefined);
    return after >= appliedIndex || next === undefined || next > appliedIndex + 1;
  });
  const newest = Math.max(last, known ?? 0);
  if (damage !== undefined) {
    const { file, offset, problem, after } = damage;
    const reason = `Log file ${file} is corrupt at offset ${offset}: ${problem}`;
    // Leave the end of the lost range open, unless the store or the `end` file knows of later
    // records.
    const lost = lostRecords(Math.max(after, appliedIndex), newest > after ? newest : undefined);
    return { reason, lost, at: { file, offset }, appliedIndex };
  }
  const index = reports.at(-1)?.lastIndex ?? 0;
  const file = reports.at(-1)?.file ?? directory;
  const hasEnd = reports.some((report) => report.hasEnd);
  const missing = describeMissingLogEnd(known, { directory, file, index, hasEnd });
  if (missing === undefined && index >= appliedIndex) return undefined;
  const state = `Log ends at record ${index}, but the store has records up to ${appliedIndex}`;
  const lost = lostRecords(Math.max(index, appliedIndex), known);
  return { reason: missing ?? state, lost, at: undefined, appliedIndex };
}

function lostRecords(kept: number, last: number | undefined): LogTruncationPlan["lost"] {
  return last !== undefined && last <= kept ? undefined : { first: kept + 1, last };
}

/** Applies a plan from planLogTruncation(), which makes the log in `directory` usable again. */
export async function truncateLog(
  disk: Disk,
  {
    directory,
    cut,
    random,
  }: {
    readonly directory: string;
    readonly cut: LogTruncationPlan;
    readonly random: Random;
  },
): Promise<void> {
  const { at, appliedIndex } = cut;
  await disk.makeDirectory(directory);
  if (at !== undefined) await removeFrom(disk, directory, at);
  const newest = await findNewestSegment(disk, directory, RECORD_BODY_BYTES_MAX);
  const position = newest?.tail.position ?? positionOfNewLog;
  const head = position.index;
  if (head < appliedIndex || newest === undefined) {
    const before = { ...position, index: appliedIndex, chain: 0 };
    await createEmptyLogAfter(disk, { directory, before, random });
    return;
  }
  const end = await LogEndFile.open(disk, directory);
  end.recordDurableIndex(head);
  await end.finish();
}

/**
 * Truncates the log, removing the newest files first so that an interruption leaves a valid prefix.
 */
async function removeFrom(
  disk: Disk,
  directory: string,
  { file, offset }: { readonly file: string; readonly offset: number },
): Promise<void> {
  const segments = await listSegmentFiles(disk, directory);
  for (const { path } of segments.toReversed()) {
    if (path === file && offset > 0) break;
    await disk.remove(path);
    await disk.syncDirectory(directory);
    if (path === file) return;
  }
  await modifyFileAndSync(disk, file, (cut) => cut.truncate(offset));
}
