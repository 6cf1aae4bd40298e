/**
 * Encodes the inputs, results and signals of workflows. A value that JSON represents exactly is
 * stored as plain JSON, which every language can read. Otherwise, if types are kept, it is stored as
 * {"$cronos":"typed","value":…}, in which each other value is {"$type":"Date","value":…}.
 */
import { types } from "node:util";
import { CronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { Decimal128, ObjectId } from "../../engine/documents/library/values.ts";
import type { Json } from "../../engine/library/jobs-api.ts";
import { checkTextSize, RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { fromJson, toSizeLimitedJson } from "../json-values.ts";

const ENVELOPE = '{"$cronos":';
const DEPTH_MAX = 200;
const EXPECTED = "a JSON value, Date, Map, Set, bigint, Buffer, Uint8Array, ObjectId or Decimal128";

type Entries = Iterable<readonly [string, unknown]>;

const decoders = new Map<unknown, (value: never) => unknown>([
  ["undefined", () => undefined],
  ["number", Number],
  ["bigint", BigInt],
  ["Date", (text: string | null) => new Date(text ?? Number.NaN)],
  ["Map", (entries: Entries) => new Map(entries)],
  ["Set", (items: unknown[]) => new Set(items)],
  ["Buffer", (text: string) => Buffer.from(text, "base64")],
  ["Uint8Array", (text: string) => new Uint8Array(Buffer.from(text, "base64"))],
  ["ObjectId", (hex: string) => new ObjectId(hex)],
  ["Decimal128", (text: string) => new Decimal128(text)],
  ["Object", (entries: Entries) => Object.fromEntries(entries)],
]);

/** Returns undefined for undefined. Throws INVALID_ARGUMENT or TOO_LARGE. */
export function encodeValue(field: string, value: unknown, keepTypes = false): string | undefined {
  if (keepTypes && value !== undefined) return encodeWithTypes(field, value);
  const json = toSizeLimitedJson(field, value, RESULT_BYTES_MAX);
  return json?.startsWith(ENVELOPE) === true ? encodeWithTypes(field, JSON.parse(json)) : json;
}

/** With `isParsed`, the text also records that the value is a schema's output. */
export function encodeWithTypes(field: string, value: unknown, isParsed = false): string {
  const plain = JSON.stringify(tagged(value, field, 0));
  const needsEnvelope = isParsed || plain.includes('{"$type":') || plain.startsWith(ENVELOPE);
  const json = needsEnvelope
    ? `${ENVELOPE}"${isParsed ? "parsed" : "typed"}","value":${plain}}`
    : plain;
  checkTextSize(field, json, RESULT_BYTES_MAX);
  return json;
}

export function hasTypes(json: string): boolean {
  return json.startsWith(`${ENVELOPE}"typed","value":`) || isParsedValue(json);
}

export function isParsedValue(json: string): boolean {
  return json.startsWith(`${ENVELOPE}"parsed","value":`);
}

export function decodeValue(json: string | undefined): unknown {
  return json === undefined ? undefined : decode(json, () => true);
}

/** Decodes a value for display: a date is text, a map is a list of pairs, and so on. */
export function decodeAsJson(json: string): Json {
  return decode(json, (type) => type === "Object") as Json;
}

function decode(json: string, isRestored: (type: unknown) => boolean): unknown {
  if (!hasTypes(json)) return fromJson(json);
  const restore = (part: unknown): unknown => {
    if (typeof part !== "object" || part === null) return part;
    if (Array.isArray(part)) return part.map(restore);
    const fields = Object.fromEntries(
      Object.entries(part).map(([name, each]) => [name, restore(each)]),
    );
    const { $type: type, value } = fields;
    const decoder = decoders.get(type);
    if (decoder === undefined) return fields;
    return isRestored(type) ? decoder(value as never) : value;
  };
  try {
    return restore((JSON.parse(json) as { value: unknown }).value);
  } catch {
    // A client in another language has stored text that only looks like an envelope.
    return fromJson(json);
  }
}

function tagged(value: unknown, field: string, depth: number): unknown {
  if (value === undefined) return tag("undefined", null);
  if (typeof value === "bigint") return tag("bigint", `${value}`);
  if (typeof value === "number") return Number.isFinite(value) ? value : tag("number", `${value}`);
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (depth > DEPTH_MAX) {
    const text = `${field} is circular, or has more than ${DEPTH_MAX} levels`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const inner = (part: unknown): unknown => tagged(part, field, depth + 1);
  if (Array.isArray(value)) return Array.from(value, inner);
  if (types.isDate(value)) return tag("Date", value.toJSON());
  if (types.isMap(value)) return tag("Map", Array.from(value, inner));
  if (types.isSet(value)) return tag("Set", Array.from(value, inner));
  if (types.isUint8Array(value)) {
    return tag(
      Buffer.isBuffer(value) ? "Buffer" : "Uint8Array",
      Buffer.from(value).toString("base64"),
    );
  }
  if (value instanceof ObjectId) return tag("ObjectId", value.toString());
  if (value instanceof Decimal128) return tag("Decimal128", value.toString());
  if (!isPlainObject(value)) throw invalidArgumentError(field, value, EXPECTED);
  const entries = Object.entries(value).map(([name, part]) => [name, inner(part)] as const);
  return Object.hasOwn(value, "$type") ? tag("Object", entries) : Object.fromEntries(entries);
}

function tag(type: string, value: unknown): object {
  return { $type: type, value };
}

function isPlainObject(value: unknown): value is object {
  if (typeof value !== "object") return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
