/**
 * Decodes a stored Event message into the object that the library and the HTTP API return. The last
 * value of a scalar field wins, as in every protobuf decoder.
 */
import { ProtobufFieldReader } from "./field-reader.ts";

export type EventTags = Readonly<Record<string, string>>;

export interface DecodedEvent {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  readonly payload: Uint8Array;
  readonly meta: EventTags;
  /** The priority. It is omitted if it is 0. */
  readonly priority?: number;
  readonly createdAt: number;
  readonly partition: number;
  readonly offset: number;
}

/** The encoded bytes and the location of a stored event. */
export interface LocatedEventBytes {
  readonly bytes: Uint8Array;
  readonly partition: number;
  readonly offset: number;
  readonly createdAt: number;
  /** The length of `bytes`, if it is known without reading them. */
  readonly size?: number;
}

/** These readers can be shared, because decoding is not reentrant. */
const eventReader = new ProtobufFieldReader();
const entryReader = new ProtobufFieldReader();
const noBytes = new Uint8Array(0);

/** Decodes an Event message; the payload is a view of its bytes. */
export function decodeEvent(source: LocatedEventBytes): DecodedEvent {
  const { bytes, partition, offset, createdAt } = source;
  const text = asBuffer(bytes);
  const reader = eventReader.over(bytes, 0, bytes.length);
  const meta: Record<string, string> = {};
  let topic = "";
  let id = "";
  let at = 0;
  let priority = 0;
  let payload: Uint8Array = noBytes;
  while (reader.next()) {
    const { field, wireType, start, end } = reader;
    if (wireType === 0) {
      if (field === 2) at = reader.varint;
      else if (field === 11) priority = reader.varint;
    }
    if (wireType !== 2) continue;
    if (field === 1) id = text.toString("utf8", start, end);
    else if (field === 3) payload = bytes.subarray(start, end);
    else if (field === 4) topic = text.toString("utf8", start, end);
    else if (field === 5) addMetaEntry(meta, text, reader);
  }
  const event = { topic, id, at, payload, meta, createdAt, partition, offset };
  return priority === 0 ? event : { ...event, priority };
}

/** Returns the byte range of the id in an Event message. */
export function findEventIdByteRange(
  bytes: Uint8Array,
  start: number,
  end: number,
): { readonly start: number; readonly end: number } {
  const reader = eventReader.over(bytes, start, end);
  let idStart = start;
  let idEnd = start;
  while (reader.next()) {
    if (reader.field !== 1 || reader.wireType !== 2) continue;
    idStart = reader.start;
    idEnd = reader.end;
  }
  return { start: idStart, end: idEnd };
}

/** Returns the id of an Event message. */
export function eventIdOf(event: Uint8Array): string {
  const { start, end } = findEventIdByteRange(event, 0, event.length);
  return asBuffer(event).toString("utf8", start, end);
}

function addMetaEntry(
  meta: Record<string, string>,
  text: Buffer,
  entry: ProtobufFieldReader,
): void {
  const reader = entryReader.over(text, entry.start, entry.end);
  let key = "";
  let value = "";
  while (reader.next()) {
    if (reader.wireType !== 2) continue;
    const part = text.toString("utf8", reader.start, reader.end);
    if (reader.field === 1) key = part;
    else if (reader.field === 2) value = part;
  }
  if (key !== "__proto__") meta[key] = value;
  // Define a tag named `__proto__` as a property, because a plain assignment would call the
  // prototype setter.
  else {
    const property = { value, enumerable: true, configurable: true, writable: true };
    Object.defineProperty(meta, key, property);
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
