/**
 * Decodes OTLP metrics (opentelemetry/proto/metrics/v1) from protobuf and JSON, ignoring fields
 * that are not stored. Container messages are read field by field, so that the caller can yield to
 * the event loop. Resources, scopes and data points are decoded in one step, into the shape of
 * OTLP's JSON.
 */
import { isUtf8 } from "node:buffer";
import { CronosError } from "../../../../base/errors.ts";
import {
  ProtobufReader,
  WIRE_TYPE_BYTES,
  WIRE_TYPE_FIXED64,
  WIRE_TYPE_VARINT,
} from "../../../../base/protobuf.ts";
import { splitJsonArray, splitJsonObject, parseRawJsonFragment } from "../json-fragments.ts";

/** The maximum size of a message that is decoded in one step. */
const DECODED_BYTES_MAX = 128 * 1024;
/** The maximum nesting depth of messages. Attributes can nest arrays and maps. */
export const NESTING_DEPTH_MAX = 32;
const STEP_FIELDS = 256;

/** The name in JSON, the type (a scalar in lower case, or a message), and whether it repeats. */
type Field = readonly [name: string, type: string, isList?: true];

const attributes: Field = ["attributes", "KeyValue", true];
const exemplars: Field = ["exemplars", "Skipped", true];
const flags: Field = ["flags", "varint"];
const time = { 2: ["startTimeUnixNano", "fixed64"], 3: ["timeUnixNano", "fixed64"] } as const;
const totals = { ...time, 4: ["count", "fixed64"], 5: ["sum", "double"] } as const;
const dataOf = (type: string) => {
  return { 1: ["dataPoints", type, true], 2: ["aggregationTemporality", "varint"] } as const;
};

const messages: Readonly<Record<string, Readonly<Record<number, Field>>>> = {
  Request: { 1: ["resourceMetrics", "ResourceMetrics", true] },
  ResourceMetrics: { 1: ["resource", "Resource"], 2: ["scopeMetrics", "ScopeMetrics", true] },
  Resource: { 1: attributes },
  ScopeMetrics: { 1: ["scope", "Scope"], 2: ["metrics", "Metric", true] },
  Scope: { 1: ["name", "string"], 2: ["version", "string"], 3: attributes },
  Metric: {
    1: ["name", "string"],
    5: ["gauge", "Numbers"],
    7: ["sum", "Numbers"],
    9: ["histogram", "Histogram"],
    10: ["exponentialHistogram", "ExponentialHistogram"],
    11: ["summary", "Summary"],
  },
  Numbers: dataOf("NumberPoint"),
  Histogram: dataOf("HistogramPoint"),
  ExponentialHistogram: dataOf("ExponentialPoint"),
  Summary: dataOf("SummaryPoint"),
  NumberPoint: {
    ...time,
    4: ["asDouble", "double"],
    5: exemplars,
    6: ["asInt", "sfixed64"],
    7: attributes,
    8: flags,
  },
  HistogramPoint: {
    ...totals,
    6: ["bucketCounts", "fixed64", true],
    7: ["explicitBounds", "double", true],
    8: exemplars,
    9: attributes,
    10: flags,
    11: ["min", "double"],
    12: ["max", "double"],
  },
  ExponentialPoint: {
    ...totals,
    1: attributes,
    6: ["scale", "zigzag"],
    7: ["zeroCount", "fixed64"],
    8: ["positive", "Buckets"],
    9: ["negative", "Buckets"],
    10: flags,
    11: exemplars,
    12: ["min", "double"],
    13: ["max", "double"],
    14: ["zeroThreshold", "double"],
  },
  Buckets: { 1: ["offset", "zigzag"], 2: ["bucketCounts", "varint", true] },
  SummaryPoint: { ...totals, 6: ["quantileValues", "Quantile", true], 7: attributes, 8: flags },
  Quantile: { 1: ["quantile", "double"], 2: ["value", "double"] },
  KeyValue: { 1: ["key", "string"], 2: ["value", "AnyValue"] },
  AnyValue: {
    1: ["stringValue", "string"],
    2: ["boolValue", "bool"],
    3: ["intValue", "int64"],
    4: ["doubleValue", "double"],
    5: ["arrayValue", "ArrayValue"],
    6: ["kvlistValue", "KeyValueList"],
    7: ["bytesValue", "bytes"],
  },
  ArrayValue: { 1: ["values", "AnyValue", true] },
  KeyValueList: { 1: ["values", "KeyValue", true] },
  Skipped: {},
};

/** A field of a message, or one item of a repeated field, still encoded. */
export interface EncodedField {
  readonly name: string;
  readonly type: string;
  readonly bytes: Buffer;
}

/** A decoder for one OTLP encoding. Both methods throw INVALID_ARGUMENT for malformed input. */
export interface OtlpEncoding {
  /**
   * Yields the known fields of a message, and undefined where the caller may yield to the event
   * loop.
   */
  partsOf(message: EncodedField): Generator<EncodedField | undefined, void, undefined>;
  decode(part: EncodedField): unknown;
}

export function invalidOtlpError(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}

function checkSize({ name, bytes }: EncodedField): void {
  if (bytes.length <= DECODED_BYTES_MAX) return;
  throw invalidOtlpError(
    `${name} has ${bytes.length} bytes: expected at most ${DECODED_BYTES_MAX}`,
  );
}

/**
 * Matches integers that are long enough for JSON.parse() to round them. It also matches strings, so
 * that digits inside them are skipped.
 */
const longNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[:,[\s])-?\d{16,}(?=\s*[,}\]])/g;

export const jsonEncoding: OtlpEncoding = {
  *partsOf({ name: what, type: message, bytes }) {
    const fields = Object.values(messages[message] ?? {});
    for (const member of splitJsonObject(bytes, what)) {
      yield;
      if (member === undefined) continue;
      const name = camelCase(member[0]);
      const value = member[1].bytes;
      const [, type, isList] = fields.find(([known]) => known === name) ?? [];
      if (type === undefined || value.toString("latin1", 0, 5) === "null") continue;
      if (isList !== true) yield { name, type, bytes: value };
      else for (const item of splitJsonArray(value, name)) yield item && { name, type, ...item };
    }
  },
  decode(part) {
    checkSize(part);
    if (!isUtf8(part.bytes)) throw invalidOtlpError(`${part.name} must be UTF-8`);
    return parseRawJsonFragment({ bytes: part.bytes, weight: 0 }, part.name, (text) => {
      if (!/[^\d"]\d{16}/.test(text)) return text;
      return text.replaceAll(longNumbers, (found) => (found[0] === '"' ? found : `"${found}"`));
    });
  },
};

/**
 * Converts a field name to camel case. Protobuf's JSON mapping also allows the snake_case names of
 * the .proto file.
 */
export function camelCase(name: string): string {
  if (name.length > 100 || !name.includes("_")) return name;
  return name.replaceAll(/_([a-z])/g, (_all, letter: string) => letter.toUpperCase());
}

export const protobufEncoding: OtlpEncoding = {
  *partsOf({ type: message, bytes }) {
    const reader = new ProtobufReader(bytes);
    for (let tag = reader.tag(), seen = 1; tag !== 0; tag = reader.tag(), seen++) {
      const [name, type] = messages[message]?.[tag >>> 3] ?? [];
      if (name === undefined || type === undefined) reader.skip(tag);
      else yield { name, type, bytes: valueBytes(reader, tag, [name, type]) };
      if (seen % STEP_FIELDS === 0) yield;
    }
  },
  decode(part) {
    checkSize(part);
    return decodeValue(part.bytes, part.type, 0);
  },
};

function wireTypeOf(type: string): number {
  if (type === "double" || type === "fixed64" || type === "sfixed64") return WIRE_TYPE_FIXED64;
  const isVarint = type === "varint" || type === "int64" || type === "zigzag" || type === "bool";
  return isVarint ? WIRE_TYPE_VARINT : WIRE_TYPE_BYTES;
}

/** Reads the encoded value that follows a tag, and checks its wire type. */
function valueBytes(reader: ProtobufReader, tag: number, [name, type]: Field): Buffer {
  const found = tag & 7;
  const expected = wireTypeOf(type);
  if (found !== expected)
    throw invalidOtlpError(`${name} has wire type ${found}: expected ${expected}`);
  if (found === WIRE_TYPE_BYTES) return reader.view() as Buffer;
  const start = reader.at;
  reader.skip(tag);
  return reader.bytes.subarray(start, reader.at) as Buffer;
}

function decodeValue(bytes: Buffer, type: string, level: number): unknown {
  switch (type) {
    case "string":
      if (!isUtf8(bytes)) throw invalidOtlpError("a string is not UTF-8");
      return bytes.toString("utf8");
    case "bytes":
      return bytes.toString("base64");
    case "double":
      return bytes.readDoubleLE();
    case "fixed64":
      return bytes.readBigUInt64LE();
    case "sfixed64":
      return bytes.readBigInt64LE();
    default:
      if (wireTypeOf(type) !== WIRE_TYPE_VARINT) return decodeMessage(bytes, type, level);
  }
  const value = bytes.reduceRight((high, byte) => (high << 7n) | BigInt(byte & 0x7f), 0n);
  if (type === "bool") return value !== 0n;
  if (type === "zigzag") return (value >> 1n) ^ -(value & 1n);
  return type === "int64" ? BigInt.asIntN(64, value) : value;
}

function decodeMessage(bytes: Buffer, message: string, level: number): unknown {
  if (level > NESTING_DEPTH_MAX)
    throw invalidOtlpError(`messages are nested in more than ${NESTING_DEPTH_MAX} levels`);
  const values: Record<string, unknown> = {};
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    const field = messages[message]?.[tag >>> 3];
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    const [name, type, isList] = field;
    const read = (from: ProtobufReader, wire: number): unknown => {
      return decodeValue(valueBytes(from, wire, field), type, level + 1);
    };
    const list = isList && ((values[name] ??= []) as unknown[]);
    if (list === undefined) values[name] = read(reader, tag);
    else if ((tag & 7) === WIRE_TYPE_BYTES && wireTypeOf(type) !== WIRE_TYPE_BYTES) {
      const packed = new ProtobufReader(reader.view());
      while (packed.at < packed.end) list.push(read(packed, wireTypeOf(type)));
    } else list.push(read(reader, tag));
  }
  return values;
}
