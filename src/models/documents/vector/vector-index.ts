/**
 * Vector indexes: an index whose key is {field: "vector"}, with what it takes in `others`. A
 * document has a vector if the field is an array of numbers, or a vector as BSON has it.
 */
import { Elements, findElement, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes, Decimal128, Double, isNumeric } from "../../../bson/types.ts";
import type { Binary, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { Index } from "../bucket.ts";
import { prepared, vectorDistances } from "./distance.ts";
import type { VectorDistance } from "./distance.ts";

/** Largest number of dimensions: a row of 64 KB. */
export const DIMENSIONS_MAX = 16_384;

/** What stands in the key of an index in the place of a direction. */
export const vectorKind = "vector";

export interface VectorDefinition {
  readonly name: string;
  readonly field: string;
  readonly dimensions: number;
  readonly distance: VectorDistance;
}

export function vectorIndexRequest({ name, field, dimensions, distance }: VectorDefinition): {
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
    key: new Map([[field, vectorKind]]),
    others: new Map<string, BsonValue>([["dimensions", dimensions], ["distance", distance]]),
  };
}

/** Undefined: the index is of another kind. */
export function vectorIndexOf(
  index: Pick<Index, "key" | "name"> & { readonly others?: BsonDocument | undefined },
): VectorDefinition | undefined {
  const [first] = index.key;
  if (first === undefined || first[1] !== vectorKind) return undefined;
  const dimensions = index.others?.get("dimensions");
  const distance = vectorDistances.find((each) => each === index.others?.get("distance"));
  if (typeof dimensions !== "number" || distance === undefined) return undefined;
  return { name: index.name, field: first[0], dimensions, distance };
}

/** The vector of a document, to be stored; undefined: it has none. */
export function vectorIn(
  document: Buffer,
  { name, field, dimensions, distance }: VectorDefinition,
): Float32Array | undefined {
  const value = valueAt(document, field);
  if (value === undefined || value.type === bsonTypes.null) return undefined;
  const vector = vectorOf(value);
  const refuse = (state: string): Error => {
    const text = `Vector index '${name}' cannot index the field '${field}'`;
    return mqlError("BadValue", `${text}: ${state}`);
  };
  if (vector === undefined) throw refuse("it must be an array of numbers");
  if (vector.length !== dimensions) {
    throw refuse(`it has ${vector.length} dimensions, not ${dimensions}`);
  }
  if (!vector.every(Number.isFinite)) throw refuse("its numbers must fit into 32 bits");
  const ready = prepared(distance, vector);
  if (ready === undefined) throw refuse("a vector of zeros has no direction");
  return ready;
}

/** Whether the field has the same bytes in both documents. */
export function isSameField(a: Buffer, b: Buffer, { field }: VectorDefinition): boolean {
  const [x, y] = [valueAt(a, field), valueAt(b, field)];
  if (x === undefined || y === undefined) return x === y;
  return x.type === y.type && x.bytes.subarray(x.at, x.end).equals(y.bytes.subarray(y.at, y.end));
}

function valueAt(document: Buffer, path: string): RawValue | undefined {
  let value: RawValue = { bytes: document, type: bsonTypes.document, at: 0, end: 0 };
  for (const name of path.split(".")) {
    if (value.type !== bsonTypes.document) return undefined;
    const found = findElement(value.bytes, value.at, Buffer.from(name, "utf8"));
    if (found === undefined) return undefined;
    value = found.keep();
  }
  return value;
}

function vectorOf(value: RawValue): Float32Array | undefined {
  if (value.type === bsonTypes.binary) return packedVector(readValue(value) as Binary);
  if (value.type !== bsonTypes.array) return undefined;
  const numbers: number[] = [];
  const elements = new Elements(value.bytes, value.at);
  while (elements.next()) {
    const number = elements.type === bsonTypes.double
      ? elements.bytes.readDoubleLE(elements.at)
      : numberOf(elements.value);
    if (number === undefined) return undefined;
    numbers.push(number);
  }
  return Float32Array.from(numbers);
}

export function numberOf(value: BsonValue): number | undefined {
  if (!isNumeric(value) || value instanceof Decimal128) return undefined;
  return value instanceof Double ? value.value : Number(value);
}

const PACKED_SUBTYPE = 9;
const FLOAT32_KIND = 0x27;

/** BSON's own form: two bytes that say how, then numbers of 32 bits. */
function packedVector({ subtype, bytes }: Binary): Float32Array | undefined {
  const isPacked = subtype === PACKED_SUBTYPE && bytes[0] === FLOAT32_KIND && bytes[1] === 0;
  return isPacked ? floatsIn(bytes.subarray(2)) : undefined;
}

/** Numbers of 32 bits, little-endian; undefined: these are not whole ones. */
export function floatsIn(bytes: Uint8Array): Float32Array | undefined {
  if (bytes.length % 4 !== 0) return undefined;
  const floats = new Float32Array(bytes.length / 4);
  new Uint8Array(floats.buffer).set(bytes);
  return floats;
}
