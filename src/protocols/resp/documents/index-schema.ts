/**
 * Parses the schema argument of BUCKET.INDEX CREATE:
 *
 *   {"age": {"bson_type": "int32", "name": …, "unique": …, "multi_key": …, "collation": …,
 *            "sparse": …, "descending": …, "partial_filter": …, "expire_after_seconds": …},
 *    "$compound": [{"fields": [{"selector": "a", "bson_type": "string"}, …], "name": …, …}],
 *    "$vector": {"field": "embedding", "dimensions": 384, "distance": "cosine", "name": …}}
 */
import { describeValidNames } from "../../../base/invalid-argument.ts";
import { bsonTypes, isArray, isDocument, isInt32 } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { IndexRequest } from "../../../engine/documents/documents-api.ts";
import { vectorDistanceMetrics } from "../../../models/documents/vector/distance.ts";
import { toGenericIndexDefinition } from "../../../models/documents/vector/vector-index.ts";
import type { VectorDistanceMetric } from "../../../models/documents/vector/distance.ts";
import { ReplyError } from "../reply-error.ts";
import { translateBucketFilter } from "./bucket-filter.ts";
import { bsonTypeDisplayName } from "./bucket-errors.ts";
import { toMongoCollation } from "./bucket-query-options.ts";
import { parseDocumentArgument } from "./document-forms.ts";
import { defaultIndexName } from "./index-names.ts";

const FIELDS_MAX = 32;

export interface RequestedIndex extends IndexRequest {
  readonly name: string;
}

/** Maps the type names in schemas to the BSON types that can be indexed. */
const indexableTypes: ReadonlyMap<string, number> = new Map([
  ["int32", bsonTypes.int32],
  ["int64", bsonTypes.int64],
  ["double", bsonTypes.double],
  ["decimal128", bsonTypes.decimal128],
  ["string", bsonTypes.string],
  ["boolean", bsonTypes.boolean],
  ["binary", bsonTypes.binary],
  ["datetime", bsonTypes.date],
  ["date_time", bsonTypes.date],
  ["timestamp", bsonTypes.timestamp],
  ["objectid", bsonTypes.objectId],
  ["object_id", bsonTypes.objectId],
]);

/** Returns a schema error. `reason` is omitted if the schema could not be parsed at all. */
function invalid(reason?: string): ReplyError {
  return new ReplyError(`ERR Invalid index schema${reason === undefined ? "" : `: ${reason}`}`);
}

function mustBe(name: string, expected: string): ReplyError {
  return invalid(`'${name}' must be ${expected}`);
}

/**
 * Parses a schema into index requests. String indexes inherit the bucket's collation by default.
 */
export function parseIndexSchema(
  argument: Buffer,
  collation: BsonDocument | undefined,
): readonly RequestedIndex[] {
  let schema;
  try {
    schema = parseDocumentArgument(argument, "Index schema");
  } catch {
    throw invalid();
  }
  const requests = Array.from(schema).flatMap(([name, value]) => {
    if (name === "$vector") return [vectorRequest(documentOf(name, value, vectorExample))];
    if (name !== "$compound") {
      return [singleRequest(name, documentOf(name, value, fieldExample), collation)];
    }
    if (!isArray(value)) throw mustBe(name, `an array of indexes such as ${compoundExample}`);
    return value.map((each) => {
      return compoundRequest(documentOf(name, each, compoundExample), collation);
    });
  });
  if (requests.length === 0) throw new ReplyError("ERR Index schemas cannot be empty");
  return requests;
}

const fieldExample = '{"bson_type": "int32"}';
const partExample = '{"selector": "age", "bson_type": "int32"}';
const compoundExample = `{"fields": [${partExample}, …]}`;
const vectorExample = '{"field": "e", "dimensions": 3, "distance": "cosine"}';

/** Returns `value` if it is a document. Otherwise throws an error that shows `example`. */
function documentOf(name: string, value: BsonValue, example: string): BsonDocument {
  if (isDocument(value)) return value;
  throw mustBe(name, `an object such as ${example}`);
}

/** The schema properties that apply to a single field. */
const fieldWords = ["bson_type", "multi_key", "descending"];
const indexWords = [
  "name",
  "unique",
  "collation",
  "sparse",
  "partial_filter",
  "expire_after_seconds",
];

/** Throws if the schema has a property outside `words`. `owner` names the schema in the error. */
function checkWords(owner: string, schema: BsonDocument, words: readonly string[]): void {
  for (const name of schema.keys()) {
    if (words.includes(name)) continue;
    throw invalid(`'${owner}' has '${name}', expected ${describeValidNames(name, words)}`);
  }
}

interface SchemaField {
  readonly selector: string;
  readonly type: number;
  readonly isMultikey: boolean;
  readonly direction: 1 | -1;
}

function fieldOf(selector: string, schema: BsonDocument): SchemaField {
  const type = schema.get("bson_type") ?? null;
  if (type === null) throw new ReplyError("ERR 'bson_type' cannot be null");
  const known = typeof type === "string" ? indexableTypes.get(type.toLowerCase()) : undefined;
  if (known === undefined) {
    throw new ReplyError(`ERR Unknown BSON type: ${typeof type === "string" ? type : "?"}`);
  }
  return {
    selector,
    type: known,
    isMultikey: flagOf(schema, "multi_key"),
    direction: flagOf(schema, "descending") ? -1 : 1,
  };
}

function flagOf(schema: BsonDocument, name: string): boolean {
  const value = schema.get(name) ?? false;
  if (typeof value !== "boolean") throw mustBe(name, "true or false");
  return value;
}

function singleRequest(
  selector: string,
  schema: BsonDocument,
  collation: BsonDocument | undefined,
): RequestedIndex {
  checkWords(selector, schema, [...fieldWords, ...indexWords]);
  return requestOf([fieldOf(selector, schema)], schema, collation);
}

function compoundRequest(
  schema: BsonDocument,
  collation: BsonDocument | undefined,
): RequestedIndex {
  checkWords("$compound", schema, ["fields", ...indexWords]);
  const given = schema.get("fields") ?? [];
  if (!isArray(given)) throw mustBe("fields", `an array of fields such as ${partExample}`);
  if (given.length < 2) throw new ReplyError("ERR Compound index requires at least 2 fields");
  if (given.length > FIELDS_MAX) {
    throw new ReplyError(`ERR Compound index supports at most ${FIELDS_MAX} fields`);
  }
  const seen = new Set<string>();
  const fields = given.map((each) => {
    const field = documentOf("fields", each, partExample);
    checkWords("fields", field, ["selector", ...fieldWords]);
    const selector = field.get("selector");
    if (typeof selector !== "string" || selector === "") {
      throw new ReplyError("ERR Each compound index field must have a 'selector'");
    }
    if ((field.get("bson_type") ?? null) === null) {
      throw new ReplyError("ERR Each compound index field must have a 'bson_type'");
    }
    if (seen.has(selector)) {
      throw new ReplyError(`ERR Duplicate selector in compound index: '${selector}'`);
    }
    seen.add(selector);
    return fieldOf(selector, field);
  });
  if (fields.filter(({ isMultikey }) => isMultikey).length > 1) {
    throw new ReplyError("ERR Compound index allows at most one multi-key field");
  }
  return requestOf(fields, schema, collation);
}

function requestOf(
  fields: readonly SchemaField[],
  schema: BsonDocument,
  collation: BsonDocument | undefined,
): RequestedIndex {
  const isMultikey = fields.some((field) => field.isMultikey);
  const isUnique = flagOf(schema, "unique");
  if (isUnique && isMultikey) throw new ReplyError("ERR A unique index cannot be multi-key");
  const types = fields.map(({ type }) => type);
  const words = fields.map(({ selector }, at) => {
    return { selector, type: bsonTypeDisplayName(types[at] ?? 0) };
  });
  return {
    name: nameOf(schema) ?? defaultIndexName(words),
    key: new Map(fields.map(({ selector, direction }) => [selector, direction])),
    // Do not restrict the types of a multikey index, because an array may have elements of several
    // types.
    types: isMultikey ? undefined : types,
    isUnique,
    isSparse: flagOf(schema, "sparse"),
    partialFilter: partialFilterOf(schema),
    expireAfterSeconds: secondsOf(schema),
    collation: collationFor(schema, types.includes(bsonTypes.string), collation),
    others: new Map<string, BsonValue>([
      ["typeNames", words.map((word) => word.type)],
      ["multiKey", isMultikey],
    ]),
  };
}

function nameOf(schema: BsonDocument): string | undefined {
  const name = schema.get("name") ?? undefined;
  if (name === undefined || (typeof name === "string" && name !== "")) return name;
  throw mustBe("name", "a text");
}

function partialFilterOf(schema: BsonDocument): BsonDocument | undefined {
  const filter = schema.get("partial_filter") ?? undefined;
  if (filter === undefined) return undefined;
  return translateBucketFilter(documentOf("partial_filter", filter, '{"age": {"$gt": 5}}'));
}

function secondsOf(schema: BsonDocument): number | undefined {
  const seconds = schema.get("expire_after_seconds") ?? undefined;
  if (seconds === undefined) return undefined;
  if (typeof seconds === "number" && isInt32(seconds) && seconds >= 0) return seconds;
  throw mustBe("expire_after_seconds", "a whole number, 0 or more");
}

function collationFor(
  schema: BsonDocument,
  hasText: boolean,
  inherited: BsonDocument | undefined,
): BsonDocument | undefined {
  const own = schema.get("collation") ?? undefined;
  if (own === undefined) return hasText ? inherited : undefined;
  if (!hasText) throw new ReplyError("ERR Collation is only supported for STRING indexes");
  return toMongoCollation(documentOf("collation", own, '{"locale": "en"}'));
}

function vectorRequest(schema: BsonDocument): RequestedIndex {
  checkWords("$vector", schema, ["field", "dimensions", "distance", "name"]);
  const field = schema.get("field");
  const dimensions = schema.get("dimensions") ?? 0;
  const distance = schema.get("distance") ?? null;
  if (typeof field !== "string" || field === "") {
    throw new ReplyError("ERR Vector index 'field' cannot be null or empty");
  }
  if (typeof dimensions !== "number" || !isInt32(dimensions)) {
    throw mustBe("dimensions", "a whole number");
  }
  if (dimensions < 1) {
    throw new ReplyError(`ERR Vector index 'dimensions' must be >= 1, got ${dimensions}`);
  }
  if (distance === null) throw new ReplyError("ERR Vector index 'distance' cannot be null");
  const known = vectorDistanceMetrics.find((each) => each === String(distance).toLowerCase());
  if (known === undefined) throw new ReplyError(`ERR Unknown distance: ${String(distance)}`);
  return toGenericIndexDefinition({
    name: nameOf(schema) ?? vectorName(field, dimensions, known),
    field,
    dimensions,
    distance: known,
  });
}

function vectorName(field: string, dimensions: number, distance: VectorDistanceMetric): string {
  return `selector:${field}.dimensions:${dimensions}.distance:${distance.toUpperCase()}`;
}
