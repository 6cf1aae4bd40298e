/**
 * Implements Atlas search indexes of type vectorSearch. Each is stored as several ordinary indexes,
 * called its parts: a vector index for each vector field and an ascending index for each filter
 * field. Every part stores the search index's name in `others`, and the first part also stores the
 * definition.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { formatValueForError } from "../../../mql/format-value-for-error.ts";
import type { VectorDistanceMetric } from "./distance.ts";
import { DIMENSIONS_MAX, searchIndexNameOf, toGenericIndexDefinition } from "./vector-index.ts";

/** The maximum number of filter fields that get an index, since a bucket has at most 64 indexes. */
const FILTER_INDEXES_MAX = 8;

const similarities: ReadonlyMap<BsonValue | undefined, VectorDistanceMetric> = new Map([
  ["cosine", "cosine"],
  ["dotProduct", "dot_product"],
  ["euclidean", "euclidean"],
]);

export interface BackingIndexDefinition {
  readonly name: string;
  readonly key: BsonDocument;
  readonly others: BsonDocument;
}

/**
 * Returns the ordinary indexes that make up a search index. Throws if the definition is invalid.
 */
export function backingIndexesOfSearchIndex(
  name: string,
  definition: BsonDocument,
): readonly BackingIndexDefinition[] {
  const refuse = (what: string, value: BsonValue | undefined, expected: string): Error => {
    const found = `${what} is ${value === undefined ? "missing" : formatValueForError(value)}`;
    return mqlError("BadValue", `Search index '${name}': ${found}: expected ${expected}`);
  };
  const fields = definition.get("fields");
  if (!isArray(fields) || !fields.every(isDocument)) {
    throw refuse("fields", fields, "an array of documents");
  }
  const vectors = new Map<string, BackingIndexDefinition>();
  const filters = new Map<string, BackingIndexDefinition>();
  for (const field of fields) {
    const type = field.get("type");
    const path = field.get("path");
    if (type !== "vector" && type !== "filter") throw refuse("type", type, "vector or filter");
    if (typeof path !== "string" || vectors.has(path)) {
      throw refuse("path", path, "the name of a field that is not listed twice");
    }
    const own = `search:${name}:${type}:${path}`;
    if (type === "filter") {
      if (path !== "_id") filters.set(path, { name: own, key: new Map([[path, 1]]), others: none });
      continue;
    }
    const size = field.get("numDimensions");
    const similarity = field.get("similarity");
    const dimensions = isNumeric(size) ? toDouble(size) : 0;
    if (!Number.isInteger(dimensions) || dimensions < 1 || dimensions > DIMENSIONS_MAX) {
      throw refuse("numDimensions", size, `an integer from 1 to ${DIMENSIONS_MAX}`);
    }
    const distance = similarities.get(similarity);
    if (distance === undefined) {
      throw refuse("similarity", similarity, "cosine, dotProduct or euclidean");
    }
    vectors.set(path, toGenericIndexDefinition({ name: own, field: path, dimensions, distance }));
  }
  if (vectors.size === 0) throw refuse("fields", fields, "a field of type vector");
  const parts = [...vectors.values(), ...[...filters.values()].slice(0, FILTER_INDEXES_MAX)];
  return parts.map((part, at) => {
    const others = new Map([...part.others, ["searchIndex", name]]);
    return { ...part, others: at === 0 ? others.set("definition", definition) : others };
  });
}

const none: BsonDocument = new Map();

export interface SearchIndex<Part> {
  readonly name: string;
  readonly definition: BsonDocument;
  readonly parts: readonly Part[];
}

export function groupIntoSearchIndexes<Part extends { readonly others?: BsonDocument | undefined }>(
  indexes: readonly Part[],
): readonly SearchIndex<Part>[] {
  return indexes.flatMap((index) => {
    const name = searchIndexNameOf(index);
    const definition = index.others?.get("definition");
    if (name === undefined || !isDocument(definition)) return [];
    return { name, definition, parts: indexes.filter((each) => searchIndexNameOf(each) === name) };
  });
}
