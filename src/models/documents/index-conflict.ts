/**
 * Decides by MongoDB's rules whether a new index already exists or conflicts with another index.
 */
import { areEqual } from "../../bson/compare.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { withCollationDefaults } from "../../mql/full-collation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { MongoCodeName } from "../../mql/mql-error.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";
import type { Bucket, Index } from "./bucket.ts";
import { isCollectionExpiryIndex } from "./collection-expiry-index.ts";
import { isTextKeyPattern } from "./text-definition.ts";

type NewIndex = Omit<Index, "id">;

/** The options that distinguish two indexes. Any other option is only a client annotation. */
const comparedOptions = (
  "weights default_language language_override textIndexVersion 2dsphereIndexVersion bits min " +
  "max bucketSize storageEngine dimensions distance"
).split(" ");

/** The maximum number of characters of an index specification that an error message shows. */
const SHOWN_MAX = 2_000;

/**
 * Returns whether an identical index exists. Throws on a conflict, for example if a different index
 * has this name or an equivalent index has another name.
 */
export function hasIdenticalIndex({ indexes, settings }: Bucket, index: NewIndex): boolean {
  const sameName = indexes.find(({ name }) => name === index.name);
  if (sameName !== undefined) {
    if (!isEquivalent(sameName, index)) {
      const text =
        "An existing index has the same name as the requested index. When index names are not " +
        "specified, they are auto generated and can cause conflicts. Please refer to our " +
        "documentation.";
      throw conflict("IndexKeySpecsConflict", `${text} ${formatBothIndexes(index, sameName)}`);
    }
    if (hasSameOptions(sameName, index)) return true;
    const text = "An equivalent index already exists with the same name but different options.";
    throw conflict("IndexOptionsConflict", `${text} ${formatBothIndexes(index, sameName)}`);
  }
  const other = indexes.find((each) => {
    return !isCollectionExpiryIndex(settings, each) && isEquivalent(each, index);
  });
  if (other !== undefined) {
    if (hasSameOptions(other, index)) {
      const text = `Index already exists with a different name: ${other.name}`;
      throw conflict("IndexOptionsConflict", text);
    }
    const text = "An equivalent index already exists with a different name and options.";
    throw conflict("IndexOptionsConflict", `${text} ${formatBothIndexes(index, other)}`);
  }
  const text = isTextKeyPattern(index.key)
    ? indexes.find(({ key }) => isTextKeyPattern(key))
    : undefined;
  if (text === undefined) return false;
  const rule = "only one text index per collection allowed";
  throw conflict("CannotCreateIndex", `${rule}, found existing text index "${text.name}"`);
}

function conflict(code: MongoCodeName, text: string): Error {
  return mqlError(code, text, { kind: "ALREADY_EXISTS" });
}

/** Returns whether two indexes have the same entries and reject the same documents. */
function isEquivalent(a: NewIndex, b: NewIndex): boolean {
  return (
    areEqual(a.key, b.key) &&
    areEqual(a.collation, b.collation) &&
    areEqual(a.partialFilter, b.partialFilter) &&
    areEqual(a.others?.get("wildcardProjection"), b.others?.get("wildcardProjection")) &&
    areEqual(a.others?.get("searchIndex"), b.others?.get("searchIndex")) &&
    a.isUnique === b.isUnique &&
    a.isSparse === b.isSparse
  );
}

function hasSameOptions(a: NewIndex, b: NewIndex): boolean {
  if (a.expireAfterSeconds !== b.expireAfterSeconds || a.isHidden !== b.isHidden) return false;
  if (a.preparesUnique !== b.preparesUnique) return false;
  return comparedOptions.every((name) => areEqual(a.others?.get(name), b.others?.get(name)));
}

function formatBothIndexes(requestedIndex: NewIndex, there: NewIndex): string {
  return `Requested index: ${formatIndex(requestedIndex)}, existing index: ${formatIndex(there)}`;
}

/** Formats an index with all its options, in MongoDB's order. */
function formatIndex(index: NewIndex): string {
  const fields: Readonly<Record<string, BsonValue | undefined>> = {
    v: 2,
    unique: index.isUnique || undefined,
    hidden: index.isHidden || undefined,
    prepareUnique: index.preparesUnique || undefined,
    key: index.key,
    name: index.name,
    partialFilterExpression: index.partialFilter,
    sparse: index.isSparse || undefined,
    expireAfterSeconds: index.expireAfterSeconds,
    collation: withCollationDefaults(index.collation),
    ...Object.fromEntries(index.others ?? []),
  };
  const specification: BsonDocument = new Map(
    Object.entries(fields).filter((field): field is [string, BsonValue] => field[1] !== undefined),
  );
  return formatValueForError(specification, SHOWN_MAX);
}
