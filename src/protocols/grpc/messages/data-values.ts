/**
 * Converts operation arguments and results to and from DataValue messages, on client and server.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import type { DataValueMessage } from "./messages.ts";

/** An argument or result of an operation. */
export type DataValue =
  | undefined
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly DataValue[]
  | { readonly [name: string]: DataValue };

/** The maximum length of a decimal integer, which is enough for 64 bits. */
const INTEGER_DIGITS_MAX = 20;
/** The maximum nesting depth of a value. The operations need three levels. */
export const NESTING_MAX = 8;

/** Converts a value to its DataValue message. */
export function encodeDataValue(value: DataValue | void): DataValueMessage {
  // Callers may pass null for an option that is not set.
  if (value === undefined || value === null) return {};
  if (typeof value === "boolean") return { boolean: value };
  if (typeof value === "number") return { number: value };
  if (typeof value === "bigint") return { integer: value.toString() };
  if (typeof value === "string") return { text: value };
  if (isBytes(value)) return { bytes: value };
  if (isList(value)) return { list: { values: value.map(encodeDataValue) } };
  const values: Record<string, DataValueMessage> = {};
  for (const name of Object.keys(value)) {
    const each = value[name];
    if (each !== undefined && each !== null) setField(values, name, encodeDataValue(each));
  }
  return { fields: { values } };
}

/** An assignment would treat the name "__proto__" differently. */
export function setField<T>(fields: Record<string, T>, name: string, value: T): void {
  if (name === "__proto__") Object.defineProperty(fields, name, { value, ...ordinaryProperty });
  else fields[name] = value;
}

const ordinaryProperty = { enumerable: true, writable: true, configurable: true };

/** Converts a DataValue message to its value. Throws INVALID_ARGUMENT if it is malformed. */
export function decodeDataValue(message: DataValueMessage, depth = 0): DataValue {
  if (depth > NESTING_MAX)
    throw malformedDataValueError(`at most ${NESTING_MAX} levels of nesting`);
  if (message.bytes !== undefined) return Buffer.from(message.bytes);
  if (message.text !== undefined) return message.text;
  if (message.boolean !== undefined) return message.boolean;
  if (message.number !== undefined) return message.number;
  if (message.integer !== undefined) return integerIn(message.integer);
  if (message.list !== undefined) {
    return message.list.values.map((each) => decodeDataValue(each, depth + 1));
  }
  if (message.fields === undefined) return undefined;
  const { values } = message.fields;
  const fields: Record<string, DataValue> = {};
  for (const name of Object.keys(values))
    setField(fields, name, decodeDataValue(values[name] as DataValueMessage, depth + 1));
  return fields;
}

function integerIn(text: string): bigint {
  if (text.length <= INTEGER_DIGITS_MAX && /^-?\d+$/.test(text)) return BigInt(text);
  throw malformedDataValueError(`an integer of at most ${INTEGER_DIGITS_MAX} characters`);
}

export function malformedDataValueError(expected: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Invalid data value: expected ${expected}`);
}

export function isList(value: object): value is readonly DataValue[] {
  return Array.isArray(value);
}
