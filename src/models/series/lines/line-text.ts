/** Unescapes the names and values of line protocol. Names are binary strings here. */
import { toBinaryString } from "../index/series-tags.ts";

/** Unescapes commas, quotes, equals signs and spaces in a measurement or field name. */
export function unescapeName(raw: string): string {
  return raw.includes("\\") ? raw.replaceAll(/\\([," =])/g, "$1") : raw;
}

/** Unescapes commas, equals signs and spaces in a tag key or value. */
export function unescapeTag(raw: string): string {
  return raw.includes("\\") ? raw.replaceAll(/\\([,= ])/g, "$1") : raw;
}

/** Unescapes quotes and backslashes in the content of a string value. */
export function unescapeString(raw: string): string {
  return raw.includes("\\") ? raw.replaceAll(/\\(["\\])/g, "$1") : raw;
}

/** The reserved column name, which points cannot use for a tag or a field. */
export const timeColumnName: string = toBinaryString("time");
