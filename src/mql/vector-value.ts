/**
 * Reads the vectors in documents and queries, which are arrays of numbers or BSON binary vectors.
 */
import { Binary, Decimal128, Double, isArray, isNumeric } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";

const PACKED_SUBTYPE = 9;
const FLOAT32_KIND = 0x27;
const INT8_KIND = 0x03;

/** Returns undefined if the value is not a vector. */
export function vectorOfValue(value: BsonValue | undefined): Float32Array | undefined {
  if (value instanceof Binary) return packedVector(value);
  const numbers = isArray(value) ? value.map(toPlainNumber) : [undefined];
  return numbers.includes(undefined) ? undefined : Float32Array.from(numbers as number[]);
}

export function toPlainNumber(value: BsonValue): number | undefined {
  if (!isNumeric(value) || value instanceof Decimal128) return undefined;
  return value instanceof Double ? value.value : Number(value);
}

/**
 * Decodes a binary vector, which consists of an element type byte, a padding byte and the elements.
 */
function packedVector({ subtype, bytes }: Binary): Float32Array | undefined {
  if (subtype !== PACKED_SUBTYPE || bytes[1] !== 0) return undefined;
  if (bytes[0] === INT8_KIND) return Float32Array.from(Int8Array.from(bytes.subarray(2)));
  return bytes[0] === FLOAT32_KIND ? decodeFloat32s(bytes.subarray(2)) : undefined;
}

/** Decodes little-endian 32-bit floats. Returns undefined if the length is not a multiple of 4. */
export function decodeFloat32s(bytes: Uint8Array): Float32Array | undefined {
  if (bytes.length % 4 !== 0) return undefined;
  const floats = new Float32Array(bytes.length / 4);
  new Uint8Array(floats.buffer).set(bytes);
  return floats;
}
