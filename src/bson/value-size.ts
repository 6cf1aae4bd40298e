/** Estimates the BSON size of values without encoding them. */
import { countCpuWork } from "../base/work-meter.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  Decimal128,
  isArray,
  isDocument,
  isInt32,
} from "./types.ts";
import type { BsonValue } from "./types.ts";

/** The maximum size of an intermediate value, which may exceed the 16 MB limit of a document. */
export const INTERMEDIATE_VALUE_BYTES_MAX = 64 * 1024 * 1024;

const DOCUMENT_BYTES = 5;
/** The overhead of an element: the type byte and the name's terminator. */
const ELEMENT_BYTES = 2;

/** Values nested more deeply than this count as infinitely large. */
const DEPTH_MAX = 200;

/**
 * Returns the approximate BSON size, counting one byte per character. Counting stops soon after
 * INTERMEDIATE_VALUE_BYTES_MAX, which bounds the time spent on values that reference the same parts
 * many times.
 */
export function estimateBsonSize(value: BsonValue): number {
  return sizeWithin(value, INTERMEDIATE_VALUE_BYTES_MAX, 0);
}

function sizeWithin(value: BsonValue, bytesLeft: number, depth: number): number {
  if (depth > DEPTH_MAX) return Number.POSITIVE_INFINITY;
  if (isArray(value)) {
    countCpuWork(value.length);
    let bytes = DOCUMENT_BYTES;
    for (let at = 0; at < value.length && bytes <= bytesLeft; at++) {
      const element = value[at] as BsonValue;
      bytes += indexBytes(at) + sizeWithin(element, bytesLeft - bytes, depth + 1);
    }
    return bytes;
  }
  if (isDocument(value)) {
    countCpuWork(value.size);
    let bytes = DOCUMENT_BYTES;
    for (const [name, field] of value) {
      if (bytes > bytesLeft) break;
      bytes += ELEMENT_BYTES + name.length + sizeWithin(field, bytesLeft - bytes, depth + 1);
    }
    return bytes;
  }
  return sizeOfScalar(value);
}

/** Returns the overhead of an array element, whose name is its decimal index. */
function indexBytes(index: number): number {
  return ELEMENT_BYTES + (index < 10 ? 1 : Math.trunc(Math.log10(index)) + 1);
}

interface Measured {
  readonly bytes: number;
  readonly depth: number;
}

/** Measures values with a cache, so that shared arrays and documents are measured only once. */
export class BsonSizeCache {
  readonly #known = new WeakMap<object, Measured>();

  /** Returns the approximate BSON size, or Infinity if the value is nested too deeply. */
  sizeOf(value: BsonValue): number {
    const { bytes, depth } = this.#measure(value, 0);
    return depth > DEPTH_MAX ? Number.POSITIVE_INFINITY : bytes;
  }

  #measure(value: BsonValue, at: number): Measured {
    if (!isArray(value) && !isDocument(value)) return { bytes: sizeOfScalar(value), depth: 0 };
    const known = this.#known.get(value);
    if (known !== undefined) return known;
    let bytes = DOCUMENT_BYTES;
    let depth = 0;
    const parts = isArray(value) ? value.entries() : value;
    for (const [name, each] of parts) {
      countCpuWork(2);
      const part = at > DEPTH_MAX ? { bytes: 0, depth: DEPTH_MAX } : this.#measure(each, at + 1);
      bytes += part.bytes + (typeof name === "number" ? indexBytes(name) : 2 + name.length);
      depth = Math.max(depth, part.depth + 1);
    }
    const measured = { bytes, depth };
    this.#known.set(value, measured);
    return measured;
  }
}

function sizeOfScalar(value: BsonValue): number {
  if (typeof value === "string") return 5 + value.length;
  if (typeof value === "number") return isInt32(value) ? 4 : 8;
  if (typeof value === "boolean") return 1;
  if (value === null) return 0;
  if (typeof value === "bigint" || value instanceof BsonDate) return 8;
  if (value instanceof Binary) return 5 + value.bytes.length;
  if (value instanceof Decimal128) return 16;
  if (value instanceof BsonSymbol) return 5 + value.text.length;
  if (value instanceof BsonRegex) return 2 + value.pattern.length + value.options.length;
  if (value instanceof Code) return 5 + value.code.length;
  return 12;
}
