/**
 * The codecs of DataRequest and DataValue, which every call of a transaction passes several times.
 * The general codec (message-codec.ts) copies each message into or out of a class instance; these
 * work on the plain objects directly. The field numbers come from proto/cronos_db.proto.
 */
import protobuf from "protobufjs/light.js";
import type { Reader, Writer } from "protobufjs/light.js";
import { asBuffer } from "../../../base/as-buffer.ts";
import type { MessageCodec } from "../../message-codec.ts";
import type { DataRequest, DataValueMessage } from "./messages.ts";

/** A tag is the field number times 8, plus the wire type. */
const requestTags = { operation: 10, namespace: 18, argument: 26 };
const valueTags = {
  bytes: 10,
  text: 18,
  boolean: 24,
  number: 33,
  integer: 42,
  list: 50,
  fields: 58,
};
/** The tags of a list's item and a map's entry, and of an entry's key and value. */
const ITEM = 10;
const KEY = 10;
const VALUE = 18;
/** The general codec decides about deeper messages. */
const DEPTH_MAX = 16;

/** Thrown for valid or invalid bytes that our clients never send. */
const unusual = new Error("The message needs the general codec");

/** Returns a faster equivalent of the general codec of this type, if there is one. */
export function withDataCodec(type: string, general: MessageCodec): MessageCodec {
  if (type === "cronos_db.DataRequest") return codecOf(general, writeRequest, readRequest);
  if (type === "cronos_db.DataValue") return codecOf(general, writeValue, readValue);
  return general;
}

function codecOf<Message extends object>(
  general: MessageCodec,
  write: (writer: Writer, message: Message) => Writer,
  read: (reader: Reader, end: number) => Message,
): MessageCodec {
  return {
    serialize(message) {
      if (Buffer.isBuffer(message)) return message;
      return asBuffer(write(protobuf.Writer.create(), message as Message).finish());
    },
    deserialize(bytes) {
      try {
        return read(protobuf.Reader.create(bytes), bytes.length);
      } catch {
        return general.deserialize(bytes);
      }
    },
  };
}

function writeRequest(writer: Writer, request: Partial<DataRequest>): Writer {
  const { operation, namespace } = request;
  if (operation !== undefined) writer.uint32(requestTags.operation).string(operation);
  if (namespace !== undefined) writer.uint32(requestTags.namespace).string(namespace);
  for (const each of request.arguments ?? []) writeNested(writer, requestTags.argument, each);
  return writer;
}

function writeNested(writer: Writer, tag: number, value: DataValueMessage): Writer {
  return writeValue(writer.uint32(tag).fork(), value).ldelim();
}

function writeValue(writer: Writer, value: DataValueMessage): Writer {
  if (value.bytes !== undefined) return writer.uint32(valueTags.bytes).bytes(value.bytes);
  if (value.text !== undefined) return writer.uint32(valueTags.text).string(value.text);
  if (value.boolean !== undefined) return writer.uint32(valueTags.boolean).bool(value.boolean);
  if (value.number !== undefined) return writer.uint32(valueTags.number).double(value.number);
  if (value.integer !== undefined) return writer.uint32(valueTags.integer).string(value.integer);
  if (value.list !== undefined) {
    writer.uint32(valueTags.list).fork();
    for (const item of value.list.values) writeNested(writer, ITEM, item);
    return writer.ldelim();
  }
  if (value.fields === undefined) return writer;
  writer.uint32(valueTags.fields).fork();
  const { values } = value.fields;
  for (const name of Object.keys(values)) {
    writer.uint32(ITEM).fork().uint32(KEY).string(name);
    writeNested(writer, VALUE, values[name] as DataValueMessage).ldelim();
  }
  return writer.ldelim();
}

function readRequest(reader: Reader, end: number): DataRequest {
  const request = { operation: "", namespace: "", arguments: [] as DataValueMessage[] };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === requestTags.argument) request.arguments.push(readValue(reader, endOf(reader)));
    else if (tag === requestTags.operation) request.operation = reader.string();
    else if (tag === requestTags.namespace) request.namespace = reader.string();
    else throw unusual;
  }
  return request;
}

function readValue(reader: Reader, end: number, depth = 0): DataValueMessage {
  if (depth > DEPTH_MAX) throw unusual;
  const value = reader.pos === end ? {} : readKind(reader, depth);
  expect(reader.pos, end);
  return value;
}

function readKind(reader: Reader, depth: number): DataValueMessage {
  switch (reader.uint32()) {
    case valueTags.bytes:
      return { bytes: reader.bytes() };
    case valueTags.text:
      return { text: reader.string() };
    case valueTags.boolean:
      return { boolean: reader.bool() };
    case valueTags.number:
      return { number: reader.double() };
    case valueTags.integer:
      return { integer: reader.string() };
    case valueTags.list:
      return { list: { values: readItems(reader, depth + 1) } };
    case valueTags.fields:
      return { fields: { values: readEntries(reader, depth + 1) } };
    default:
      throw unusual;
  }
}

function readItems(reader: Reader, depth: number): DataValueMessage[] {
  const items: DataValueMessage[] = [];
  const end = endOf(reader);
  while (reader.pos < end) {
    expect(reader.uint32(), ITEM);
    items.push(readValue(reader, endOf(reader), depth));
  }
  expect(reader.pos, end);
  return items;
}

function readEntries(reader: Reader, depth: number): Record<string, DataValueMessage> {
  const entries: Record<string, DataValueMessage> = {};
  const end = endOf(reader);
  while (reader.pos < end) {
    expect(reader.uint32(), ITEM);
    const entryEnd = endOf(reader);
    expect(reader.uint32(), KEY);
    const name = reader.string();
    if (name === "__proto__") throw unusual;
    expect(reader.uint32(), VALUE);
    entries[name] = readValue(reader, endOf(reader), depth);
    expect(reader.pos, entryEnd);
  }
  expect(reader.pos, end);
  return entries;
}

/** Reads the length of a nested message, and returns where that ends. */
function endOf(reader: Reader): number {
  return reader.uint32() + reader.pos;
}

function expect(actual: number, expected: number): void {
  if (actual !== expected) throw unusual;
}
