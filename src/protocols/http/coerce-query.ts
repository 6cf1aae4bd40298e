/**
 * Converts query parameters, which are always strings, to the numbers and booleans that their
 * schema expects. A value that cannot be converted stays a string, so that the validator rejects it
 * by name. Bodies are never coerced, because JSON is already typed.
 *
 * Each entry of a map is a separate parameter: meta.region=eu.
 *
 * A "+" in a query string decodes to a space, so it is restored in times such as
 * 2030-01-31T12:00:00+01:00.
 */
import type { JsonSchema } from "./schema.ts";

/** Returns a copy of the query with typed values. */
export function coerceQuery(
  query: Readonly<Record<string, unknown>>,
  schema: JsonSchema,
): Record<string, unknown> {
  const entries = new Map<string, unknown>();
  for (const [name, value] of Object.entries(query)) {
    const [, outer = "", inner = ""] = /^([^.]+)\.(.+)$/s.exec(name) ?? [];
    const property = schema.properties?.[name];
    if (typeof schema.properties?.[outer]?.additionalProperties === "object") {
      const before = entries.get(outer) ?? {};
      // If the map was also given a plain value (meta=x), keep that value for the validator to
      // reject.
      if (typeof before === "object") entries.set(outer, { ...before, [inner]: value });
    } else {
      const isText = property !== undefined && typeof value === "string";
      entries.set(name, isText ? coerce(value, property) : value);
    }
  }
  return Object.fromEntries(entries);
}

function coerce(text: string, schema: JsonSchema): unknown {
  switch (schema.type) {
    case "integer":
      return /^-?\d+$/.test(text) ? Number(text) : text;
    case "number":
      return /^-?\d+(?:\.\d+)?$/.test(text) ? Number(text) : text;
    case "boolean":
      return text === "true" ? true : text === "false" ? false : text;
    case "string":
      return schema.format === "date-time" ? text.replace(/ (?=\d\d:\d\d$)/, "+") : text;
    default:
      break;
  }
  const values = (schema.anyOf ?? []).map((each) => coerce(text, each));
  return values.find((value) => value !== text) ?? text;
}
