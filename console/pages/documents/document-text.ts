/** Documents as the text that the server has sent, so that no number is rounded on its way back. */
import { isJson, membersOf, objectOf } from "../../text/json-text.ts";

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
    throw new Error(`The filter has "${rest.trim()}": expected such as city=Rome age>30, or JSON`);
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

/**
 * The update that makes the one of the other. Fields that were not touched are not in it: they keep
 * their types, and what others have written meanwhile. Undefined: nothing has changed.
 */
export function updateOf(old: string, edited: string): string | undefined {
  if (!isJson(edited) || !edited.trimStart().startsWith("{"))
    throw new Error("The document is not a JSON object");
  const [before, after] = [membersOf(old), membersOf(edited)];
  const set = [...after].filter(([name, json]) => before.get(name) !== json);
  const unset = [...before.keys()]
    .filter((name) => !after.has(name))
    .map((name) => [name, "1"] as const);
  const path = [...set, ...unset].find(([name]) => name.includes("."))?.[0];
  if (path !== undefined)
    throw new Error(`The name "${path}" has a dot, which an update takes for a path`);
  const parts = [
    ["$set", set],
    ["$unset", unset],
  ] as const;
  const used = parts.filter(([, fields]) => fields.length > 0);
  return used.length === 0
    ? undefined
    : objectOf(used.map(([name, fields]) => [name, objectOf(fields)]));
}
