/** Parses the arguments of the aggregate command. */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray } from "../../../bson/types.ts";
import type { AggregateRequest } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";
import { requireCollectionName } from "./names.ts";
import { readQueryOptions } from "./query-options.ts";

export const aggregateArgumentNames = [
  "pipeline",
  "cursor",
  "explain",
  "allowDiskUse",
  "bypassDocumentValidation",
  "collation",
  "hint",
  "let",
  "readConcern",
] as const;

export function parseAggregateRequest(args: CommandArguments): AggregateRequest {
  const pipeline = args.value("pipeline");
  if (pipeline === undefined) return args.missing("pipeline");
  if (!isArray(pipeline)) throw mqlError("TypeMismatch", "A pipeline must be an array of objects");
  if (!pipeline.every(isDocument)) {
    throw mqlError("TypeMismatch", "Each element of the 'pipeline' array must be an object");
  }
  const isAboutDatabase = typeof args.value(args.name) !== "string";
  const bucket = isAboutDatabase ? "" : requireCollectionName(args);
  if (isAboutDatabase) checkStart(pipeline);
  const bypassValidation = args.flag("bypassDocumentValidation");
  const allowDiskUse = args.flag("allowDiskUse");
  return { bucket, pipeline, bypassValidation, allowDiskUse, ...readQueryOptions(args) };
}

/** The stages that can start a pipeline without a collection. */
const starts = new Set(
  (
    "$documents $changeStream $currentOp $listSessions $listLocalSessions $listMqlEntities " +
    "$listCatalog $queryStats"
  ).split(" "),
);

function checkStart(pipeline: BsonArray): void {
  const [first] = pipeline;
  const [name = ""] = isDocument(first) ? first.keys() : [];
  if (starts.has(name)) return;
  const text = `{aggregate: 1} is not valid for '${name}'; a collection is required.`;
  throw mqlError("InvalidNamespace", text);
}
