/** Finds, verifies and removes the generations of an archive. */
import { isCronosError } from "../../../base/errors.ts";
import { readBackups } from "../read-backup.ts";
import type { Archive } from "./archive.ts";
import { entryName, PART_FOLDER, parsePartName, partName } from "./archive-entry.ts";
import type { ArchiveEntry, EntryDescription } from "./archive-entry.ts";

/** Yields the newest intact entry of each generation, newest first. */
export async function* lastEntriesOfGenerations(
  archive: Archive,
  numbers: readonly number[],
): AsyncGenerator<ArchiveEntry, void> {
  let below = Infinity;
  for (const number of numbers.toReversed()) {
    const entry = number < below ? await intactEntry(archive, number) : undefined;
    if (entry === undefined) continue;
    yield entry;
    below = entry.generation;
  }
}

/** Returns undefined if the entry is missing or damaged. */
export function intactEntry(archive: Archive, number: number): Promise<ArchiveEntry | undefined> {
  return archive.entry(number).catch((error: unknown) => {
    if (isCronosError(error, "CORRUPTION")) return undefined;
    throw error;
  });
}

/**
 * Returns the name of an object without which `head` cannot be restored, if one is lost. To be cheap,
 * it downloads only the entry of the full backup, and looks for its parts and the increments by name.
 */
export async function findLostObject(
  archive: Archive,
  head: EntryDescription,
): Promise<string | undefined> {
  const full = await intactEntry(archive, head.generation);
  if (full === undefined) return entryName(head.generation);
  const numbers = new Set(await archive.numbers(head.generation));
  for (let number = head.generation + 1; number <= head.number; number++)
    if (!numbers.has(number)) return entryName(number);
  const names = await archive.names(PART_FOLDER, full.upload);
  const stored = new Set(names.map((name) => `${PART_FOLDER}/${name}`));
  const parts = Array.from({ length: full.parts }, (_, index) => partName(full.upload, index));
  return parts.find((name) => !stored.has(name));
}

export interface RemovalOptions {
  readonly keep: number;
  /** Verifies the database's rows. Resolves with false if it was interrupted. */
  areRowsSound(): Promise<boolean>;
}

/**
 * Removes all but the newest `keep` generations, and the parts of failed uploads. Before it removes a
 * generation, it reads the newest full backup back. Returns the number of removed entries.
 */
export async function removeOldGenerations(
  archive: Archive,
  { keep, areRowsSound }: RemovalOptions,
): Promise<number> {
  const numbers = await archive.numbers();
  const kept: ArchiveEntry[] = [];
  for await (const { generation } of lastEntriesOfGenerations(archive, numbers)) {
    // A generation without its full backup is worthless, so it does not count.
    const full = await intactEntry(archive, generation);
    if (full !== undefined && kept.push(full) === keep) break;
  }
  const [newest] = kept;
  const oldest = kept.at(-1);
  if (newest === undefined || oldest === undefined) return 0;
  const old = numbers.filter((number) => number < oldest.number);
  if (old.length > 0) {
    await readBackups([{ name: newest.object.label, chunks: archive.contentOf(newest) }]);
    // A backup copies damaged rows unchanged, and an older one may have them intact.
    if (!(await areRowsSound())) return 0;
  }
  // What an interrupted removal leaves is thus the beginning of a generation, and can be restored.
  await archive.remove(old.toReversed().map(entryName));
  const uploads = new Set(kept.map(({ upload }) => upload));
  const unused = (await archive.names(PART_FOLDER)).filter((name) => {
    const part = parsePartName(name);
    if (part === undefined || uploads.has(part.upload)) return false;
    // An upload that began after the newest full backup may still be running.
    return part.after < (part.isFull ? newest.number : oldest.number);
  });
  await archive.remove(unused.map((name) => `${PART_FOLDER}/${name}`));
  return old.length;
}
