/** Handles documents as JSON text without parsing them, so that numbers are never rounded. */
import { isJson, buildJsonObject } from "../../text/json-text.ts";

/**
 * Converts the filter input to JSON. It accepts a MongoDB filter or terms like `city=Rome age>30`.
 */
export function parseDocumentFilter(line: string): string {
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
      conditions.push(
        buildJsonObject([[field ?? "", buildJsonObject([[operators[sign ?? ""] ?? "", json]])]]),
      );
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

/** Formats a JSON value for a table cell, without quotes or Extended JSON wrappers. */
export function formatCellValue(json = ""): string {
  const [, inner = json] = /^\{"\$(?:oid|date|number\w+)":("[^"]*")\}$/.exec(json) ?? [];
  return inner.startsWith('"') ? JSON.parse(inner) : inner;
}

/** Dates are written in ISO 8601 from 1970 to the year 9999, as in relaxed Extended JSON. */
const ISO_MS_MAX = Date.UTC(10_000, 0) - 1;

/**
 * Simplifies canonical Extended JSON without losing types: 5 is an Int32 and 5.0 is a Double.
 * Unlike the relaxed form, it keeps the wrapper of an Int64. The patterns cannot match inside a
 * string, because quotes are escaped there.
 */
export function simplifyExtendedJson(canonical: string): string {
  return canonical
    .replaceAll(/\{"\$number(?:Int|Double)":"(-?\d[\d.e+-]*)"\}/g, "$1")
    .replaceAll(/\{"\$date":\{"\$numberLong":"(\d+)"\}\}/g, (all, ms: string) => {
      if (Number(ms) > ISO_MS_MAX) return all;
      return `{"$date":"${new Date(Number(ms)).toISOString().replace(".000Z", "Z")}"}`;
    });
}
