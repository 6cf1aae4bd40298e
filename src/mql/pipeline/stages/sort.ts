/** Implements $sort, which keeps only the top documents if a $limit follows. */
import { isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileSort } from "../../compile-sort.ts";
import { mqlError } from "../../mql-error.ts";
import { sortDocuments } from "../../sort-documents.ts";
import { topLevelFieldName } from "../filter-fields.ts";
import type { Stage, StageCompiler, StageContext } from "../stage.ts";
import { parseLimitArgument, parseSkipArgument } from "./limit.ts";

export function compileSortStage(
  argument: BsonValue,
  context: StageContext,
  following: Parameters<StageCompiler>[2] = [],
): Stage {
  const order = compileSort(parseSortArgument(argument), context);
  const { memory } = context;
  const limits = { count: wantedCount(following), memory };
  return {
    fields: new Set(order.fields.map(({ path }) => topLevelFieldName(path))),
    passes: () => true,
    run: (documents) => sortDocuments(documents, order, limits),
  };
}

export function parseSortArgument(argument: BsonValue): BsonDocument {
  if (!isDocument(argument)) {
    throw mqlError(15973, "the $sort key specification must be an object");
  }
  if (argument.size === 0) throw mqlError(15976, "$sort stage must have at least one sort key");
  return argument;
}

/**
 * The stages that turn each input document into exactly one output, independently of other
 * documents.
 */
const oneToOne: ReadonlySet<string> = new Set([
  "$project",
  "$addFields",
  "$set",
  "$unset",
  "$replaceRoot",
  "$replaceWith",
]);

/**
 * Returns the number of sorted documents that a later $limit needs, or undefined if all are needed.
 */
function wantedCount(following: Parameters<StageCompiler>[2] = []): number | undefined {
  let skipped = 0;
  for (const { name, argument } of following) {
    if (name === "$limit") return skipped + parseLimitArgument(argument);
    if (name === "$skip") skipped += parseSkipArgument(argument);
    else if (!oneToOne.has(name)) return undefined;
  }
  return undefined;
}
