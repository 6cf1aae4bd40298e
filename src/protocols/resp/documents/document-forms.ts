/**
 * Reads and writes documents as BSON or Extended JSON. Replies use the format set by
 * SESSION.ATTRIBUTE. The format of a request is detected: BSON starts with its own length and ends
 * with a zero byte, which JSON never does.
 */
import { isUtf8 } from "node:buffer";
import {
  parseExtendedDocument,
  parseExtendedJson,
  printExtendedJson,
  printExtendedValue,
} from "../../../bson/extended-json.ts";
import { simpleJsonToBson } from "../../../bson/plain-json.ts";
import { validateBsonDocument, findElement, int32At, readDocument } from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import type { SessionAttributes } from "../session-attributes.ts";

const SHORTEST_BSON = 5;
const spaced = { isSpaced: true } as const;
const asEntry = { isSpaced: true, hasBareId: true } as const;
const idName = Buffer.from("_id");

export type DocumentReplyFormat = Pick<SessionAttributes, "replyType" | "objectIdFormat">;

export function isBson(bytes: Buffer): boolean {
  const { length } = bytes;
  return length >= SHORTEST_BSON && int32At(bytes, 0) === length && bytes[length - 1] === 0;
}

function textOf(argument: Buffer, what: string): string {
  if (isUtf8(argument)) return argument.toString("utf8");
  throw new ReplyError(`ERR ${what} must be JSON in UTF-8, or BSON`);
}

/** Parses an argument as a document. `what` names the argument in errors, for example "Filter". */
export function parseDocumentArgument(argument: Buffer, what: string): BsonDocument {
  if (!isBson(argument)) {
    return parseExtendedDocument(textOf(argument, what), { what, isQuery: true });
  }
  validateBsonDocument(argument);
  return readDocument(argument);
}

/**
 * Parses an argument as a document or an array. A BSON document with keys 0, 1, 2 … is an array.
 */
export function parseDocumentOrArray(argument: Buffer, what: string): BsonDocument | BsonArray {
  if (isBson(argument)) {
    const document = parseDocumentArgument(argument, what);
    const names = [...document.keys()];
    const isList = names.length > 0 && names.every((name, at) => name === String(at));
    return isList ? [...document.values()] : document;
  }
  const value = parseExtendedJson(textOf(argument, what), { what, isQuery: true });
  if (isDocument(value) || isArray(value)) return value;
  throw new ReplyError(`ERR ${what} must be an object or an array, not ${formatAsJson(value)}`);
}

/** Converts an argument to the BSON to store. A string _id is converted by coerceObjectId(). */
export function parseDocumentToInsert(argument: Buffer): Buffer {
  if (!isBson(argument)) {
    const plain = isUtf8(argument) ? simpleJsonToBson(argument) : undefined;
    if (plain !== undefined && findElement(plain, 0, idName) === undefined) return plain;
    return encodeDocument(withObjectId(parseExtendedDocument(textOf(argument, "Document"))));
  }
  validateBsonDocument(argument);
  const id = findElement(argument, 0, idName);
  // Copy the argument, because it points into the input buffer.
  if (id === undefined || id.type !== bsonTypes.string) return Buffer.from(argument);
  return encodeDocument(withObjectId(readDocument(argument)));
}

function withObjectId(document: BsonDocument): BsonDocument {
  const id = document.get("_id");
  return typeof id === "string" ? new Map(document).set("_id", coerceObjectId(id)) : document;
}

/**
 * Converts a string of 24 hexadecimal digits to an ObjectId, because replies show ObjectIds
 * that way. Returns other values unchanged.
 */
export function coerceObjectId(value: BsonValue): BsonValue {
  const isHex = typeof value === "string" && /^[\da-f]{24}$/i.test(value);
  return isHex ? new ObjectId(value.toLowerCase()) : value;
}

export function writeDocumentReply(
  reply: ReplyWriter,
  form: DocumentReplyFormat,
  document: Buffer,
): void {
  if (form.replyType === "bson") reply.bulk(document);
  else reply.text(printExtendedJson(document, asEntry));
}

/**
 * Writes an _id: a string verbatim, an ObjectId in the session's format, and other types as JSON.
 */
export function writeDocumentIdReply(
  reply: ReplyWriter,
  form: DocumentReplyFormat,
  id: BsonValue,
): void {
  if (typeof id === "string") reply.text(id);
  else if (!(id instanceof ObjectId)) reply.text(formatAsJson(id));
  else if (form.objectIdFormat === "hex") reply.text(id.hex);
  else reply.bulk(Buffer.from(id.hex, "hex"));
}

export function writeDocumentIdsReply(
  reply: ReplyWriter,
  form: DocumentReplyFormat,
  ids: BsonArray,
): void {
  reply.array(ids.length);
  for (const id of ids) writeDocumentIdReply(reply, form, id);
}

/** Writes a single value as JSON, or as a BSON document with the field "value". */
export function writeBsonValueReply(
  reply: ReplyWriter,
  form: DocumentReplyFormat,
  value: BsonValue,
): void {
  if (form.replyType === "bson") reply.bulk(encodeDocument(new Map([["value", value]])));
  else reply.text(formatAsJson(value));
}

/** Formats a value as readable Extended JSON. */
export function formatAsJson(value: BsonValue): string {
  return printExtendedValue(value, spaced);
}
