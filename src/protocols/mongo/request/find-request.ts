/** The arguments of find, count and distinct. */
import type { FindRequest } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";
import { collectionIn } from "./names.ts";
import { queryOptions } from "./query-options.ts";

export const queryArguments = ["collation", "let", "hint", "readConcern"] as const;

export const findArguments = [
  "filter",
  "sort",
  "projection",
  "skip",
  "limit",
  "batchSize",
  "singleBatch",
  "min",
  "max",
  "returnKey",
  "showRecordId",
  "tailable",
  "awaitData",
  "oplogReplay",
  "noCursorTimeout",
  "allowPartialResults",
  "allowDiskUse",
  ...queryArguments,
] as const;

/** Options that would change the result. */
const missingOptions = ["min", "max", "returnKey", "showRecordId"] as const;

export function findRequest(args: CommandArguments): FindRequest {
  for (const name of missingOptions) {
    const value = args.value(name);
    if (value === undefined || value === false) continue;
    throw mqlError("CommandNotSupported", `Option '${name}' of find is not supported`);
  }
  return {
    bucket: collectionIn(args),
    filter: args.document("filter"),
    sort: args.document("sort"),
    projection: args.document("projection"),
    skip: args.count("skip"),
    // 0: all of them.
    limit: args.count("limit") || undefined,
    allowDiskUse: args.flag("allowDiskUse"),
    ...queryOptions(args),
  };
}

/** The arguments of count and distinct, whose filter is called query. */
export function countRequest(args: CommandArguments): FindRequest {
  return { bucket: collectionIn(args), filter: args.document("query"), ...queryOptions(args) };
}

/** Which of the documents that match count counts. */
export function countedPart(args: CommandArguments): Pick<FindRequest, "skip" | "limit"> {
  return { skip: args.count("skip"), limit: Math.abs(args.number("limit") ?? 0) || undefined };
}
