/**
 * Checks the values of decoded messages. In JSON, numbers may be strings, and a missing field or
 * null is the default. All functions throw INVALID_ARGUMENT.
 */
import { camelCase, invalidOtlpError, NESTING_DEPTH_MAX } from "./messages.ts";

/** The fields of a message, by their names in camel case. */
export type OtlpMessage = ReadonlyMap<string, unknown>;

function unexpected(name: string, value: unknown, expected: string): Error {
  const shown = typeof value === "object" ? "an object or array" : String(value).slice(0, 100);
  return invalidOtlpError(`${name} is ${shown}: expected ${expected}`);
}

export function asMessage(value: unknown, name: string): OtlpMessage {
  const given = value ?? {};
  if (typeof given !== "object" || Array.isArray(given)) throw unexpected(name, given, "an object");
  const fields = new Map<string, unknown>();
  for (const [key, each] of Object.entries(given)) {
    if (each !== null) fields.set(camelCase(key), each);
  }
  return fields;
}

export function readRepeatedField(message: OtlpMessage, name: string): readonly unknown[] {
  const value = message.get(name) ?? [];
  if (!Array.isArray(value)) throw unexpected(name, value, "an array");
  return value;
}

export function asString(value: unknown, name: string): string {
  const text = value ?? "";
  if (typeof text !== "string") throw unexpected(name, value, "a string");
  return text;
}

export function asDouble(value: unknown, name: string): number {
  if (typeof value === "number" || value === undefined) return value ?? 0;
  const isText = typeof value === "string" && /^(?:NaN$|-?Infinity$|-?\d)/.test(value);
  if (isText && (value === "NaN" || !Number.isNaN(Number(value)))) return Number(value);
  throw unexpected(name, value, "a number");
}

export function asInteger(value: unknown, name: string, sign: "signed" | "unsigned"): bigint {
  const given = value ?? 0n;
  const isWhole =
    typeof given === "bigint" ||
    Number.isInteger(given) ||
    (typeof given === "string" && /^-?\d{1,20}$/.test(given));
  const whole = isWhole ? BigInt(given as bigint | number | string) : undefined;
  const wrap = sign === "signed" ? BigInt.asIntN : BigInt.asUintN;
  if (whole !== undefined && wrap(64, whole) === whole) return whole;
  throw unexpected(name, value, `a 64-bit ${sign} integer`);
}

/** Returns a message's attributes as pairs of strings. Arrays and maps are encoded as JSON. */
export function readOtlpAttributes(message: OtlpMessage): (readonly [string, string])[] {
  return pairsOf(readRepeatedField(message, "attributes"), 0).map(([key, value]) => {
    if (key === "") throw invalidOtlpError("an attribute has no key");
    return [key, value.text ?? value.json];
  });
}

interface AnyValue {
  readonly json: string;
  /** The unquoted text, if the value is a string. */
  readonly text?: string;
}

function pairsOf(list: readonly unknown[], level: number): (readonly [string, AnyValue])[] {
  return list.map((each) => {
    const pair = asMessage(each, "an attribute");
    return [asString(pair.get("key"), "key"), anyValueOf(pair.get("value"), level)];
  });
}

function anyValueOf(given: unknown, level: number): AnyValue {
  if (level > NESTING_DEPTH_MAX)
    throw invalidOtlpError(`an attribute has more than ${NESTING_DEPTH_MAX} levels`);
  for (const [kind, value] of asMessage(given, "value")) {
    const items = (): readonly unknown[] => readRepeatedField(asMessage(value, kind), "values");
    switch (kind) {
      case "stringValue":
      case "bytesValue":
        return { json: JSON.stringify(asString(value, kind)), text: asString(value, kind) };
      case "boolValue":
        if (typeof value !== "boolean") throw unexpected(kind, value, "true or false");
        return { json: String(value) };
      case "intValue":
        return { json: String(asInteger(value, kind, "signed")) };
      case "doubleValue":
        return { json: String(asDouble(value, kind)) };
      case "arrayValue":
        return {
          json: `[${items()
            .map((item) => anyValueOf(item, level + 1).json)
            .join(",")}]`,
        };
      case "kvlistValue": {
        const pairs = pairsOf(items(), level + 1);
        const members = pairs.map(([key, { json }]) => `${JSON.stringify(key)}:${json}`);
        return { json: `{${members.join(",")}}` };
      }
      default:
    }
  }
  return { json: "null", text: "" };
}
