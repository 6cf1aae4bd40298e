/**
 * Chooses the response format from the Accept header as InfluxDB 1.8 does: the first supported type
 * with the highest weight wins.
 */
import { memoize } from "../../../base/maps.ts";
import type { InfluxRequest } from "./influx-route.ts";

export type ResponseMediaType = "application/json" | "text/csv" | "application/x-msgpack";

/** The supported media types. A wildcard selects the first entry that it matches. */
const forms: readonly (readonly [type: string, subtype: string, answer: ResponseMediaType])[] = [
  ["application", "json", "application/json"],
  ["application", "csv", "text/csv"],
  ["text", "csv", "text/csv"],
  ["application", "x-msgpack", "application/x-msgpack"],
];

/** Returns the media type of the response, which is JSON if the client names no supported type. */
export function negotiateMediaType({ headers }: Pick<InfluxRequest, "headers">): ResponseMediaType {
  return cachedType(String(headers["accept"] ?? ""));
}

/** The number of Accept headers to cache. A client sends the same header with every request. */
const HEADERS_MAX = 32;
const cachedType = memoize(HEADERS_MAX, typeFor);

function typeFor(accept: string): ResponseMediaType {
  const ranges = accept
    .split(",")
    .map(mediaRange)
    .filter(({ weight }) => weight > 0)
    .toSorted((a, b) => b.weight - a.weight);
  for (const { type, subtype } of ranges) {
    const form = forms.find((each) => covers(type, each[0]) && covers(subtype, each[1]));
    if (form !== undefined) return form[2];
  }
  return "application/json";
}

function covers(range: string, name: string): boolean {
  return range === "*" || range === name;
}

/** Parses one entry of an Accept header, such as "text/csv;q=0.5". */
function mediaRange(text: string): {
  readonly type: string;
  readonly subtype: string;
  readonly weight: number;
} {
  const [name = "", ...parameters] = text.toLowerCase().split(";");
  const [type = "", subtype = ""] = name.trim().split("/");
  const weight = parameters.map((each) => /^\s*q=(.*)$/.exec(each)?.[1]).find(Boolean);
  return { type, subtype, weight: Number(weight ?? 1) };
}
