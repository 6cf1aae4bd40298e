/** Conversions between plain JavaScript values and BSON, which keep document tests short. */
import { readDocument } from "../../src/bson/read.ts";
import type { BsonDocument, BsonValue } from "../../src/bson/types.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import type { DocumentCursor } from "../../src/engine/documents/documents-api.ts";

/** Converts plain objects and arrays to BSON values. */
export function bson(value: unknown): BsonValue {
  if (Array.isArray(value)) return value.map(bson);
  const isPlain = typeof value === "object" && value !== null && value.constructor === Object;
  return isPlain ? documentOf(value as Readonly<Record<string, unknown>>) : (value as BsonValue);
}

export function documentOf(fields: Readonly<Record<string, unknown>>): BsonDocument {
  return new Map(Object.entries(fields).map(([name, value]) => [name, bson(value)]));
}

export function encodeObject(fields: Readonly<Record<string, unknown>>): Buffer {
  return encodeDocument(documentOf(fields));
}

/** Converts BSON documents to plain objects. This is the inverse of bson(). */
export function toPlain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(toPlain);
  if (!(value instanceof Map)) return value;
  return Object.fromEntries(Array.from(value, ([name, each]) => [name, toPlain(each)]));
}

/** Reads the remaining documents of a cursor and closes it. */
export async function drainCursor(
  cursor: DocumentCursor,
  count = 100,
): Promise<readonly unknown[]> {
  const documents: unknown[] = [];
  while (!cursor.isExhausted) {
    for (const each of await cursor.next(count, 1_000_000)) {
      documents.push(toPlain(readDocument(each)));
    }
  }
  cursor.close();
  return documents;
}
