/** Estimates the heap memory of decoded values. The constants are for 64-bit V8. */
import { countCpuWork } from "../base/work-meter.ts";
import { Binary, isArray, isDocument, ObjectId } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";

/** The size of a reference to a value, including its share of a growing array's spare capacity. */
const SLOT_BYTES = 12;
const STRING_BYTES = 24;
const BOXED_BYTES = 32;
const OBJECT_ID_BYTES = 72;
const ARRAY_BYTES = 64;
const MAP_BYTES = 100;
/** The size of a Map entry and the header of its key string. */
const FIELD_BYTES = 44;
/** The size of a Buffer object, excluding its contents. */
const BUFFER_BYTES = 112;

/** The number of values that are sampled for one estimate. */
const SAMPLES = 512;

/** Returns the memory use of a value, visiting all of its parts. */
export function measureValueMemory(value: BsonValue | undefined): number {
  return estimateValueMemory(value, Number.POSITIVE_INFINITY);
}

/**
 * Estimates the memory use of a value in bounded time. Small values are measured fully, and large
 * values are sampled.
 */
export function estimateValueMemory(value: BsonValue | undefined, samples = SAMPLES): number {
  if (typeof value === "string") return SLOT_BYTES + STRING_BYTES + value.length;
  if (typeof value === "number") return SLOT_BYTES + ((value | 0) === value ? 0 : 16);
  if (typeof value !== "object" || value === null) {
    return SLOT_BYTES + (typeof value === "bigint" ? BOXED_BYTES : 0);
  }
  if (isArray(value)) return SLOT_BYTES + ARRAY_BYTES + elementBytes(value, samples);
  if (isDocument(value)) return SLOT_BYTES + MAP_BYTES + fieldBytes(value, samples);
  if (value instanceof Binary) return SLOT_BYTES + BOXED_BYTES + BUFFER_BYTES + value.bytes.length;
  return SLOT_BYTES + (value instanceof ObjectId ? OBJECT_ID_BYTES : BOXED_BYTES);
}

function elementBytes(array: BsonArray, samples: number): number {
  const count = Math.min(array.length, Math.ceil(Math.sqrt(samples)));
  if (count === 0) return 0;
  countCpuWork(count);
  let bytes = 0;
  for (let at = 0; at < count; at++) {
    bytes += estimateValueMemory(array[Math.floor((at * array.length) / count)], samples / count);
  }
  return Math.round((bytes * array.length) / count);
}

/**
 * Documents are sampled more densely than arrays, because fields vary more in size than elements
 * do.
 */
function fieldBytes(document: BsonDocument, samples: number): number {
  const count = Math.min(document.size, Math.ceil(samples));
  if (count === 0) return 0;
  countCpuWork(count);
  let bytes = 0;
  let left = count;
  for (const [name, each] of document) {
    bytes += FIELD_BYTES + name.length + estimateValueMemory(each, samples / count);
    if (--left === 0) break;
  }
  return Math.round((bytes * document.size) / count);
}
