/** How much of the JavaScript heap decoded values take. The figures are those of V8 on 64 bits. */
import { countWork } from "../base/work-meter.ts";
import { Binary, isArray, isDocument, ObjectId } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";

/** The reference to a value, with the spare room of a growing array. */
const SLOT_BYTES = 12;
const STRING_BYTES = 24;
const BOXED_BYTES = 32;
const OBJECT_ID_BYTES = 72;
const ARRAY_BYTES = 64;
const MAP_BYTES = 100;
/** An entry of a Map, and the header of its name. */
const FIELD_BYTES = 44;
/** A Buffer object, without its bytes. */
const BUFFER_BYTES = 112;

/** Values that are looked at for one estimate. */
const SAMPLES = 512;

/** Measures all parts of the value. */
export function bytesOfValue(value: BsonValue | undefined): number {
  return estimatedBytes(value, Number.POSITIVE_INFINITY);
}

/** Exact for small values; of a large one only a sample is measured, so it never takes long. */
export function estimatedBytes(value: BsonValue | undefined, samples = SAMPLES): number {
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
  countWork(count);
  let bytes = 0;
  for (let at = 0; at < count; at++) {
    bytes += estimatedBytes(array[Math.floor((at * array.length) / count)], samples / count);
  }
  return Math.round((bytes * array.length) / count);
}

/** Fields differ more than elements do, so more of them are measured. */
function fieldBytes(document: BsonDocument, samples: number): number {
  const count = Math.min(document.size, Math.ceil(samples));
  if (count === 0) return 0;
  countWork(count);
  let bytes = 0;
  let left = count;
  for (const [name, each] of document) {
    bytes += FIELD_BYTES + name.length + estimatedBytes(each, samples / count);
    if (--left === 0) break;
  }
  return Math.round((bytes * document.size) / count);
}
