/**
 * Decodes and encodes large values while yielding to the event loop, because 16 MB of small values
 * take a third of a second.
 */
import { countCpuWork } from "../base/work-meter.ts";
import { ElementCursor, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, isArray, isDocument } from "../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";
import { BsonWriter, encodeValue } from "../bson/write.ts";
import { toEncodedDocument, isDecoded, toDecodedDocument } from "./mql-document.ts";
import type { MqlDocument } from "./mql-document.ts";
import { mqlError } from "./mql-error.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  makeOperatorResumable,
  shouldYieldToEventLoop,
} from "./pauses.ts";
import type { Pausable } from "./steps.ts";

/** BSON up to this size is decoded without yielding to the event loop. */
export const LARGE_VALUE_BYTES = 64 * 1024;
/** A value with up to this many nested values is encoded without yielding to the event loop. */
const LARGE_NESTED_VALUE_COUNT = 8_192;
/**
 * When the size of a value is estimated, every 2^5 = 32 characters of a string count as one more
 * nested value.
 */
const TEXT_PART_BITS = 5;
/** Arrays up to this length are processed in a plain loop that cannot yield to the event loop. */
const SHORT_LENGTH = 16;
/**
 * The limit on the encoded size. A value that refers to the same parts many times could otherwise
 * exhaust memory when it is encoded.
 */
const ENCODED_BYTES_MAX = 512 * 1024 * 1024;

export function* decodeValueInSteps(raw: RawValue): Pausable<BsonValue> {
  if (!isLargeRawValue(raw)) return readValue(raw);
  const elements = new ElementCursor(raw.bytes, raw.at);
  const array: BsonValue[] = [];
  const document = new Map<string, BsonValue>();
  while (elements.next()) {
    const value = isLargeRawValue(elements)
      ? yield* decodeValueInSteps(elements)
      : readValue(elements);
    if (raw.type === bsonTypes.array) array.push(value);
    else document.set(elements.name, value);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return raw.type === bsonTypes.array ? array : document;
}

export function isLargeRawValue({ type, at, end }: RawValue): boolean {
  return end - at > LARGE_VALUE_BYTES && (type === bsonTypes.array || type === bsonTypes.document);
}

/** Works like readValue(), but can be interrupted; see pauses.ts. */
export function decodeValueInterruptibly(raw: RawValue): BsonValue {
  return isLargeRawValue(raw) ? runGeneratorInterruptibly(decodeValueInSteps(raw)) : readValue(raw);
}

/**
 * Runs a generator inside an interruptible function and returns its result. A resumed call
 * continues the generator of the first call. Generators must use `yield*` instead, because an
 * interruption would terminate them.
 */
export function runGeneratorInterruptibly<T extends BsonValue>(steps: Pausable<T>): T {
  return makeOperatorResumable(() => finishOperatorInterruptibly(steps))(undefined) as T;
}

/** Maps the elements with `change` and drops undefined results. The loop can be interrupted. */
export function mapElementsInterruptibly(
  array: BsonArray,
  change: (element: BsonValue) => BsonValue | undefined,
): BsonArray {
  const results: BsonValue[] = [];
  const visit = (at: number): void => {
    const result = change(array[at] as BsonValue);
    if (result !== undefined) results.push(result);
  };
  if (array.length > SHORT_LENGTH) {
    return makeOperatorResumable(() => interruptibleLoop(array.length, visit, () => results))(
      undefined,
    ) as BsonArray;
  }
  countCpuWork(array.length);
  for (let at = 0; at < array.length; at++) visit(at);
  return results;
}

/**
 * Works like toDecodedDocument(), but yields to the event loop while it processes a large document.
 */
export function* decodeDocumentInSteps(document: MqlDocument): Pausable<BsonDocument> {
  if (isDecoded(document) || document.length <= LARGE_VALUE_BYTES)
    return toDecodedDocument(document);
  const raw = { bytes: document, type: bsonTypes.document, at: 0, end: document.length };
  return (yield* decodeValueInSteps(raw)) as BsonDocument;
}

/** Works like toDecodedDocument(), but can be interrupted; see pauses.ts. */
export function decodeDocumentInterruptibly(document: MqlDocument): BsonDocument {
  const isSmall = isDecoded(document) || document.length <= LARGE_VALUE_BYTES;
  return isSmall
    ? toDecodedDocument(document)
    : runGeneratorInterruptibly(decodeDocumentInSteps(document));
}

/**
 * Works like toEncodedDocument(), but returns undefined if the document is large enough to need
 * encodeDocumentInSteps().
 */
export function encodeDocumentIfSmall(document: MqlDocument): Buffer | undefined {
  return isDecoded(document) && isLargeValue(document) ? undefined : toEncodedDocument(document);
}

/**
 * Returns whether a value is an array or document so large that processing it must yield to the
 * event loop.
 */
export function isLargeValue(value: BsonValue | undefined): value is BsonArray | BsonDocument {
  return typeof value === "object" && subtractNestedValues(value, LARGE_NESTED_VALUE_COUNT) < 0;
}

/**
 * Subtracts the number of nested values from `count`, stopping early once the result is negative.
 */
function subtractNestedValues(value: BsonValue, count: number): number {
  let left = count;
  if (isArray(value)) {
    left -= value.length;
    for (let at = 0; at < value.length && left >= 0; at++) {
      const each = value[at] as BsonValue;
      if (typeof each === "object") left = subtractNestedValues(each, left);
      else if (typeof each === "string") left -= each.length >> TEXT_PART_BITS;
    }
  } else if (isDocument(value)) {
    left -= value.size;
    for (const each of value.values()) {
      if (left < 0) break;
      if (typeof each === "object") left = subtractNestedValues(each, left);
      else if (typeof each === "string") left -= each.length >> TEXT_PART_BITS;
    }
  }
  return left;
}

export function* encodeDocumentInSteps(document: MqlDocument): Pausable<Buffer> {
  if (!isDecoded(document)) return document;
  const writer = new BsonWriter();
  yield* writeParts(writer, document);
  return writer.finish();
}

/** Works like encodeDocument(), which it uses for a small document. */
export function* encodeAnyDocumentInSteps(document: BsonDocument): Pausable<Buffer> {
  return encodeDocumentIfSmall(document) ?? (yield* encodeDocumentInSteps(document));
}

export function* encodeValueInSteps(value: BsonValue): Pausable<RawValue> {
  if (!isLargeValue(value)) return encodeValue(value);
  const element = new ElementCursor(yield* encodeDocumentInSteps(new Map([["", value]])));
  element.next();
  return element.toRawValue();
}

function* writeParts(writer: BsonWriter, parent: BsonArray | BsonDocument): Pausable<void> {
  for (const [name, value] of parent.entries()) {
    if (isLargeValue(value)) {
      if (isArray(value)) writer.beginArray(String(name));
      else writer.beginDocument(String(name));
      yield* writeParts(writer, value);
      writer.end();
    } else if (typeof name === "number") writer.item(name, value);
    else writer.field(name, value);
    if (typeof value === "string") countCpuWork(value.length >> TEXT_PART_BITS);
    if (writer.length > ENCODED_BYTES_MAX) {
      const text = `Document in a pipeline is larger than ${ENCODED_BYTES_MAX} bytes`;
      throw mqlError("BSONObjectTooLarge", text, { kind: "TOO_LARGE" });
    }
    if (shouldYieldToEventLoop()) yield undefined;
  }
}
