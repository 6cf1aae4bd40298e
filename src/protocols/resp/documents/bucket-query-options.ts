/**
 * Parses the options of BUCKET commands. Each command accepts a subset, in any order and at most
 * once each:
 *
 *   SORTBY field ASC|DESC      sorts by an index, which must exist
 *   RESULTSORT field ASC|DESC  sorts without an index; with SORTBY, it sorts each batch
 *   SORT spec                  sorts by several fields, as in MongoDB
 *   PROJECTION spec · COLLATION spec · HINT index
 *   LIMIT n                    sets the batch size; SKIP n and TOTAL n apply to the whole result
 *   UPSERT · NEW · ANALYZE     take no value
 *   COUNT                      makes EXPLAIN show the plan of BUCKET.COUNT
 *   ALL                        processes all documents instead of one batch
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { upperCaseArgumentAt } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import { parseDocumentArgument } from "./document-forms.ts";
import { toEngineIndexName } from "./index-names.ts";

/** The maximum number of documents in a batch. */
export const BATCH_DOCUMENTS_MAX = 10_000;

export interface SortBy {
  readonly field: string;
  readonly direction: 1 | -1;
}

export interface BucketQueryOptions {
  readonly sortBy?: SortBy;
  readonly resultSort?: SortBy;
  readonly sort?: BsonDocument;
  readonly projection?: BsonDocument;
  readonly collation?: BsonDocument;
  readonly hint?: string | BsonDocument;
  /** The batch size, capped at BATCH_DOCUMENTS_MAX. */
  readonly limit?: number;
  readonly skip?: number;
  /** The maximum number of documents over all batches. 0 means no limit. */
  readonly total?: number;
  readonly isUpsert?: true;
  readonly returnsNew?: true;
  readonly isAnalyzed?: true;
  readonly isCount?: true;
  readonly isAll?: true;
}

/** The number of values of an option, and the function that parses them. */
type Parser = readonly [count: number, parse: (values: readonly Buffer[]) => BucketQueryOptions];

const parsers = {
  SORTBY: [2, (values) => ({ sortBy: sortIn("SORTBY", values) })],
  RESULTSORT: [2, (values) => ({ resultSort: sortIn("RESULTSORT", values) })],
  SORT: [1, ([value]) => ({ sort: specIn("SORT", value) })],
  PROJECTION: [1, ([value]) => ({ projection: specIn("PROJECTION", value) })],
  COLLATION: [1, ([value]) => ({ collation: parseCollationOption(value) })],
  HINT: [1, ([value]) => ({ hint: hintIn(value) })],
  LIMIT: [
    1,
    ([value]) => ({ limit: Math.min(parseCountOption("LIMIT", value), BATCH_DOCUMENTS_MAX) }),
  ],
  SKIP: [1, ([value]) => ({ skip: parseCountOption("SKIP", value) })],
  TOTAL: [1, ([value]) => ({ total: parseCountOption("TOTAL", value) })],
  UPSERT: [0, () => ({ isUpsert: true })],
  NEW: [0, () => ({ returnsNew: true })],
  ANALYZE: [0, () => ({ isAnalyzed: true })],
  COUNT: [0, () => ({ isCount: true })],
  ALL: [0, () => ({ isAll: true })],
} satisfies Record<string, Parser>;

export type BucketQueryOptionName = keyof typeof parsers;

/** Parses the options starting at `args[from]`. Throws for an option that is not in `words`. */
export function parseBucketQueryOptions(
  args: readonly Buffer[],
  from: number,
  words: readonly BucketQueryOptionName[],
): BucketQueryOptions {
  const seen = new Set<string>();
  const options: BucketQueryOptions = {};
  let at = from;
  while (at < args.length) {
    const word = upperCaseArgumentAt(args, at) as BucketQueryOptionName;
    if (!Object.hasOwn(parsers, word)) throw unknownArgumentError(word);
    if (!words.includes(word)) throw new ReplyError(`ERR '${word}' is an unsupported argument`);
    if (seen.has(word)) throw duplicateArgumentError(word);
    seen.add(word);
    const [count, parse] = parsers[word];
    Object.assign(options, parse(args.slice(at + 1)));
    at += 1 + count;
  }
  const { sortBy, resultSort } = options;
  if (sortBy !== undefined && sortBy.field === resultSort?.field) {
    throw new ReplyError(`ERR SORTBY and RESULTSORT cannot use the same field: '${sortBy.field}'`);
  }
  if (options.isAll === true && options.limit !== undefined) {
    throw new ReplyError("ERR ALL and LIMIT cannot be used together: TOTAL limits ALL");
  }
  return options;
}

export function unknownArgumentError(word: string): ReplyError {
  return new ReplyError(`ERR Unknown '${word}' argument`);
}

export function duplicateArgumentError(word: string): ReplyError {
  return new ReplyError(`ERR Duplicate '${word}' argument`);
}

/** Returns the error for an option whose value is missing or invalid. */
export function optionValueError(word: string, what: string): ReplyError {
  return new ReplyError(`ERR ${word} argument must be followed by ${what}`);
}

function sortIn(word: string, [field, way]: readonly Buffer[]): SortBy {
  if (field === undefined || way === undefined) {
    throw optionValueError(word, "a field name and direction (ASC or DESC)");
  }
  const direction = String(way).toUpperCase();
  if (direction !== "ASC" && direction !== "DESC") {
    throw new ReplyError(`ERR Unknown sort direction: '${String(way)}'`);
  }
  return { field: String(field), direction: direction === "ASC" ? 1 : -1 };
}

function specIn(word: string, value: Buffer | undefined): BsonDocument {
  if (value === undefined) throw optionValueError(word, `a ${word.toLowerCase()} specification`);
  return parseDocumentArgument(value, word);
}

export function parseCountOption(word: string, value: Buffer | undefined): number {
  const text = value?.toString("latin1") ?? "";
  const count = /^\+?\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(count)) throw optionValueError(word, "a non-negative integer");
  return count;
}

/** Parses a HINT, which is an index name, or "$natural" to use no index. */
function hintIn(value: Buffer | undefined): string | BsonDocument {
  if (value === undefined || value.length === 0)
    throw optionValueError("HINT", "the name of an index");
  const name = value.toString("utf8");
  return name === "$natural" ? new Map([[name, 1]]) : toEngineIndexName(name);
}

/** Maps BUCKET's collation field names to MongoDB's. */
const collationFields: ReadonlyMap<string, string> = new Map([
  ["case_level", "caseLevel"],
  ["case_first", "caseFirst"],
  ["numeric_ordering", "numericOrdering"],
  ["max_variable", "maxVariable"],
]);

export function parseCollationOption(value: Buffer | undefined): BsonDocument {
  return toMongoCollation(specIn("COLLATION", value));
}

/** Translates a collation to MongoDB's format. Throws if it is invalid. */
export function toMongoCollation(spec: BsonDocument): BsonDocument {
  const collation = new Map(
    Array.from(spec, ([name, value]) => [collationFields.get(name) ?? name, value]),
  );
  makeCollation(collation);
  return collation;
}
