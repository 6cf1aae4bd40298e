/**
 * BSON as a value that MongoDB's driver sends as the same bytes. It cannot be given bytes, and the
 * objects that it makes of them put fields with numbers as names first; maps keep the order.
 */
import { BSON } from "mongodb";
import type { Document } from "mongodb";
import { readDocument } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";

/** With the types of its fields. */
const exact = { promoteValues: false, promoteLongs: false, bsonRegExp: true } as const;

export function driverDocument(bytes: Buffer): Map<string, unknown> {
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
export function asBytes(cursor: AsyncIterable<Document>): AsyncIterable<Buffer> {
  return cursor as AsyncIterable<Buffer>;
}
