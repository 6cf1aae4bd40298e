/**
 * The definition of a bucket: its options and its indexes, as its row has them. It is never changed
 * in place; withIndex() and spread make new ones.
 */
import { readDocument } from "../../bson/read.ts";
import { Binary, documentOf, isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { decodePlacement, encodePlacement } from "./placement.ts";
import type { BucketPlacement } from "./placement.ts";
import { entriesVersionOf } from "./search/entries-version.ts";
import { decodeCollation, encodeCollation } from "./stored-collation.ts";
import { storedDefinition } from "./text-definition.ts";

/** A field of an index. */
export interface IndexField {
  readonly path: string;
  readonly isDescending: boolean;
  /** Some document had an array on this path: then it may have several entries. */
  readonly isMultikey: boolean;
  /** No array was after more than so many names of the path; absent: any of them may be one. */
  readonly arrayDepth?: number;
}

export type IndexState = "building" | "ready" | "failed";

export interface Index {
  readonly id: number;
  readonly name: string;
  /** As it was given: paths with 1, -1 or the name of a special kind. */
  readonly key: BsonDocument;
  /** Empty for special kinds: text and geo indexes (search/), vector and wildcard indexes. */
  readonly fields: readonly IndexField[];
  readonly isUnique: boolean;
  /** New duplicates are refused, while those that are there may stay. */
  readonly preparesUnique: boolean;
  /** Documents without any of the fields have no entry. */
  readonly isSparse: boolean;
  /** Only documents that it matches have entries. */
  readonly partialFilter: BsonDocument | undefined;
  readonly expireAfterSeconds: number | undefined;
  readonly collation: BsonDocument | undefined;
  /** It is kept up to date, but queries do not use it. */
  readonly isHidden: boolean;
  /** For each field the type of values that documents may have there, besides null. */
  readonly types: readonly number[] | undefined;
  /** What clients gave and is only returned. */
  readonly others: BsonDocument | undefined;
  readonly state: IndexState;
  /** Why it has failed; of a unique one that is ready, a duplicate that a rebuild has found. */
  readonly error: string | undefined;
  /** It is "building", but was ready before: see rebuilt-index.ts. */
  readonly isRebuilding?: boolean;
  /** It is "building", and another version made its entries: see rebuilt-index.ts. */
  readonly hasStaleEntries?: boolean;
  /** Some entries have a hash in place of an end: their order is not that of the values. */
  readonly hasLongKeys: boolean;
}

export interface BucketSettings {
  readonly collation: BsonDocument | undefined;
  readonly validator: BsonDocument | undefined;
  readonly validationLevel: "off" | "strict" | "moderate";
  readonly validationAction: "error" | "warn";
  readonly others: BsonDocument | undefined;
}

export interface Bucket {
  readonly id: number;
  readonly namespaceId: number;
  readonly name: string;
  readonly uuid: Buffer;
  readonly settings: BucketSettings;
  /** Without the one of _id, which is the order of the documents themselves. */
  readonly indexes: readonly Index[];
  /** It answers nothing any more until it is purged. */
  readonly isRemoved: boolean;
  /** Some ids have a hash in place of an end: the documents are not in the order of their ids. */
  readonly hasLongIds: boolean;
  readonly placement?: BucketPlacement | undefined;
}

/** Fields of an index by its key; none for special kinds. */
export function fieldsOf(key: BsonDocument): readonly IndexField[] {
  const fields: IndexField[] = [];
  for (const [path, direction] of key) {
    const number = directionOf(direction);
    if (number === undefined || path.includes("$**")) return [];
    fields.push({ path, isDescending: number < 0, isMultikey: false });
  }
  return fields;
}

/** Vector indexes have rows of another kind, and wildcard indexes have none. */
export function hasEntries({ fields, key }: Index): boolean {
  return fields.length > 0 || entriesVersionOf(key) !== undefined;
}

/** The number in a direction; a hashed index is an ascending one. Undefined: a special kind. */
export function directionOf(direction: BsonValue): number | undefined {
  if (typeof direction === "number") return direction;
  if (typeof direction === "bigint") return Number(direction);
  if (direction === "hashed") return 1;
  const { value } = (direction ?? {}) as { readonly value?: unknown };
  return typeof value === "number" ? value : undefined;
}

/** The bucket with an index instead of the one with the same id, or one more. */
export function withIndex(bucket: Bucket, index: Index): Bucket {
  const at = bucket.indexes.findIndex(({ id }) => id === index.id);
  const { indexes } = bucket;
  return { ...bucket, indexes: at < 0 ? [...indexes, index] : indexes.with(at, index) };
}

/** The field after it has met an array at this depth, or none at 0; the same if that is known. */
export function withArrayAt(field: IndexField, depth: number): IndexField {
  const { path, isDescending, isMultikey, arrayDepth = Number.POSITIVE_INFINITY } = field;
  if (depth <= (isMultikey ? arrayDepth : 0)) return field;
  const multikey = { path, isDescending, isMultikey: true };
  return depth < path.split(".").length ? { ...multikey, arrayDepth: depth } : multikey;
}

/** The bucket with the arrays and long keys that another version of its definition knows of. */
export function withShapeOf(bucket: Bucket, other: Bucket): Bucket {
  const indexes = bucket.indexes.map((index) => {
    const known = other.indexes.find(({ id }) => id === index.id) ?? index;
    const fields = index.fields.map((field, at) => {
      const { isMultikey, arrayDepth = Number.POSITIVE_INFINITY } = known.fields[at] ?? field;
      return withArrayAt(field, isMultikey ? arrayDepth : 0);
    });
    return { ...index, fields, hasLongKeys: index.hasLongKeys || known.hasLongKeys };
  });
  return { ...bucket, indexes, hasLongIds: bucket.hasLongIds || other.hasLongIds };
}

const subtypeUuid = 4;
/** Stored instead of "building", which earlier versions would try to go on with. */
const REBUILDING = "rebuilding";

export function encodeBucket(bucket: Bucket): Buffer {
  const { id, uuid, settings, indexes, isRemoved, hasLongIds } = bucket;
  return encodeDocument(
    documentOf({
      id,
      uuid: new Binary(subtypeUuid, uuid),
      collation: settings.collation,
      validator: settings.validator,
      validationLevel: settings.validationLevel,
      validationAction: settings.validationAction,
      others: settings.others,
      removed: isRemoved || undefined,
      longIds: hasLongIds || undefined,
      indexes: indexes.map(encodeIndex),
      placement: bucket.placement && encodePlacement(bucket.placement),
    }),
  );
}

function encodeIndex(index: Index): BsonDocument {
  const flags = index.fields.map(({ isMultikey }) => isMultikey);
  const depths = index.fields.map(({ arrayDepth = 0 }) => arrayDepth);
  const { collation, hasStaleEntries: isStale = false } = index;
  const isFolded = collation !== undefined && index.fields.length > 0;
  const state = index.isRebuilding === true ? REBUILDING : index.state;
  return documentOf({
    id: index.id,
    name: index.name,
    key: index.key,
    multikey: flags.includes(true) ? flags : undefined,
    depths: depths.some((depth) => depth > 0) ? depths : undefined,
    unique: index.isUnique || undefined,
    prepared: index.preparesUnique || undefined,
    sparse: index.isSparse || undefined,
    partial: index.partialFilter,
    expire: index.expireAfterSeconds,
    collation: isFolded ? encodeCollation({ collation, isStale }) : collation,
    hidden: index.isHidden || undefined,
    types: index.types,
    others: index.others,
    state: state === "ready" ? undefined : state,
    error: index.error,
    long: index.hasLongKeys || undefined,
    entries: isStale ? undefined : entriesVersionOf(index.key),
  });
}

export function decodeBucket(bytes: Buffer, namespaceId: number, name: string): Bucket {
  const row = readDocument(bytes);
  const indexes = row.get("indexes");
  const placement = documentIn(row, "placement");
  return {
    id: row.get("id") as number,
    namespaceId,
    name,
    uuid: (row.get("uuid") as Binary).bytes,
    settings: {
      collation: documentIn(row, "collation"),
      validator: documentIn(row, "validator"),
      validationLevel: row.get("validationLevel") as BucketSettings["validationLevel"],
      validationAction: row.get("validationAction") as BucketSettings["validationAction"],
      others: documentIn(row, "others"),
    },
    indexes: isArray(indexes) ? indexes.filter(isDocument).map(decodeIndex) : [],
    isRemoved: row.get("removed") === true,
    hasLongIds: row.get("longIds") === true,
    ...(placement && { placement: decodePlacement(placement) }),
  };
}

function decodeIndex(row: BsonDocument): Index {
  const stored = { key: row.get("key") as BsonDocument, others: documentIn(row, "others") };
  // A text index of an earlier version has its fields in the key.
  const { key, others } = storedDefinition(stored);
  const flags = row.get("multikey") as readonly boolean[] | undefined;
  const depths = row.get("depths") as readonly number[] | undefined;
  const fields = fieldsOf(key).map((field, at) => {
    return withArrayAt(field, flags?.[at] === true ? depths?.[at] || Number.POSITIVE_INFINITY : 0);
  });
  return {
    id: row.get("id") as number,
    name: row.get("name") as string,
    key,
    fields,
    isUnique: row.get("unique") === true,
    preparesUnique: row.get("prepared") === true,
    isSparse: row.get("sparse") === true,
    partialFilter: documentIn(row, "partial"),
    expireAfterSeconds: numberIn(row, "expire"),
    isHidden: row.get("hidden") === true,
    types: row.get("types") as readonly number[] | undefined,
    others,
    ...decodeState(row, fields.length > 0, entriesVersionOf(key)),
    error: row.get("error") as string | undefined,
    hasLongKeys: row.get("long") === true,
  };
}

/** An index with stale entries is not ready, whatever its row says. */
function decodeState(
  row: BsonDocument,
  hasFields: boolean,
  entriesVersion: string | undefined,
): Pick<Index, "collation" | "state" | "isRebuilding" | "hasStaleEntries"> {
  const state = (row.get("state") as IndexState | typeof REBUILDING | undefined) ?? "ready";
  const stored = documentIn(row, "collation");
  const { collation, isStale = false } = (stored && decodeCollation(stored)) ?? {};
  const isOther = (isStale && hasFields) || row.get("entries") !== entriesVersion;
  const hasStaleEntries = isOther && state !== "failed";
  if (state !== REBUILDING && !hasStaleEntries) return { collation, state };
  return { collation, state: "building", isRebuilding: state !== "building", hasStaleEntries };
}

/** The index after its build. */
export function built(index: Index, state: "ready" | "failed", error?: string): Index {
  return { ...index, state, error, isRebuilding: false, hasStaleEntries: false };
}

function documentIn(row: BsonDocument, name: string): BsonDocument | undefined {
  const value = row.get(name);
  return isDocument(value) ? value : undefined;
}

function numberIn(row: BsonDocument, name: string): number | undefined {
  const value = row.get(name);
  return value === undefined ? undefined : directionOf(value);
}
