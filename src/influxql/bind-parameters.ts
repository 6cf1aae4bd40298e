/**
 * Bound parameters: `$name` in a query is replaced by a value of the request's `params`. The value
 * takes the place of one token, so it can never be more than one literal or name.
 */
import { formatDuration } from "./duration.ts";
import { formatWithoutExponent } from "./plain-digits.ts";
import type { TokenKind } from "./token.ts";

/**
 * Parameter values by name. A value is a string, number, bigint, boolean, or an object whose only
 * member names the type: { regex: "…" }, { duration: "…" | ns }, { identifier: "…" }, { string: "…"
 * }, { float: … } or { integer: … }.
 */
export type QueryParameters = Readonly<Record<string, unknown>>;

/**
 * The token that replaces a parameter. An invalid value gives BOUNDPARAM with an error in `text`.
 */
export interface BoundParameterToken {
  readonly kind: TokenKind;
  readonly text: string;
}

export function bindParameters(
  parameters: QueryParameters,
): ReadonlyMap<string, BoundParameterToken> {
  return new Map(Object.entries(parameters).map(([name, value]) => [name, bound(value)]));
}

function bound(value: unknown): BoundParameterToken {
  if (typeof value === "string") return { kind: "STRING", text: value };
  if (typeof value === "bigint") return { kind: "INTEGER", text: String(value) };
  if (typeof value === "number") return numberValue(value);
  if (typeof value === "boolean") return { kind: value ? "TRUE" : "FALSE", text: "" };
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return boundObject(Object.entries(value));
  }
  const type = value === null ? "<nil>" : Array.isArray(value) ? "[]interface {}" : typeof value;
  return fault(`unable to bind parameter with type ${type}`);
}

function boundObject(entries: readonly (readonly [string, unknown])[]): BoundParameterToken {
  const [entry] = entries;
  if (entry === undefined || entries.length !== 1) {
    return fault("bound object parameter value must have exactly one entry");
  }
  const [type, value] = entry;
  switch (type) {
    case "ident":
    case "identifier":
      return textValue("IDENT", value, "identifier");
    case "regex":
      return textValue("REGEX", value, "regex literal");
    case "string":
      return textValue("STRING", value, "string literal");
    case "float":
    case "number":
      return floatValue(value);
    case "int":
    case "integer":
      return integerValue(value);
    case "duration":
      return durationValue(value);
    default:
      return fault(`unknown bind object type: ${type}`);
  }
}

function textValue(kind: TokenKind, value: unknown, what: string): BoundParameterToken {
  return typeof value === "string"
    ? { kind, text: value }
    : fault(`${what} must be a string value`);
}

function floatValue(value: unknown): BoundParameterToken {
  if (typeof value !== "number" && typeof value !== "bigint") {
    return fault("number literal must be a float value");
  }
  return { kind: "NUMBER", text: formatWithoutExponent(Number(value)) };
}

function integerValue(value: unknown): BoundParameterToken {
  const isWhole = typeof value === "bigint" || Number.isSafeInteger(value);
  if (!isWhole) return fault("integer literal must be an integer value");
  return { kind: "INTEGER", text: String(value) };
}

function durationValue(value: unknown): BoundParameterToken {
  if (typeof value === "string") return { kind: "DURATIONVAL", text: value };
  if (typeof value === "bigint" || (typeof value === "number" && Number.isSafeInteger(value))) {
    return { kind: "DURATIONVAL", text: formatDuration(BigInt(value)) };
  }
  return fault("duration literal must be a string or integer value");
}

function numberValue(value: number): BoundParameterToken {
  if (Number.isSafeInteger(value)) return { kind: "INTEGER", text: String(value) };
  return { kind: "NUMBER", text: formatWithoutExponent(value) };
}

function fault(text: string): BoundParameterToken {
  return { kind: "BOUNDPARAM", text };
}
