/**
 * Gives access to values that may be locations. Large documents and arrays stay encoded, because
 * decoding would allocate an array for each vertex and could not yield to the event loop.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { ElementCursor, endOfValue, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { formatValueForError } from "../../format-value-for-error.ts";

const DECODED_BYTES_MAX = 128;
/**
 * The maximum number of values decoded for an error message. It is more than a message can show.
 */
const SHOWN_VALUES_MAX = 200;

/**
 * A document or array that has not been decoded. It is valid only as long as the underlying buffer.
 */
export class EncodedGeoValue {
  readonly raw: RawValue;

  constructor({ bytes, type, at, end }: RawValue) {
    this.raw = { bytes, type, at, end };
  }

  elements(): ElementCursor {
    return new ElementCursor(this.raw.bytes, this.raw.at);
  }
}

export type GeoValue = BsonValue | EncodedGeoValue;

export function geoValueOf(raw: RawValue): GeoValue {
  const isNested = raw.type === bsonTypes.document || raw.type === bsonTypes.array;
  return isNested && raw.end - raw.at > DECODED_BYTES_MAX
    ? new EncodedGeoValue(raw)
    : readValue(raw);
}

export function geoValueAt(bytes: Buffer, type: number, at: number): GeoValue {
  return geoValueOf({ bytes, type, at, end: endOfValue(bytes, type, at) });
}

export function decodeGeoValue(value: GeoValue): BsonValue {
  return value instanceof EncodedGeoValue ? readValue(value.raw) : value;
}

export function isGeoArray(value: GeoValue | undefined): boolean {
  return value instanceof EncodedGeoValue ? value.raw.type === bsonTypes.array : isArray(value);
}

export function isGeoDocument(value: GeoValue | undefined): boolean {
  return value instanceof EncodedGeoValue
    ? value.raw.type === bsonTypes.document
    : isDocument(value);
}

/**
 * Returns a field of a document. If the name is repeated, the last occurrence wins, as in a decoded
 * document.
 */
export function geoFieldOf(value: GeoValue | undefined, name: string): GeoValue | undefined {
  if (!(value instanceof EncodedGeoValue)) return isDocument(value) ? value.get(name) : undefined;
  if (!isGeoDocument(value)) return undefined;
  let found: RawValue | undefined;
  for (const elements = value.elements(); elements.next(); countCpuWork(1)) {
    const mayBe = elements.nameEnd - elements.nameAt >= name.length;
    if (mayBe && elements.name === name) found = elements.toRawValue();
  }
  return found && geoValueOf(found);
}

/** Returns the values of an array or a document. The result is empty for other types. */
export function geoChildrenOf(value: GeoValue | undefined): Iterable<GeoValue> {
  if (value instanceof EncodedGeoValue) return encodedParts(value.elements());
  return isArray(value) ? value : isDocument(value) ? value.values() : [];
}

function* encodedParts(elements: ElementCursor): Iterable<GeoValue> {
  while (elements.next()) yield geoValueOf(elements);
}

/** Formats a value like formatValueForError(), but decodes only its beginning. */
export function formatGeoValuePreview(value: GeoValue | undefined): string {
  let left = SHOWN_VALUES_MAX;
  const beginningOf = (part: GeoValue): BsonValue => {
    if (!isGeoArray(part) && !isGeoDocument(part)) return decodeGeoValue(part);
    const kept = new Map<string, BsonValue>();
    for (const [name, each] of entriesOf(part)) {
      if (left-- <= 0) break;
      kept.set(String(name), beginningOf(each));
    }
    return isGeoArray(part) ? [...kept.values()] : kept;
  };
  return formatValueForError(value === undefined ? value : beginningOf(value));
}

function* entriesOf(value: GeoValue): Iterable<readonly [string | number, GeoValue]> {
  if (value instanceof EncodedGeoValue) {
    for (const each = value.elements(); each.next();) yield [each.name, geoValueOf(each)];
  } else if (isArray(value) || isDocument(value)) yield* value.entries();
}
