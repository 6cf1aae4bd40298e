/** Builds the error for a violation of a unique index, with MongoDB's message. */
import type { CronosError } from "../../base/errors.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";

export interface DuplicateEntry {
  readonly index: string;
  readonly pattern: BsonDocument;
  /** The value of each field of the pattern, or undefined if the document lacks the field. */
  readonly values: readonly (BsonValue | undefined)[];
}

export function duplicateKeyError(
  collection: string,
  { index, pattern, values }: DuplicateEntry,
): CronosError {
  const keyValue = new Map<string, BsonValue>();
  let at = 0;
  for (const path of pattern.keys()) keyValue.set(path, values[at++] ?? null);
  const text = `E11000 duplicate key error collection: ${collection} index: ${index}`;
  const shown = formatValueForError(keyValue, Number.POSITIVE_INFINITY);
  return mqlError("DuplicateKey", `${text} dup key: ${shown}`, {
    kind: "ALREADY_EXISTS",
    details: { index, keyPattern: pattern, keyValue },
  });
}
