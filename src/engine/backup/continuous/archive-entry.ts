/**
 * The layout of a continuous backup in its store. Each *entry* is one backup file (backup-blocks.ts),
 * cut into pieces:
 *
 *   backups/<number>          the entry's description and its last piece
 *   parts/<upload>-<index>    its earlier pieces, if it has any
 *
 * Entries are numbered from 1 without gaps. A *generation* is a full backup and the increments up to
 * the next one. An entry exists once its numbered object does, which is written last.
 */
import { amountShape, listOf, objectWithFields, optional, textShape } from "../../common/shape.ts";
import type { BackupEndPosition } from "../increment.ts";
import { damagedObjectError } from "./object-codec.ts";
import type { SealedObject } from "./object-codec.ts";

export const ENTRY_FOLDER = "backups";
export const PART_FOLDER = "parts";
const NUMBER_DIGITS = 12;

export interface EntryDescription {
  readonly number: number;
  /** The number of the generation's full backup. */
  readonly generation: number;
  /** When that full backup began, in Unix ms. */
  readonly generationAt: number;
  readonly databaseId: string;
  /** Identifies the data directory or cluster that has written the entry. */
  readonly writer: string;
  /** Names the entry's parts. See uploadName(). */
  readonly upload: string;
  readonly parts: number;
  readonly end: BackupEndPosition;
  /** The generation up to this entry can be restored to any time between these two. */
  readonly from: number;
  readonly until: number;
  /** The uncompressed sizes of the full backup, and of the generation's increments so far. */
  readonly fullBytes: number;
  readonly incrementBytes: number;
}

export interface ArchiveEntry extends EntryDescription {
  readonly object: SealedObject;
}

const positionShapes = { index: amountShape, chain: amountShape };
export const endPositionShape = objectWithFields<BackupEndPosition>({
  ...positionShapes,
  further: optional(listOf(objectWithFields({ ...positionShapes, shard: amountShape }))),
});
const descriptionShape = objectWithFields<EntryDescription>({
  number: amountShape,
  generation: amountShape,
  generationAt: amountShape,
  databaseId: textShape,
  writer: textShape,
  upload: { expected: "the name of an upload", accepts: (it) => /^[\w-]+$/.test(String(it)) },
  parts: amountShape,
  end: endPositionShape,
  from: amountShape,
  until: amountShape,
  fullBytes: amountShape,
  incrementBytes: amountShape,
});

export function entryOfObject(object: SealedObject, number: number): ArchiveEntry {
  const entry = object.about as EntryDescription;
  const isValid = descriptionShape.accepts(entry) && entry.generation <= number;
  if (isValid && entry.number === number) return { ...entry, object };
  throw damagedObjectError(object.label, "its description is invalid");
}

export function formatEntryNumber(number: number): string {
  return String(number).padStart(NUMBER_DIGITS, "0");
}

/** Returns undefined for a foreign object. */
export function parseEntryNumber(name: string): number | undefined {
  return name.length === NUMBER_DIGITS && /^\d+$/.test(name) ? Number(name) : undefined;
}

export function entryName(number: number): string {
  return `${ENTRY_FOLDER}/${formatEntryNumber(number)}`;
}

/**
 * An upload is named after the newest entry at its beginning, so that the parts of failed uploads can
 * be removed with their generation. The token makes the name unique.
 */
export function uploadName(after: number, kind: "full" | "increment", token: string): string {
  return `${formatEntryNumber(after)}-${kind}-${token}`;
}

export function partName(upload: string, index: number): string {
  return `${PART_FOLDER}/${upload}-${index}`;
}

/** Returns undefined for a foreign object. */
export function parsePartName(name: string) {
  const [, upload, after, kind] = /^((\d{12})-(full|increment)-\w+)-\d+$/.exec(name) ?? [];
  return upload === undefined
    ? undefined
    : { upload, after: Number(after), isFull: kind === "full" };
}
