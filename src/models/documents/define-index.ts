/** Validates a request to create an index by MongoDB's rules and builds the stored definition. */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import { withCollationDefaults } from "../../mql/full-collation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";
import { indexDirectionOf, indexFieldsOf } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { hasIdenticalIndex } from "./index-conflict.ts";
import { checkTextIndex, isTextKeyPattern, normalizeIndexDefinition } from "./text-definition.ts";
import { checkVectorIndex, vectorIndexType } from "./vector/vector-index.ts";

/** The specification of an index to create. */
export interface IndexDefinition {
  /** The indexed fields in order, each with 1 (ascending) or -1 (descending). */
  readonly key: BsonDocument;
  /** The name of the index. The default follows MongoDB, for example "a_1_b_-1". */
  readonly name?: string | undefined;
  readonly isUnique?: boolean | undefined;
  /** Whether new duplicate keys are rejected while existing duplicates may remain. */
  readonly preparesUnique?: boolean | undefined;
  readonly isSparse?: boolean | undefined;
  readonly partialFilter?: BsonDocument | undefined;
  readonly expireAfterSeconds?: number | undefined;
  readonly collation?: BsonDocument | undefined;
  readonly isHidden?: boolean | undefined;
  /**
   * The required BSON type number of each field (see bson/types.ts). Values of other types are
   * rejected, except for null and narrower numeric types.
   */
  readonly types?: readonly number[] | undefined;
  /** The remaining options from the client, stored as given. */
  readonly others?: BsonDocument | undefined;
}

const FIELDS_MAX = 32;
export const INDEXES_PER_BUCKET_MAX = 64;
/** The maximum number of characters of a collation that an error message shows. */
const SHOWN_MAX = 2_000;
const EXPIRE_MAX = 2 ** 31 - 1;
const specialKinds: ReadonlySet<BsonValue> = new Set([
  "text",
  "2dsphere",
  "2d",
  "hashed",
  vectorIndexType,
]);

/** Returns the index to store, without an id, or undefined if an identical index exists. */
export function newIndexFromDefinition(
  bucket: Bucket,
  definition: IndexDefinition,
): Omit<Index, "id"> | undefined {
  const { key, expireAfterSeconds: seconds } = definition;
  const name = definition.name ?? defaultIndexName(key);
  checkKey(key);
  if (isIdKeyPattern(key)) {
    if (seconds === undefined) return undefined;
    const text = "The field 'expireAfterSeconds' is not valid for an _id index specification";
    throw mqlError("InvalidIndexSpecificationOption", text);
  }
  if (name === "" || name === "*" || name === "_id_" || name.includes("\0")) {
    throw mqlError("CannotCreateIndex", `The index name '${name}' is not valid`);
  }
  if (seconds !== undefined) checkExpiry(key, seconds);
  if (definition.isUnique === true) checkUniqueOption(definition);
  const collation = definition.collation ?? bucket.settings.collation;
  const collated = collation && makeCollation(collation);
  if (definition.partialFilter !== undefined) checkPartial(definition);
  if (isTextKeyPattern(key)) {
    checkTextIndex({ key, others: definition.others });
    checkTextCollation(collated?.options);
  }
  if ([...key.values()].includes(vectorIndexType)) checkVectorIndex({ ...definition, name });
  const stored = normalizeIndexDefinition({ key, others: definition.others });
  const index = {
    name,
    key: stored.key,
    fields: indexFieldsOf(stored.key),
    isUnique: definition.isUnique === true,
    preparesUnique: definition.preparesUnique === true,
    isSparse: definition.isSparse === true,
    partialFilter: definition.partialFilter,
    expireAfterSeconds: seconds,
    collation: collated?.options,
    isHidden: definition.isHidden === true,
    types: definition.types,
    others: stored.others,
    state: "building" as const,
    error: undefined,
    hasLongKeys: false,
  };
  // An index of an earlier release is not checked, because applications create theirs at each start.
  if (hasIdenticalIndex(bucket, index)) return undefined;
  checkOptionsAreEnforced(definition);
  return index;
}

/** Throws for an option that this type of index would store, but not enforce. */
export function checkOptionsAreEnforced(definition: IndexDefinition): void {
  const { key, isUnique, preparesUnique, expireAfterSeconds } = definition;
  const isWildcard = [...key.keys()].some((path) => path.endsWith("$**"));
  const special = [...key.values()].find((kind) => kind !== "hashed" && specialKinds.has(kind));
  const type = special ?? (isWildcard ? "wildcard" : undefined);
  const expires = type === "wildcard" && expireAfterSeconds !== undefined;
  if (type === undefined || !(isUnique || preparesUnique || expires)) return;
  const option = expires ? "expireAfterSeconds" : "unique";
  const text = `Index type '${String(type)}' does not support the '${option}' option`;
  throw mqlError("CannotCreateIndex", text);
}

/** Throws if the definition cannot be combined with the unique option. */
export function checkUniqueOption({ key, preparesUnique }: IndexDefinition): void {
  if ([...key.values()].includes("hashed")) {
    const text = "Currently hashed indexes cannot guarantee uniqueness. Use a regular index.";
    throw mqlError(16764, text);
  }
  if (preparesUnique !== true) return;
  const text = "cannot create an index with the 'unique' option and the 'prepareUnique' option";
  throw mqlError("CannotCreateIndex", text);
}

export function isIdKeyPattern(key: BsonDocument): boolean {
  return key.size === 1 && indexDirectionOf(key.get("_id") ?? null) === 1;
}

/** Returns MongoDB's default name for a key pattern, such as "a_1_b_-1". */
export function defaultIndexName(key: BsonDocument): string {
  return Array.from(key, ([path, direction]) => {
    return `${path}_${typeof direction === "string" ? direction : indexDirectionOf(direction)}`;
  }).join("_");
}

function checkKey(key: BsonDocument): void {
  if (key.size === 0) throw mqlError("CannotCreateIndex", "Index keys cannot be an empty field.");
  if (key.size > FIELDS_MAX) {
    throw mqlError("CannotCreateIndex", `Index keys cannot have more than ${FIELDS_MAX} fields`);
  }
  for (const [path, direction] of key) {
    const number = indexDirectionOf(direction);
    if (path === "" || path.split(".").includes("")) {
      throw mqlError("CannotCreateIndex", `Index keys cannot contain an empty field: '${path}'`);
    }
    if (path.startsWith("$") && path !== "$**") {
      const text = `Index key contains an illegal field name: field name starts with '$': ${path}`;
      throw mqlError("CannotCreateIndex", text);
    }
    if (specialKinds.has(direction)) continue;
    if (typeof direction === "string") {
      throw mqlError("CannotCreateIndex", `Unknown index plugin '${direction}'`);
    }
    if (number === undefined || number === 0 || Number.isNaN(number)) {
      const text = "Values in v:2 index key pattern cannot be of type";
      const allowed = "Only numbers > 0, numbers < 0, and strings are allowed.";
      const shown = `${text} ${formatValueForError(direction)} for ${path}. ${allowed}`;
      throw mqlError("CannotCreateIndex", shown);
    }
  }
}

function checkExpiry(key: BsonDocument, seconds: number): void {
  if (key.size > 1) {
    const text = "TTL indexes are single-field indexes, compound indexes do not support TTL.";
    throw mqlError(
      "CannotCreateIndex",
      `${text} Error in specification ${formatValueForError(key)}`,
    );
  }
  if (seconds >= 0 && seconds <= EXPIRE_MAX) return;
  const text = `TTL index 'expireAfterSeconds' must be from 0 to ${EXPIRE_MAX}: it is ${seconds}`;
  throw mqlError("CannotCreateIndex", text);
}

function checkTextCollation(collation: BsonDocument | undefined): void {
  if (collation === undefined) return;
  const shown = formatValueForError(withCollationDefaults(collation), SHOWN_MAX);
  throw mqlError("CannotCreateIndex", `Index type 'text' does not support collation: ${shown}`);
}

function checkPartial({ partialFilter, isSparse }: IndexDefinition): void {
  if (isSparse === true) {
    const text = 'cannot mix "partialFilterExpression" and "sparse" options';
    throw mqlError("CannotCreateIndex", text);
  }
  const { node } = compileFilter(partialFilter as BsonDocument, { now: 0 });
  if (canBePartial(node)) return;
  const shown = formatValueForError(partialFilter as BsonDocument);
  throw mqlError("CannotCreateIndex", `Expression not supported in partial index: ${shown}`);
}

/**
 * Returns whether a partial index may use the filter. It must be possible to decide whether a query
 * implies the filter.
 */
function canBePartial(node: FilterNode): boolean {
  switch (node.kind) {
    case "and":
    case "or":
      return node.filters.every(canBePartial);
    default:
      return ["compare", "in", "exists", "type", "geo", "always"].includes(node.kind);
  }
}
