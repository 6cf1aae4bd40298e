/**
 * Defines vector indexes, which have the key pattern {field: "vector"} and their options in
 * `others`. A document has a vector if the field is an array of numbers or a BSON binary vector.
 */
import { ElementCursor, findElement, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { formatValueForError } from "../../../mql/format-value-for-error.ts";
import { toPlainNumber, vectorOfValue } from "../../../mql/vector-value.ts";
import type { Index } from "../bucket.ts";
import { normalizeVectorForMetric, vectorDistanceMetrics } from "./distance.ts";
import type { VectorDistanceMetric } from "./distance.ts";

/** The maximum number of dimensions, which makes a row of 64 KB. */
export const DIMENSIONS_MAX = 16_384;

/** The value that marks a vector field in a key pattern, instead of a direction. */
export const vectorIndexType = "vector";

export interface VectorIndexDefinition {
  readonly name: string;
  readonly field: string;
  readonly dimensions: number;
  readonly distance: VectorDistanceMetric;
  /**
   * Whether invalid values are skipped, as in Atlas search indexes, instead of failing the write.
   */
  readonly skipsInvalid?: boolean;
}

export function toGenericIndexDefinition({
  name,
  field,
  dimensions,
  distance,
}: VectorIndexDefinition): {
  readonly name: string;
  readonly key: BsonDocument;
  readonly others: BsonDocument;
} {
  if (dimensions > DIMENSIONS_MAX) {
    const text = `Vector index '${name}' can have at most ${DIMENSIONS_MAX} dimensions`;
    throw mqlError("CannotCreateIndex", `${text}: got ${dimensions}`);
  }
  return {
    name,
    key: new Map([[field, vectorIndexType]]),
    others: new Map<string, BsonValue>([
      ["dimensions", dimensions],
      ["distance", distance],
    ]),
  };
}

/** Throws if a vector index has invalid options. An index without vector options is accepted. */
export function checkVectorIndex(index: Parameters<typeof vectorIndexDefinitionOf>[0]): void {
  const { name, key, others } = index;
  if (others?.has("dimensions") !== true && others?.has("distance") !== true) return;
  const { dimensions = 0 } = vectorIndexDefinitionOf(index) ?? {};
  const isInRange = Number.isInteger(dimensions) && dimensions >= 1 && dimensions <= DIMENSIONS_MAX;
  if (isInRange && key.size === 1) return;
  const expected = `one field, dimensions from 1 to ${DIMENSIONS_MAX}, and a distance`;
  const text = `Vector index '${name}' must have ${expected} (${vectorDistanceMetrics.join(", ")})`;
  throw mqlError(
    "CannotCreateIndex",
    `${text}: got ${formatValueForError(key)} with ${formatValueForError(others)}`,
  );
}

/** Returns the definition of a vector index, or undefined for other indexes. */
export function vectorIndexDefinitionOf(
  index: Pick<Index, "key" | "name"> & { readonly others?: BsonDocument | undefined },
): VectorIndexDefinition | undefined {
  const [first] = index.key;
  if (first === undefined || first[1] !== vectorIndexType) return undefined;
  const dimensions = index.others?.get("dimensions");
  const distance = vectorDistanceMetrics.find((each) => each === index.others?.get("distance"));
  if (typeof dimensions !== "number" || distance === undefined) return undefined;
  const definition = { name: index.name, field: first[0], dimensions, distance };
  return searchIndexNameOf(index) === undefined
    ? definition
    : { ...definition, skipsInvalid: true };
}

/** Returns the name of the search index that this index belongs to, if any (search-index.ts). */
export function searchIndexNameOf(index: {
  readonly others?: BsonDocument | undefined;
}): string | undefined {
  const name = index.others?.get("searchIndex");
  return typeof name === "string" ? name : undefined;
}

/** Returns the document's vector in stored form, or undefined if it has none. */
export function extractVector(
  document: Buffer,
  definition: VectorIndexDefinition,
): Float32Array | undefined {
  const { name, field, skipsInvalid = false } = definition;
  const value = valueAt(document, field);
  if (value === undefined || value.type === bsonTypes.null) return undefined;
  const result = checked(vectorOf(value), definition);
  if (typeof result !== "string") return result;
  if (skipsInvalid) return undefined;
  throw mqlError("BadValue", `Vector index '${name}' cannot index the field '${field}': ${result}`);
}

/** Returns the vector in stored form, or a message that explains why it is invalid. */
function checked(
  vector: Float32Array | undefined,
  { dimensions, distance }: VectorIndexDefinition,
): Float32Array | string {
  if (vector === undefined) return "it must be an array of numbers";
  if (vector.length !== dimensions) return `it has ${vector.length} dimensions, not ${dimensions}`;
  if (!vector.every(Number.isFinite)) return "its numbers must fit into 32 bits";
  return normalizeVectorForMetric(distance, vector) ?? "a vector of zeros has no direction";
}

/** Whether the field has the same bytes in both documents. */
export function isVectorFieldUnchanged(
  a: Buffer,
  b: Buffer,
  { field }: VectorIndexDefinition,
): boolean {
  const x = valueAt(a, field);
  const y = valueAt(b, field);
  if (x === undefined || y === undefined) return x === y;
  return x.type === y.type && x.bytes.subarray(x.at, x.end).equals(y.bytes.subarray(y.at, y.end));
}

function valueAt(document: Buffer, path: string): RawValue | undefined {
  let value: RawValue = { bytes: document, type: bsonTypes.document, at: 0, end: 0 };
  for (const name of path.split(".")) {
    if (value.type !== bsonTypes.document) return undefined;
    const found = findElement(value.bytes, value.at, Buffer.from(name, "utf8"));
    if (found === undefined) return undefined;
    value = found.toRawValue();
  }
  return value;
}

function vectorOf(value: RawValue): Float32Array | undefined {
  if (value.type === bsonTypes.binary) return vectorOfValue(readValue(value));
  if (value.type !== bsonTypes.array) return undefined;
  const numbers: number[] = [];
  const elements = new ElementCursor(value.bytes, value.at);
  while (elements.next()) {
    const number =
      elements.type === bsonTypes.double
        ? elements.bytes.readDoubleLE(elements.at)
        : toPlainNumber(elements.value);
    if (number === undefined) return undefined;
    numbers.push(number);
  }
  return Float32Array.from(numbers);
}
