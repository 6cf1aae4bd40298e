/**
 * Encodes requests, results and errors for the links between processes, whose serializer does not
 * preserve classes. Every array in the encoded form is a [tag, payload] pair.
 */
import { isError } from "../../base/any-realm.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { readDocument } from "../../bson/read.ts";
import { isDocument, ObjectId } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";

const LIST = 0;
const DOCUMENT = 1;
const DOCUMENTS = 2;
const OBJECT_ID = 3;
const VALUE = 4;
const ERROR = 5;

/** Encodes a value for a link. In an array of buffers, each buffer must be a BSON document. */
export function encodeWireValue(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const bson = value as BsonValue;
  if (isDocument(bson)) return [DOCUMENT, encodeDocument(bson).toString("latin1")];
  if (value instanceof ObjectId) return [OBJECT_ID, value.hex];
  if (Array.isArray(value)) {
    if (!Buffer.isBuffer(value[0])) return [LIST, value.map(encodeWireValue)];
    // Send the documents as one string, because the serializer would call back into JavaScript for
    // each buffer.
    return [DOCUMENTS, Buffer.concat(value).toString("latin1")];
  }
  if (needsNoEncoding(value)) return value;
  if (isError(value)) {
    const { code, message, details } = toCronosError(value);
    return [ERROR, encodeWireValue({ code, message, details })];
  }
  if (Object.getPrototypeOf(value) === Object.prototype) return mapFields(value, encodeWireValue);
  return [VALUE, encodeWireValue(new Map([["", value]]))];
}

export function decodeWireValue(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (needsNoEncoding(value)) return value;
  if (!Array.isArray(value)) return mapFields(value, decodeWireValue);
  const [tag, payload] = value as [number, unknown];
  if (tag === LIST) return (payload as unknown[]).map(decodeWireValue);
  if (tag === DOCUMENT) return readDocument(Buffer.from(payload as string, "latin1"));
  if (tag === DOCUMENTS) return split(Buffer.from(payload as string, "latin1"));
  if (tag === OBJECT_ID) return new ObjectId(payload as string);
  if (tag === VALUE) return (decodeWireValue(payload) as BsonDocument).get("");
  const { code, message, details } = decodeWireValue(payload) as CronosError;
  return new CronosError(code, message, { details });
}

/**
 * Returns whether links carry the value unchanged, as they do bytes, vectors and sets of numbers.
 */
function needsNoEncoding(value: object): boolean {
  return !Array.isArray(value) && Symbol.iterator in value;
}

function mapFields(value: object, convert: (field: unknown) => unknown): object {
  const fields: Record<string, unknown> = {};
  for (const name in value) {
    const field = (value as typeof fields)[name];
    if (field !== undefined) fields[name] = convert(field);
  }
  return fields;
}

function split(bytes: Buffer): Buffer[] {
  const documents: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    documents.push(bytes.subarray(at, (at += bytes.readInt32LE(at))));
  }
  return documents;
}

/**
 * Encodes a result or an error as a reply. This preserves all details of an error, such as the
 * values of a duplicate key.
 */
export function encodeWireReply(result: Promise<unknown>): Promise<unknown> {
  return result.then(encodeWireValue, encodeWireValue);
}

export function decodeWireReply<T>(answer: unknown): T {
  const result = decodeWireValue(answer);
  if (isError(result)) throw result;
  return result as T;
}
