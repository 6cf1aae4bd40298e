/** Decodes and encodes large values in steps: 16 MB of small values take a third of a second. */
import { Elements, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, isArray, isDocument } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";
import { BsonWriter } from "../bson/write.ts";
import { bytesOf, hasValues, valuesOf } from "./mql-document.ts";
import type { MqlDocument } from "./mql-document.ts";
import { mqlError } from "./mql-error.ts";
import { isTurnDue } from "./pauses.ts";
import type { Working } from "./steps.ts";
import { estimatedBytes } from "./value-memory.ts";

/** Less BSON than this is decoded in one go. */
export const LARGE_BYTES = 64 * 1024;
/** The same for memory of decoded values. */
const LARGE_MEMORY_BYTES = 1024 * 1024;
const SAMPLES = 9;
/** Values that share their parts can be much larger in BSON than any memory. */
const ENCODED_BYTES_MAX = 512 * 1024 * 1024;

export function* readInSteps(raw: RawValue): Working<BsonValue> {
  if (!isLargeRaw(raw)) return readValue(raw);
  const elements = new Elements(raw.bytes, raw.at);
  const array: BsonValue[] = [];
  const document = new Map<string, BsonValue>();
  while (elements.next()) {
    const value = isLargeRaw(elements) ? yield* readInSteps(elements) : readValue(elements);
    if (raw.type === bsonTypes.array) array.push(value);
    else document.set(elements.name, value);
    if (isTurnDue()) yield undefined;
  }
  return raw.type === bsonTypes.array ? array : document;
}

export function isLargeRaw({ type, at, end }: RawValue): boolean {
  return end - at > LARGE_BYTES && (type === bsonTypes.array || type === bsonTypes.document);
}

/** As valuesOf(). */
export function* valuesInSteps(document: MqlDocument): Working<BsonDocument> {
  if (hasValues(document) || document.length <= LARGE_BYTES) return valuesOf(document);
  const raw = { bytes: document, type: bsonTypes.document, at: 0, end: document.length };
  return (yield* readInSteps(raw)) as BsonDocument;
}

/** As bytesOf(); undefined: it is large, and needs encodeInSteps(). */
export function bytesIfSmall(document: MqlDocument): Buffer | undefined {
  return hasValues(document) && isLargeValue(document) ? undefined : bytesOf(document);
}

/** Whether it is an array or a document that is worth encoding in steps. */
export function isLargeValue(value: BsonValue | undefined): value is BsonArray | BsonDocument {
  if (isArray(value)) return estimatedBytes(value, SAMPLES) > LARGE_MEMORY_BYTES;
  if (!isDocument(value)) return false;
  if (value.size > LARGE_MEMORY_BYTES / 128) return true;
  // Most documents have only scalars, which need no estimate.
  for (const each of value.values()) {
    if (typeof each === "object" && isLargeValue(each)) return true;
  }
  return false;
}

export function* encodeInSteps(document: MqlDocument): Working<Buffer> {
  if (!hasValues(document)) return document;
  const writer = new BsonWriter();
  yield* writeParts(writer, document);
  return writer.finish();
}

function* writeParts(writer: BsonWriter, parent: BsonArray | BsonDocument): Working<void> {
  for (const [name, value] of parent.entries()) {
    if (isLargeValue(value)) {
      if (isArray(value)) writer.beginArray(String(name));
      else writer.beginDocument(String(name));
      yield* writeParts(writer, value);
      writer.end();
    } else if (typeof name === "number") writer.item(name, value);
    else writer.field(name, value);
    if (writer.length > ENCODED_BYTES_MAX) {
      const text = `Document in a pipeline is larger than ${ENCODED_BYTES_MAX} bytes`;
      throw mqlError("BSONObjectTooLarge", text, { kind: "TOO_LARGE" });
    }
    if (isTurnDue()) yield undefined;
  }
}
