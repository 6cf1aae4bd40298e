/** Parses the arguments of find, count and distinct. */
import type { FindRequest } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";
import { requireCollectionName } from "./names.ts";
import { readQueryOptions } from "./query-options.ts";

export const queryArgumentNames = ["collation", "let", "hint", "readConcern"] as const;

export const findArgumentNames = [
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
  ...queryArgumentNames,
] as const;

/** Unsupported options that cannot be ignored, because they would change the result. */
const unsupportedOptions = ["min", "max", "returnKey", "showRecordId"] as const;

export function parseFindRequest(args: CommandArguments): FindRequest {
  for (const name of unsupportedOptions) {
    const value = args.value(name);
    if (value === undefined || value === false) continue;
    throw mqlError("CommandNotSupported", `Option '${name}' of find is not supported`);
  }
  return {
    bucket: requireCollectionName(args),
    filter: args.document("filter"),
    sort: args.document("sort"),
    projection: args.document("projection"),
    skip: args.count("skip"),
    // A limit of 0 means no limit.
    limit: args.count("limit") || undefined,
    allowDiskUse: args.flag("allowDiskUse"),
    ...readQueryOptions(args),
  };
}

/** Parses the arguments of count and distinct, which call their filter `query`. */
export function parseCountRequest(args: CommandArguments): FindRequest {
  return {
    bucket: requireCollectionName(args),
    filter: args.document("query"),
    ...readQueryOptions(args),
  };
}

/** Returns the skip and limit arguments of the count command. */
export function parseSkipAndLimit(args: CommandArguments): Pick<FindRequest, "skip" | "limit"> {
  return { skip: args.count("skip"), limit: Math.abs(args.number("limit") ?? 0) || undefined };
}
