/**
 * A query string holds text only. Turns the values whose schema wants a number or a boolean into
 * one; other text stays as it is, so that the validator rejects it and names it. Bodies are never
 * coerced: JSON has types of its own.
 *
 * The entries of a map are parameters of their own: meta.region=eu.
 *
 * A "+" in a query string is a space, so a time such as 2030-01-31T12:00:00+01:00 arrives with a
 * space.
 */
import type { JsonSchema } from "./schema.ts";

/** The query with typed values; a new object. */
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
      // Anything else is the name itself with a value, which the validator refuses.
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
