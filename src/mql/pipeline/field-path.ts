/**
 * Parses the dotted paths in stage arguments, and reads and sets values at those paths. They do not
 * traverse arrays, unlike the paths of expressions, $project and $addFields.
 */
import { countCpuWorkForBytes } from "../../base/work-meter.ts";
import { findElement, readValue } from "../../bson/read.ts";
import type { ElementCursor } from "../../bson/read.ts";
import { bsonTypes, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import type { BsonWriter } from "../../bson/write.ts";
import { toEncodedDocument, isDecoded, toDecodedDocument } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";

export type FieldPath = readonly string[];

/** The maximum number of components in a path, as in MongoDB. */
const PATH_DEPTH_MAX = 200;
/** The fields of a DBRef are the only names in a path that may start with $. */
const dbRefFields: ReadonlySet<string> = new Set(["$ref", "$id", "$db"]);

/** Checks a path as MongoDB does, and splits it. */
export function parseFieldPath(path: string): FieldPath {
  if (path === "") throw mqlError(40352, "FieldPath cannot be constructed with empty string");
  if (path.endsWith(".")) throw mqlError(40353, "FieldPath must not end with a '.'.");
  const names = path.split(".");
  for (const name of names) checkFieldName(name);
  if (names.length > PATH_DEPTH_MAX) {
    throw mqlError("Overflow", `FieldPath is too long: more than ${PATH_DEPTH_MAX} names`);
  }
  return names;
}

export function isOperatorName(name: string): boolean {
  return name.startsWith("$") && !dbRefFields.has(name);
}

export function checkFieldName(name: string): void {
  if (name === "") throw mqlError(15998, "FieldPath field names may not be empty strings.");
  if (isOperatorName(name)) {
    const hint = "Consider using $getField or $setField.";
    throw mqlError(16410, `FieldPath field names may not start with '$'. ${hint}`);
  }
  if (name.includes("\0")) {
    throw mqlError(16411, "FieldPath field names may not contain '\0'.");
  }
}

/** Returns the value at a path, or undefined if it is missing. */
export function valueAtPath(document: MqlDocument, path: FieldPath): BsonValue | undefined {
  if (!isDecoded(document)) return valueInBytes(document, path);
  let value: BsonValue | undefined = document;
  for (const name of path) {
    if (!isDocument(value)) return undefined;
    value = value.get(name);
  }
  return value;
}

function valueInBytes(bytes: Buffer, path: FieldPath): BsonValue | undefined {
  const found = elementAtPath(bytes, path);
  return found === undefined ? undefined : readValue(found);
}

/** Finds the element at a path in an encoded document, without decoding it. */
export function elementAtPath(bytes: Buffer, path: FieldPath): ElementCursor | undefined {
  let found: ElementCursor | undefined;
  for (const name of path) {
    if (found !== undefined && found.type !== bsonTypes.document) return undefined;
    found = findElement(bytes, found?.at ?? 0, Buffer.from(name, "utf8"));
    if (found === undefined) return undefined;
  }
  return found;
}

/**
 * Returns a copy of the document with `value` at a path. An undefined value removes the field.
 * Setting a value replaces any non-document along the path with a document.
 */
export function withValueAtPath(
  document: MqlDocument,
  path: FieldPath,
  value: BsonValue | undefined,
): MqlDocument {
  const [name = "", ...rest] = path;
  if (!isDecoded(document)) {
    const own = rest.length === 0 ? value : nestedValue(document, path, value);
    return withTopLevelField(document, name, own);
  }
  return changed(document, path, value);
}

/**
 * Returns a copy of the document with an array of documents at a path. Encoded documents are copied
 * without decoding where possible.
 */
export function withDocumentArrayAtPath(
  document: MqlDocument,
  path: FieldPath,
  documents: readonly MqlDocument[],
): MqlDocument {
  const [name = ""] = path;
  if (isDecoded(document) || path.length > 1) {
    return withValueAtPath(document, path, documents.map(toDecodedDocument));
  }
  const values = documents.map(toEncodedDocument);
  const key = Buffer.from(name, "utf8");
  const found = findElement(document, 0, key);
  const last = document.length - 1;
  const [from, to] = found === undefined ? [last, last] : [found.nameAt - 1, found.end];
  // The result is written directly into a buffer of the exact size, because $lookup spends much of
  // its time here.
  let arrayBytes = 5;
  for (const [at, { length }] of values.entries()) arrayBytes += 2 + String(at).length + length;
  const result = Buffer.allocUnsafe(document.length - (to - from) + 2 + key.length + arrayBytes);
  countCpuWorkForBytes(result.length);
  document.copy(result, 0, 0, from);
  result.writeInt32LE(result.length, 0);
  result[from] = bsonTypes.array;
  result.set(key, from + 1);
  let end = from + 1 + key.length;
  result[end] = 0;
  end = result.writeInt32LE(arrayBytes, end + 1);
  for (const [at, bytes] of values.entries()) {
    result[end++] = bsonTypes.document;
    for (const digit of String(at)) result[end++] = digit.charCodeAt(0);
    result[end++] = 0;
    result.set(bytes, end);
    end += bytes.length;
  }
  result[end] = 0;
  document.copy(result, end + 1, to);
  return result;
}

function nestedValue(
  bytes: Buffer,
  [name = "", ...rest]: FieldPath,
  value: BsonValue | undefined,
): BsonValue | undefined {
  const old = valueInBytes(bytes, [name]);
  if (value === undefined && !isDocument(old)) return old;
  return changed(isDocument(old) ? old : new Map(), rest, value);
}

function changed(
  document: BsonDocument,
  [name = "", ...rest]: FieldPath,
  value: BsonValue | undefined,
): BsonDocument {
  const result = new Map(document);
  const old = document.get(name);
  if (rest.length > 0 && (value !== undefined || isDocument(old))) {
    result.set(name, changed(isDocument(old) ? old : new Map(), rest, value));
  } else if (rest.length === 0 && value === undefined) result.delete(name);
  else if (rest.length === 0 && value !== undefined) result.set(name, value);
  return result;
}

/**
 * Returns a copy of an encoded document with a top-level field set or removed. An existing field
 * keeps its position.
 */
export function withTopLevelField(
  bytes: Buffer,
  name: string,
  value: BsonValue | undefined,
): Buffer {
  return replaced(bytes, name, (writer) => {
    if (value !== undefined) writer.field(name, value);
  });
}

function replaced(bytes: Buffer, name: string, write: (writer: BsonWriter) => void): Buffer {
  const found = findElement(bytes, 0, Buffer.from(name, "utf8"));
  const last = bytes.length - 1;
  return buildBsonDocument((writer) => {
    writer.elements(bytes, 4, found === undefined ? last : found.nameAt - 1);
    write(writer);
    if (found !== undefined) writer.elements(bytes, found.end, last);
  });
}
