/**
 * The words behind the arguments of BUCKET commands. Each command has some of them, in any order,
 * each at most once:
 *
 *   SORTBY field ASC|DESC      in the order of an index, which must exist
 *   RESULTSORT field ASC|DESC  in any order; after SORTBY: of each batch
 *   SORT spec                  by several fields, as in MongoDB
 *   PROJECTION spec · COLLATION spec · HINT index
 *   LIMIT n                    documents of a batch; SKIP n and TOTAL n are about all of them
 *   UPSERT · NEW · ANALYZE     without a value
 *   COUNT                      of EXPLAIN: the plan of BUCKET.COUNT
 *   ALL                        all documents instead of a batch
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { wordAt } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import { documentIn } from "./document-forms.ts";
import { engineName } from "./index-names.ts";

/** Most documents of a batch. */
export const BATCH_MAX = 10_000;

export type OptionWord =
  | "SORTBY"
  | "RESULTSORT"
  | "SORT"
  | "PROJECTION"
  | "COLLATION"
  | "HINT"
  | "LIMIT"
  | "SKIP"
  | "TOTAL"
  | "UPSERT"
  | "NEW"
  | "ANALYZE"
  | "COUNT"
  | "ALL";

export interface SortBy {
  readonly field: string;
  readonly direction: 1 | -1;
}

export interface BucketOptions {
  readonly sortBy?: SortBy;
  readonly resultSort?: SortBy;
  readonly sort?: BsonDocument;
  readonly projection?: BsonDocument;
  readonly collation?: BsonDocument;
  readonly hint?: string | BsonDocument;
  /** At most BATCH_MAX. */
  readonly limit?: number;
  readonly skip?: number;
  /** 0: all of them. */
  readonly total?: number;
  readonly isUpsert?: true;
  readonly returnsNew?: true;
  readonly isAnalyzed?: true;
  readonly isCount?: true;
  readonly isAll?: true;
}

type Values = { -readonly [Name in keyof BucketOptions]: BucketOptions[Name] };

const allWords: ReadonlySet<string> = new Set<OptionWord>([
  "SORTBY",
  "RESULTSORT",
  "SORT",
  "PROJECTION",
  "COLLATION",
  "HINT",
  "LIMIT",
  "SKIP",
  "TOTAL",
  "UPSERT",
  "NEW",
  "ANALYZE",
  "COUNT",
  "ALL",
]);

/** The options from `from` on. Throws for those that the command does not have. */
export function bucketOptions(
  args: readonly Buffer[],
  from: number,
  words: readonly OptionWord[],
): BucketOptions {
  const seen = new Set<string>();
  const options: Values = {};
  let at = from;
  while (at < args.length) {
    const word = wordAt(args, at) as OptionWord;
    if (!allWords.has(word)) throw unknownArgument(word);
    if (!words.includes(word)) throw new ReplyError(`ERR '${word}' is an unsupported argument`);
    if (seen.has(word)) throw duplicateArgument(word);
    seen.add(word);
    at += 1 + read(word, args.slice(at + 1), options);
  }
  const { sortBy, resultSort } = options;
  if (sortBy !== undefined && sortBy.field === resultSort?.field) {
    throw new ReplyError(
      `ERR SORTBY and RESULTSORT cannot use the same field: '${sortBy.field}'`,
    );
  }
  if (options.isAll === true && options.limit !== undefined) {
    throw new ReplyError("ERR ALL and LIMIT cannot be used together: TOTAL limits ALL");
  }
  return options;
}

export function unknownArgument(word: string): ReplyError {
  return new ReplyError(`ERR Unknown '${word}' argument`);
}

export function duplicateArgument(word: string): ReplyError {
  return new ReplyError(`ERR Duplicate '${word}' argument`);
}

/** The error for an option without its value, or with a wrong one. */
export function expected(word: string, what: string): ReplyError {
  return new ReplyError(`ERR ${word} argument must be followed by ${what}`);
}

/** Reads the values of an option into `options`; returns how many there were. */
function read(word: OptionWord, values: readonly Buffer[], options: Values): number {
  const [value] = values;
  switch (word) {
    case "SORTBY":
      options.sortBy = sortIn(word, values);
      return 2;
    case "RESULTSORT":
      options.resultSort = sortIn(word, values);
      return 2;
    case "SORT":
      options.sort = specIn(word, value, "a sort specification");
      return 1;
    case "PROJECTION":
      options.projection = specIn(word, value, "a projection specification");
      return 1;
    case "COLLATION":
      options.collation = collationIn(value);
      return 1;
    case "HINT":
      options.hint = hintIn(value);
      return 1;
    case "LIMIT":
      options.limit = Math.min(countIn(word, value), BATCH_MAX);
      return 1;
    case "SKIP":
      options.skip = countIn(word, value);
      return 1;
    case "TOTAL":
      options.total = countIn(word, value);
      return 1;
    case "UPSERT":
      options.isUpsert = true;
      return 0;
    case "NEW":
      options.returnsNew = true;
      return 0;
    case "ANALYZE":
      options.isAnalyzed = true;
      return 0;
    case "COUNT":
      options.isCount = true;
      return 0;
    case "ALL":
      options.isAll = true;
      return 0;
  }
}

function sortIn(word: string, [field, way]: readonly Buffer[]): SortBy {
  if (field === undefined || way === undefined) {
    throw expected(word, "a field name and direction (ASC or DESC)");
  }
  const direction = String(way).toUpperCase();
  if (direction !== "ASC" && direction !== "DESC") {
    throw new ReplyError(`ERR Unknown sort direction: '${String(way)}'`);
  }
  return { field: String(field), direction: direction === "ASC" ? 1 : -1 };
}

function specIn(word: string, value: Buffer | undefined, what: string): BsonDocument {
  if (value === undefined) throw expected(word, what);
  return documentIn(value, word);
}

export function countIn(word: string, value: Buffer | undefined): number {
  const text = value?.toString("latin1") ?? "";
  const count = /^\+?\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(count)) throw expected(word, "a non-negative integer");
  return count;
}

/** The name of an index; "$natural": none is used. */
function hintIn(value: Buffer | undefined): string | BsonDocument {
  if (value === undefined || value.length === 0) throw expected("HINT", "the name of an index");
  const name = value.toString("utf8");
  return name === "$natural" ? new Map([[name, 1]]) : engineName(name);
}

/** MongoDB's names of what collations may have, by those of BUCKET. */
const collationFields: ReadonlyMap<string, string> = new Map([
  ["case_level", "caseLevel"],
  ["case_first", "caseFirst"],
  ["numeric_ordering", "numericOrdering"],
  ["max_variable", "maxVariable"],
]);

export function collationIn(value: Buffer | undefined): BsonDocument {
  if (value === undefined) throw expected("COLLATION", "a collation specification");
  return collationOf(documentIn(value, "COLLATION"));
}

/** As the engine takes it. Throws if it is not valid. */
export function collationOf(spec: BsonDocument): BsonDocument {
  const collation = new Map(
    Array.from(spec, ([name, value]) => [collationFields.get(name) ?? name, value]),
  );
  makeCollation(collation);
  return collation;
}
