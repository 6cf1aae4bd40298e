/**
 * Repairs a log that cannot be read to its end, for `cronosdb repair`: the records behind the gap
 * are given up. planCut() returns which, and changes nothing.
 *
 *   log     1 ......... after | missing, or damaged ...... known end
 *   store   1 ... applied
 *
 * When the store has more than what is left of the log, the log begins anew behind that. If this is
 * interrupted, the file `end` (log-end.ts) keeps the log from being opened as if it were whole.
 */
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { changeAndSync } from "../../ports/whole-file.ts";
import { beginLog } from "./begin-log.ts";
import { namedSegments } from "./log-directory.ts";
import { LogEnd, missingEnd, readLogEnd } from "./log-end.ts";
import { findNewest, positionOfNewLog } from "./open-segments.ts";
import { bodyBytesMax } from "./segment-appender.ts";
import { verifySegments } from "./verify-segments.ts";
import type { LogProblem, SegmentReport } from "./verify-segments.ts";

export interface LogCut {
  /** Why; a sentence without its end. */
  readonly reason: string;
  /** Records that are lost; undefined: none, the store has them all. */
  readonly lost: { readonly first: number; readonly last: number | undefined } | undefined;
  /** Where a file is cut, and those behind it removed; undefined: the files stay as they are. */
  readonly at: { readonly file: string; readonly offset: number } | undefined;
  /** The newest record that the store has. */
  readonly appliedIndex: number;
}

interface Damage extends LogProblem {
  readonly file: string;
}

/**
 * The steps that make the log in `directory` usable; undefined: none. The store has the records up
 * to `appliedIndex`, so damage before that does not matter.
 */
export async function planCut(
  disk: Disk,
  directory: string,
  appliedIndex: number,
): Promise<LogCut | undefined> {
  const reports: SegmentReport[] = [];
  const jumps = new Map<number, number>();
  let last = 0;
  const onRecord = (_file: string, { index }: { readonly index: number }): void => {
    if (index !== last + 1) jumps.set(last, index);
    last = index;
  };
  for await (const report of verifySegments(disk, directory, { onRecord })) reports.push(report);
  const known = await readLogEnd(disk, directory);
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
    // How many records are lost at the end is known only from the store or the file `end`.
    const lost = lostRecords(Math.max(after, appliedIndex), newest > after ? newest : undefined);
    return { reason, lost, at: { file, offset }, appliedIndex };
  }
  const index = reports.at(-1)?.lastIndex ?? 0;
  const file = reports.at(-1)?.file ?? directory;
  const hasEnd = reports.some((report) => report.hasEnd);
  const missing = missingEnd(known, { directory, file, index, hasEnd });
  if (missing === undefined && index >= appliedIndex) return undefined;
  const state = `Log ends at record ${index}, but the store has records up to ${appliedIndex}`;
  const lost = lostRecords(Math.max(index, appliedIndex), known);
  return { reason: missing ?? state, lost, at: undefined, appliedIndex };
}

function lostRecords(kept: number, last: number | undefined): LogCut["lost"] {
  return last !== undefined && last <= kept ? undefined : { first: kept + 1, last };
}

/** Makes the log in `directory` usable. */
export async function cutLog(
  disk: Disk,
  {
    directory,
    cut,
    random,
  }: {
    readonly directory: string;
    readonly cut: LogCut;
    readonly random: Random;
  },
): Promise<void> {
  const { at, appliedIndex } = cut;
  await disk.makeDirectory(directory);
  if (at !== undefined) await removeFrom(disk, directory, at);
  const newest = await findNewest(disk, directory, bodyBytesMax);
  const position = newest?.tail.position ?? positionOfNewLog;
  const head = position.index;
  if (head < appliedIndex || newest === undefined) {
    const before = { ...position, index: appliedIndex, chain: 0 };
    await beginLog(disk, { directory, before, random });
    return;
  }
  const end = await LogEnd.open(disk, directory);
  end.reached(head);
  await end.finish();
}

/** Newest first, so that what is left is always the beginning of a log. */
async function removeFrom(
  disk: Disk,
  directory: string,
  { file, offset }: { readonly file: string; readonly offset: number },
): Promise<void> {
  const segments = await namedSegments(disk, directory);
  for (const { path } of segments.toReversed()) {
    if (path === file && offset > 0) break;
    await disk.remove(path);
    await disk.syncDirectory(directory);
    if (path === file) return;
  }
  await changeAndSync(disk, file, (cut) => cut.truncate(offset));
}
