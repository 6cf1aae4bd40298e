/**
 * Converts BSON to a value that the MongoDB driver serializes to the same bytes. The driver does
 * not accept raw bytes, and its plain objects move numeric field names to the front, so maps are
 * used to keep the order.
 */
import { BSON } from "mongodb";
import type { Document } from "mongodb";
import { readDocument } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";

/** Deserialization options that preserve the BSON type of every field. */
const exact = { promoteValues: false, promoteLongs: false, bsonRegExp: true } as const;

export function toDriverDocument(bytes: Buffer): Map<string, unknown> {
  return inOrder(BSON.deserialize(bytes, exact), readDocument(bytes));
}

function inOrder(fields: object, own: BsonDocument): Map<string, unknown> {
  return new Map(Array.from(own, ([name, each]) => [name, like(Reflect.get(fields, name), each)]));
}

function like(value: unknown, own: BsonValue): unknown {
  if (Array.isArray(value) && isArray(own)) return own.map((each, at) => like(value[at], each));
  if (!isDocument(own)) return value;
  return inOrder(value instanceof BSON.DBRef ? value.toJSON() : Object(value), own);
}

/** With the option `raw`, a cursor returns the bytes that the server sent. */
export function asRawCursor(cursor: AsyncIterable<Document>): AsyncIterable<Buffer> {
  return cursor as AsyncIterable<Buffer>;
}
