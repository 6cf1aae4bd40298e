/** Implements $limit and $skip. */
import { toDouble } from "../../../bson/arithmetic.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { isNumeric } from "../../../bson/types.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { formatFieldForError } from "../../format-value-for-error.ts";
import type { PausableIterable } from "../../steps.ts";
import type { Stage } from "../stage.ts";
import { noFields, DOCUMENTS_PER_TIME_SLICE } from "../stage.ts";

export function compileLimit(argument: BsonValue): Stage {
  const count = parseLimitArgument(argument);
  return { fields: noFields, run: (documents) => limitDocuments(documents, count) };
}

export function compileSkip(argument: BsonValue): Stage {
  const count = parseSkipArgument(argument);
  return { fields: noFields, run: (documents) => skipDocuments(documents, count) };
}

export function parseLimitArgument(argument: BsonValue): number {
  const count = countArgument(argument, "$limit", 5107201);
  if (count === 0) throw mqlError(15958, "the limit must be positive");
  return count;
}

export function parseSkipArgument(argument: BsonValue): number {
  return countArgument(argument, "$skip", 5107200);
}

function countArgument(argument: BsonValue, stage: string, code: number): number {
  const wrong = (expected: string) => {
    return mqlError(code, `invalid argument to ${stage} stage: Expected ${expected}`);
  };
  const shown = formatFieldForError(stage, argument);
  if (!isNumeric(argument)) throw wrong(`a number in: ${shown}`);
  const count = toDouble(argument);
  if (!Number.isInteger(count)) throw wrong(`an integer: ${shown}`);
  if (count < 0) throw wrong(`a non-negative number in: ${shown}`);
  return count;
}

/**
 * Yields the first `count` documents, and stops without requesting another document from the input.
 */
export function* limitDocuments(
  documents: PausableIterable<MqlDocument>,
  count: number,
): PausableIterable<MqlDocument> {
  let left = count;
  for (const document of documents) {
    yield document;
    if (document !== undefined && --left === 0) return;
  }
}

export function* skipDocuments(
  documents: PausableIterable<MqlDocument>,
  count: number,
): PausableIterable<MqlDocument> {
  let left = count;
  for (const document of documents) {
    if (document === undefined || left === 0) yield document;
    else if (--left % DOCUMENTS_PER_TIME_SLICE === 0) yield undefined;
  }
}
