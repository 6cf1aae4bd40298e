/** Documents as the text that the server has sent, so that no number is rounded on its way back. */
import { isJson, objectOf } from "../../text/json-text.ts";

/** The filter line: a filter of MongoDB as JSON, or words such as `city=Rome age>30`. */
export function filterOf(line: string): string {
  if (line.trimStart().startsWith("{")) return line;
  const operators: Readonly<Record<string, string>> = {
    "=": "$eq",
    "!=": "$ne",
    ">": "$gt",
    ">=": "$gte",
    "<": "$lt",
    "<=": "$lte",
  };
  const conditions: string[] = [];
  const rest = line.replaceAll(
    /(?<!\S)([^\s=!<>]+) ?(!?=|[<>]=?) ?("(?:[^"\\]|\\.)*"|\S+)/g,
    (...[, field, sign, value]: string[]) => {
      const json = valueOf(field ?? "", value ?? "");
      conditions.push(objectOf([[field ?? "", objectOf([[operators[sign ?? ""] ?? "", json]])]]));
      return "";
    },
  );
  if (rest.trim() !== "")
    throw new Error(`Invalid filter "${rest.trim()}": expected JSON or city=Rome age>30`);
  return conditions.length < 2 ? (conditions[0] ?? "{}") : `{"$and":[${conditions.join(",")}]}`;
}

function valueOf(field: string, text: string): string {
  if (field === "_id" && /^[\da-f]{24}$/.test(text)) return JSON.stringify({ $oid: text });
  return isJson(text) ? text : JSON.stringify(text);
}

/** For a cell: a string without its quotes, an id or a date without its wrapper. */
export function shownValue(json = ""): string {
  const [, inner = json] = /^\{"\$(?:oid|date|number\w+)":("[^"]*")\}$/.exec(json) ?? [];
  return inner.startsWith('"') ? JSON.parse(inner) : inner;
}

/** Dates are written in ISO 8601 from 1970 to the year 9999, as in relaxed Extended JSON. */
const ISO_MS_MAX = Date.UTC(10_000, 0) - 1;

/**
 * Canonical Extended JSON without the wrappers that a reader can do without: 5 is an Int32, and 5.0
 * a Double. Unlike the relaxed form it keeps that of an Int64, so every value is read back with its
 * type. No pattern matches inside a string, where quotes are escaped.
 */
export function typedText(canonical: string): string {
  return canonical
    .replaceAll(/\{"\$number(?:Int|Double)":"(-?\d[\d.e+-]*)"\}/g, "$1")
    .replaceAll(/\{"\$date":\{"\$numberLong":"(\d+)"\}\}/g, (all, ms: string) => {
      if (Number(ms) > ISO_MS_MAX) return all;
      return `{"$date":"${new Date(Number(ms)).toISOString().replace(".000Z", "Z")}"}`;
    });
}
