/**
 * Permission checks for key ranges. Patterns match single keys, so a range is allowed only if one
 * pattern of the form prefix* covers all of it.
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";

/** The keys with begin <= key < end. An undefined bound leaves that side open. */
export interface KeyRange {
  readonly begin?: Key | undefined;
  readonly end?: Key | undefined;
}

/** The range of all keys that have the prefix `begin`. */
export interface PrefixRange extends KeyRange {
  readonly begin: Key;
}

/** The maximum number of ranges listed in an error message. */
const SHOWN_MAX = 3;

/** Returns the key range of a pattern of the form prefix*, or undefined for any other pattern. */
export function rangeOfPattern(pattern: string): PrefixRange | undefined {
  const [, start] = /^((?:[^*?[\\]|\\[^])*)\*+$/.exec(pattern) ?? [];
  if (start === undefined) return undefined;
  const begin = start.replaceAll(/\\([^])/g, "$1");
  return { begin, end: keyAfterPrefix(begin) };
}

/** Returns true if `outer` contains every key of `inner`. */
export function rangeCovers(outer: KeyRange, inner: KeyRange): boolean {
  if ((inner.begin ?? "") < (outer.begin ?? "")) return false;
  return outer.end === undefined || (inner.end !== undefined && inner.end <= outer.end);
}

/** Builds the error hint for a denied range, which lists the ranges that are allowed. */
export function allowedRangesHint(allowed: readonly PrefixRange[]): string {
  if (allowed.length === 0) return "a range needs a pattern of the form prefix*";
  const shown = allowed.slice(0, SHOWN_MAX).map(({ begin, end }) => {
    return `${begin}* (from ${begin} to before ${end ?? "the end"})`;
  });
  return `a range must be within ${shown.join(" or ")}${allowed.length > SHOWN_MAX ? " …" : ""}`;
}

/** Formats a range for error messages and ACL LOG. */
export function formatKeyRange({ begin, end }: KeyRange): string {
  return `${begin ?? "*"}..${end?.replace(/\0$/, "") ?? "*"}`;
}
