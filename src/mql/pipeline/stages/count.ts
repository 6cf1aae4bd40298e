/**
 * Implements $count, which outputs one document with the number of inputs, or nothing if the input
 * is empty.
 */
import type { BsonValue } from "../../../bson/types.ts";
import { isInt32 } from "../../../bson/types.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { PausableIterable } from "../../steps.ts";
import type { Stage } from "../stage.ts";
import { noFields, DOCUMENTS_PER_TIME_SLICE } from "../stage.ts";

export function compileCount(argument: BsonValue): Stage {
  const field = countField(argument);
  return { fields: noFields, isBound: true, run: (documents) => counted(documents, field) };
}

function countField(argument: BsonValue): string {
  if (typeof argument !== "string") {
    throw mqlError(40156, "the count field must be a non-empty string");
  }
  if (argument === "") throw mqlError(40157, "the count field must be a non-empty string");
  if (argument.startsWith("$")) {
    throw mqlError(40158, "the count field cannot be a $-prefixed path");
  }
  if (argument.includes("\0")) {
    throw mqlError(40159, "the count field cannot contain a null byte");
  }
  if (argument.includes(".")) throw mqlError(40160, "the count field cannot contain '.'");
  if (argument === "_id") throw mqlError(9039800, "the count field cannot be '_id'");
  return argument;
}

function* counted(
  documents: PausableIterable<MqlDocument>,
  field: string,
): PausableIterable<MqlDocument> {
  let count = 0;
  for (const document of documents) {
    if (document === undefined) yield undefined;
    else if (++count % DOCUMENTS_PER_TIME_SLICE === 0) yield undefined;
  }
  if (count > 0) yield new Map([[field, isInt32(count) ? count : BigInt(count)]]);
}
