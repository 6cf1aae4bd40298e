/** Restores a data directory from a continuous backup, or only verifies that it could. */
import { must } from "../../../base/assert.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { readBackups } from "../read-backup.ts";
import type { BackupSummary, NamedBackup } from "../read-backup.ts";
import { formatIsoTime, restoreBackup } from "../restore-backup.ts";
import type { RestoreDependencies } from "../restore-backup.ts";
import type { Archive } from "./archive.ts";
import { entryName } from "./archive-entry.ts";
import type { ArchiveEntry } from "./archive-entry.ts";
import { lastEntriesOfGenerations } from "./generations.ts";
import { writeBackupProgress } from "./progress-file.ts";

export interface ArchiveRestoreOptions {
  /** The directory. If it is undefined, nothing is written. */
  readonly to: string | undefined;
  readonly at?: number | undefined;
  /** Receives the uncompressed bytes so far, and those of the whole generation. */
  readonly onProgress?: ((bytes: number, totalBytes: number) => void) | undefined;
}

/** Returns undefined if the archive is empty. Throws CORRUPTION at a gap or a damaged object. */
export async function restoreArchive(
  archive: Archive,
  options: ArchiveRestoreOptions,
  deps: RestoreDependencies & { readonly now: number },
): Promise<BackupSummary | undefined> {
  const { to, at } = options;
  const numbers = await archive.numbers();
  const newest = numbers.at(-1);
  if (newest === undefined) return undefined;
  const last =
    at === undefined
      ? await newestChainEnd(archive, numbers)
      : await lastEntryFor(archive, numbers, at);
  const chain = chainOf(archive, last, options);
  if (to === undefined)
    return readBackups(chain).then((all) => ({ ...all, until: at ?? all.until }));
  const writer = Buffer.from(deps.random.bytes(8)).toString("hex");
  const progress = { writer, number: newest, restoredAt: deps.now };
  const beforeFinish = () => writeBackupProgress(deps.disk, to, progress);
  return restoreBackup(chain, { to, at, beforeFinish }, deps);
}

type ChainEnd = Pick<ArchiveEntry, "generation" | "number" | "fullBytes" | "incrementBytes">;

/** If the newest entry is damaged, the chain still leads to it, and so finds the last intact time. */
async function newestChainEnd(archive: Archive, numbers: readonly number[]): Promise<ChainEnd> {
  const number = must(numbers.at(-1));
  const { value: intact } = await lastEntriesOfGenerations(archive, numbers).next();
  return intact ? { ...intact, number } : archive.entry(number);
}

/**
 * Finds the generation that was being written at that time. After a restore to an earlier time, the
 * next generation can begin before it, with another history.
 */
async function lastEntryFor(
  archive: Archive,
  numbers: readonly number[],
  at: number,
): Promise<ArchiveEntry> {
  const ranges: string[] = [];
  let fallback: ArchiveEntry | undefined;
  for await (const last of lastEntriesOfGenerations(archive, numbers)) {
    const covers = last.from <= at && at <= last.until;
    if (covers && last.generationAt <= at) return last;
    if (covers) fallback = last;
    ranges.unshift(`${formatIsoTime(last.from)} to ${formatIsoTime(last.until)}`);
  }
  if (fallback !== undefined) return fallback;
  const state = `the intact backups cover ${ranges.slice(-20).join(", ") || "nothing"}`;
  throw new CronosError(
    "OUT_OF_RANGE",
    `Cannot restore the state of ${formatIsoTime(at)}: ${state}`,
  );
}

async function* chainOf(
  archive: Archive,
  last: ChainEnd,
  { at = Infinity, onProgress }: ArchiveRestoreOptions,
): AsyncGenerator<NamedBackup, void> {
  const { generation, number, fullBytes, incrementBytes } = last;
  const numbers = Array.from({ length: number - generation + 1 }, (_, n) => generation + n);
  const totalBytes = fullBytes + incrementBytes;
  let bytes = 0;
  let until: number | undefined;
  async function* contentOf(entry: ArchiveEntry): AsyncGenerator<Uint8Array, void> {
    for await (const piece of withAdvice(archive.contentOf(entry), () => until)) {
      yield piece;
      onProgress?.(Math.min((bytes += piece.length), totalBytes), totalBytes);
    }
  }
  for await (const entry of withAdvice(archive.entries(numbers), () => until)) {
    yield { name: `${archive.url}/${entryName(entry.number)}`, chunks: contentOf(entry) };
    // A later entry may have a record of the very millisecond in which this one ends.
    if ((until = entry.until) > at) return;
  }
}

/** Adds to the error at a gap or a damaged object what can still be restored. */
async function* withAdvice<T>(
  items: AsyncIterable<T>,
  intactUntil: () => number | undefined,
): AsyncGenerator<T, void> {
  try {
    yield* items;
  } catch (cause) {
    if (!isCronosError(cause, "CORRUPTION")) throw cause;
    const until = intactUntil();
    const advice =
      until === undefined
        ? "An earlier generation may be intact: choose a time with --at"
        : `The backups before it are intact: use --at ${formatIsoTime(until - 1)}`;
    throw new CronosError("CORRUPTION", `${cause.message}. ${advice}`, { details: cause.details });
  }
}
