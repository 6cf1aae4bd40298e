/**
 * Reads and writes documents as BSON or Extended JSON. Replies use the format set by
 * SESSION.ATTRIBUTE. The format of a request is detected: BSON starts with its own length and ends
 * with a zero byte, which JSON never does.
 */
import { isUtf8 } from "node:buffer";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import {
  parseExtendedDocument,
  parseExtendedJson,
  printExtendedValue,
  extendedJsonParser,
  ExtendedJsonPrinter,
  parseExtendedDocumentInSteps,
  printExtendedJsonInSteps,
  requireJsonDocument,
} from "../../../bson/extended-json.ts";
import { simpleJsonToBson } from "../../../bson/plain-json.ts";
import {
  validateBsonDocument,
  findElement,
  int32At,
  readDocument,
  validateBsonDocumentInSteps,
} from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import {
  decodeDocumentInSteps,
  encodeAnyDocumentInSteps,
  encodeValueInSteps,
  isLargeValue,
  LARGE_VALUE_BYTES,
} from "../../../mql/large-values.ts";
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

/** The outcomes of parseArgumentAhead(). */
const parsedAhead = new WeakMap<Buffer, () => BsonValue>();

/** Does the work of the next parse of this argument, which then returns the value or throws. */
export function* parseArgumentAhead(argument: Buffer, what: string): Steps<BsonValue | undefined> {
  try {
    const value = isBson(argument)
      ? yield* decodeBsonArgument(argument)
      : yield* extendedJsonParser(textOf(argument, what), { what, isQuery: true }).parseInSteps();
    parsedAhead.set(argument, () => value);
    return value;
  } catch (error) {
    parsedAhead.set(argument, () => {
      throw error;
    });
    return undefined;
  }
}

function* decodeBsonArgument(argument: Buffer): Steps<BsonDocument> {
  yield* validateBsonDocumentInSteps(argument);
  return yield* decodeDocumentInSteps(argument);
}

function parseArgument(argument: Buffer, what: string): BsonValue {
  const outcome = isLargeArgument(argument) ? parsedAhead.get(argument) : undefined;
  if (outcome !== undefined) {
    parsedAhead.delete(argument);
    return outcome();
  }
  if (!isBson(argument)) return parseExtendedJson(textOf(argument, what), { what, isQuery: true });
  validateBsonDocument(argument);
  return readDocument(argument);
}

export function isLargeArgument({ length }: Buffer): boolean {
  return length > LARGE_VALUE_BYTES;
}

/** Parses an argument as a document. `what` names the argument in errors, for example "Filter". */
export function parseDocumentArgument(argument: Buffer, what: string): BsonDocument {
  return requireJsonDocument(parseArgument(argument, what), what);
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
  const value = parseArgument(argument, what);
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

/** Works like parseDocumentToInsert() for each argument. */
export function* parseDocumentsToInsert(args: readonly Buffer[]): Steps<Buffer[]> {
  const meter = new StepMeter();
  const documents: Buffer[] = [];
  for (const each of args) {
    documents.push(
      isLargeArgument(each) ? yield* parseLargeInsert(each) : parseDocumentToInsert(each),
    );
    if (meter.add(each.length)) yield;
  }
  return documents;
}

function* parseLargeInsert(argument: Buffer): Steps<Buffer> {
  const what = "Document";
  if (!isBson(argument)) {
    const document = yield* parseExtendedDocumentInSteps(textOf(argument, what), { what });
    return yield* encodeAnyDocumentInSteps(withObjectId(document));
  }
  yield* validateBsonDocumentInSteps(argument);
  if (findElement(argument, 0, idName)?.type !== bsonTypes.string) return Buffer.from(argument);
  return yield* encodeAnyDocumentInSteps(withObjectId(yield* decodeDocumentInSteps(argument)));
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

/** The contents of a bulk string in a reply. */
export type FormattedValue = string | Buffer;

/** Converts documents to the session's format. */
export function* formatDocuments(
  form: DocumentReplyFormat,
  documents: readonly Buffer[],
): Steps<readonly FormattedValue[]> {
  if (form.replyType === "bson") return documents;
  const meter = new StepMeter();
  const texts: FormattedValue[] = [];
  let isLong = false;
  for (const document of documents) {
    const text = yield* printExtendedJsonInSteps(document, asEntry);
    // The reply is written in one step, which should only have to copy bytes.
    texts.push(isLong && typeof text === "string" ? Buffer.from(text) : text);
    if (!meter.add(document.length)) continue;
    isLong = true;
    yield;
  }
  return texts;
}

export function writeFormatted(reply: ReplyWriter, value: FormattedValue): void {
  if (typeof value === "string") reply.text(value);
  else reply.bulk(value);
}

export function writeFormattedArray(reply: ReplyWriter, values: readonly FormattedValue[]): void {
  reply.array(values.length);
  for (const value of values) writeFormatted(reply, value);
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

/** Converts each value to JSON, or to a BSON document with the field "value". */
export function* formatValues(
  form: DocumentReplyFormat,
  values: BsonArray,
): Steps<readonly FormattedValue[]> {
  const meter = new StepMeter();
  const results: FormattedValue[] = [];
  for (const value of values) {
    let result: FormattedValue;
    if (form.replyType === "bson")
      result = yield* encodeAnyDocumentInSteps(new Map([["value", value]]));
    else if (isLargeValue(value)) {
      const printer = new ExtendedJsonPrinter(spaced);
      yield* printer.addValue(yield* encodeValueInSteps(value));
      result = printer.finish();
    } else result = formatAsJson(value);
    results.push(result);
    if (meter.add(result.length)) yield;
  }
  return results;
}

/** Formats a value as readable Extended JSON. */
export function formatAsJson(value: BsonValue): string {
  return printExtendedValue(value, spaced);
}
