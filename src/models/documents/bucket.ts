/**
 * The definition of a bucket (its options and indexes) and its stored encoding. Definitions are
 * immutable: use withIndex() or object spread to make a modified copy.
 */
import { findElement, readDocument } from "../../bson/read.ts";
import { Binary, bsonDocumentFromFields, isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { decodePlacement, encodePlacement } from "./placement.ts";
import type { BucketPlacement } from "./placement.ts";
import { searchIndexFormatVersion } from "./search/index-format-version.ts";
import { decodeCollation, encodeCollation } from "./stored-collation.ts";
import { normalizeIndexDefinition } from "./text-definition.ts";

export interface IndexField {
  readonly path: string;
  readonly isDescending: boolean;
  /** Whether any document has had an array on this path, and so may have several index entries. */
  readonly isMultikey: boolean;
  /**
   * Arrays have only occurred within this many leading components of the path. If absent, any
   * component may be an array.
   */
  readonly arrayDepth?: number;
}

export type IndexState = "building" | "ready" | "failed";

export interface Index {
  readonly id: number;
  readonly name: string;
  /** The key pattern from the client. It maps each path to 1, -1 or a special index type. */
  readonly key: BsonDocument;
  /** The indexed fields. The list is empty for text, geo, vector and wildcard indexes. */
  readonly fields: readonly IndexField[];
  readonly isUnique: boolean;
  /** Whether new duplicate keys are rejected while existing duplicates may remain. */
  readonly preparesUnique: boolean;
  /** Whether documents that lack all indexed fields are left out of the index. */
  readonly isSparse: boolean;
  /** If set, only documents that match this filter are indexed. */
  readonly partialFilter: BsonDocument | undefined;
  readonly expireAfterSeconds: number | undefined;
  readonly collation: BsonDocument | undefined;
  /** Whether the index is hidden from queries. A hidden index is still maintained. */
  readonly isHidden: boolean;
  /** The BSON type that each indexed field must have unless it is null. */
  readonly types: readonly number[] | undefined;
  /** The remaining options from the client, stored as given. */
  readonly others: BsonDocument | undefined;
  readonly state: IndexState;
  /**
   * The reason why the build failed. On a ready unique index, it describes a duplicate key that a
   * rebuild found.
   */
  readonly error: string | undefined;
  /** Whether the index is "building" again after having been ready. See rebuilt-index.ts. */
  readonly isRebuilding?: boolean;
  /**
   * Whether the index is "building" because another software version wrote its entries. See
   * rebuilt-index.ts.
   */
  readonly hasStaleEntries?: boolean;
  /** Whether some keys were truncated and end in a hash, so that they do not sort by value. */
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
  /** The secondary indexes. The _id index is implicit, since documents are stored in _id order. */
  readonly indexes: readonly Index[];
  /** Whether the bucket is marked as removed. It then serves no requests and awaits purging. */
  readonly isRemoved: boolean;
  /** Whether some id keys were truncated and end in a hash, so that rows are not in _id order. */
  readonly hasLongIds: boolean;
  readonly placement?: BucketPlacement | undefined;
}

/** Returns the fields of a key pattern, or an empty list for special index types. */
export function indexFieldsOf(key: BsonDocument): readonly IndexField[] {
  const fields: IndexField[] = [];
  for (const [path, direction] of key) {
    const number = indexDirectionOf(direction);
    if (number === undefined || path.includes("$**")) return [];
    fields.push({ path, isDescending: number < 0, isMultikey: false });
  }
  return fields;
}

/**
 * Returns whether the index stores entry rows. Vector indexes store another kind of row, and
 * wildcard indexes store nothing.
 */
export function indexStoresEntryRows({ fields, key }: Index): boolean {
  return fields.length > 0 || searchIndexFormatVersion(key) !== undefined;
}

/**
 * Converts a direction in a key pattern to a number; "hashed" counts as ascending. Returns
 * undefined for special index types.
 */
export function indexDirectionOf(direction: BsonValue): number | undefined {
  if (typeof direction === "number") return direction;
  if (typeof direction === "bigint") return Number(direction);
  if (direction === "hashed") return 1;
  const { value } = (direction ?? {}) as { readonly value?: unknown };
  return typeof value === "number" ? value : undefined;
}

/** Returns a copy of the bucket with `index` added. It replaces any index with the same id. */
export function withIndex(bucket: Bucket, index: Index): Bucket {
  const at = bucket.indexes.findIndex(({ id }) => id === index.id);
  const { indexes } = bucket;
  return { ...bucket, indexes: at < 0 ? [...indexes, index] : indexes.with(at, index) };
}

/**
 * Returns the field updated for an array found at `depth`, where 0 means no array. Returns the same
 * object if nothing changes.
 */
export function withArrayDepth(field: IndexField, depth: number): IndexField {
  const { path, isDescending, isMultikey, arrayDepth = Number.POSITIVE_INFINITY } = field;
  if (depth <= (isMultikey ? arrayDepth : 0)) return field;
  const multikey = { path, isDescending, isMultikey: true };
  return depth < path.split(".").length ? { ...multikey, arrayDepth: depth } : multikey;
}

/** Returns a copy of `bucket` with the multikey and long-key flags of `other` merged in. */
export function mergeMultikeyAndLongKeyFlags(bucket: Bucket, other: Bucket): Bucket {
  const indexes = bucket.indexes.map((index) => {
    const known = other.indexes.find(({ id }) => id === index.id) ?? index;
    const fields = index.fields.map((field, at) => {
      const { isMultikey, arrayDepth = Number.POSITIVE_INFINITY } = known.fields[at] ?? field;
      return withArrayDepth(field, isMultikey ? arrayDepth : 0);
    });
    return { ...index, fields, hasLongKeys: index.hasLongKeys || known.hasLongKeys };
  });
  return { ...bucket, indexes, hasLongIds: bucket.hasLongIds || other.hasLongIds };
}

const subtypeUuid = 4;
/**
 * The state that is stored for an index that is being rebuilt. It differs from "building", which
 * earlier software versions would try to resume.
 */
const REBUILDING = "rebuilding";

export function encodeBucket(bucket: Bucket): Buffer {
  const { id, uuid, settings, indexes, isRemoved, hasLongIds } = bucket;
  return encodeDocument(
    bsonDocumentFromFields({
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
  return bsonDocumentFromFields({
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
    entries: isStale ? undefined : entriesVersionOf(index),
  });
}

const settingsFields = [
  "collation",
  "validator",
  "validationLevel",
  "validationAction",
  "others",
].map((name) => Buffer.from(name));

/** Returns whether two stored definitions have exactly the same settings. */
export function haveSameSettings(a: Buffer, b: Buffer): boolean {
  return settingsFields.every((name) => valueBytesIn(a, name).equals(valueBytesIn(b, name)));
}

function valueBytesIn(row: Buffer, name: Buffer): Buffer {
  const found = findElement(row, 0, name);
  if (found === undefined) return Buffer.alloc(0);
  return row.subarray(found.at, found.end);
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
  // Normalize the definition, because earlier software versions stored the fields of a text index
  // in its key pattern.
  const { key, others } = normalizeIndexDefinition(stored);
  const flags = row.get("multikey") as readonly boolean[] | undefined;
  const depths = row.get("depths") as readonly number[] | undefined;
  const fields = indexFieldsOf(key).map((field, at) => {
    return withArrayDepth(
      field,
      flags?.[at] === true ? depths?.[at] || Number.POSITIVE_INFINITY : 0,
    );
  });
  const isSparse = row.get("sparse") === true;
  return {
    id: row.get("id") as number,
    name: row.get("name") as string,
    key,
    fields,
    isUnique: row.get("unique") === true,
    preparesUnique: row.get("prepared") === true,
    isSparse,
    partialFilter: documentIn(row, "partial"),
    expireAfterSeconds: numberIn(row, "expire"),
    isHidden: row.get("hidden") === true,
    types: row.get("types") as readonly number[] | undefined,
    others,
    ...decodeState(row, fields.length > 0, entriesVersionOf({ key, fields, isSparse })),
    error: row.get("error") as string | undefined,
    hasLongKeys: row.get("long") === true,
  };
}

/** Returns the version of an index's entries, or undefined if all releases write the same ones. */
function entriesVersionOf({
  key,
  fields,
  isSparse,
}: Pick<Index, "key" | "fields" | "isSparse">): string | undefined {
  // Earlier releases gave {a: []} an entry in a sparse index on "a.b".
  const hasNestedArray = fields.some(({ path, isMultikey }) => isMultikey && path.includes("."));
  return isSparse && hasNestedArray ? "sparse 2" : searchIndexFormatVersion(key);
}

/** Decodes the index state. An index with stale entries is "building" even if stored as ready. */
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

/** Returns a copy of the index with the outcome of its build. */
export function withIndexBuildOutcome(
  index: Index,
  state: "ready" | "failed",
  error?: string,
): Index {
  return { ...index, state, error, isRebuilding: false, hasStaleEntries: false };
}

function documentIn(row: BsonDocument, name: string): BsonDocument | undefined {
  const value = row.get(name);
  return isDocument(value) ? value : undefined;
}

function numberIn(row: BsonDocument, name: string): number | undefined {
  const value = row.get(name);
  return value === undefined ? undefined : indexDirectionOf(value);
}
