/**
 * Names that a user's patterns allow. Whether a user may do something with *some* key, topic or
 * channel is found out by asking the rules about these.
 */
import { globMatches } from "../../base/glob.ts";
import { ruleSetsOf } from "./access.ts";
import type { Access } from "./access.ts";

const EXAMPLES_MAX = 64;

/** Binary. Of each set of rules one for each way to use keys, and one for channels; never none. */
export function exampleNames({ state }: Access): readonly string[] {
  const patterns = ruleSetsOf(state).flatMap(({ keys, channels }) => [
    keys.find(({ read, write }) => read && write)?.pattern,
    keys.find(({ read, write }) => read && !write)?.pattern,
    keys.find(({ read, write }) => !read && write)?.pattern,
    channels[0],
  ]);
  const names = patterns.flatMap((pattern) => (pattern === undefined ? [] : [exampleOf(pattern)]));
  return [...new Set([...names, "x"])].slice(0, EXAMPLES_MAX);
}

/** All bytes, from "x" on. */
const characters = Array.from({ length: 256 }, (_, at) => String.fromCharCode((at + 120) % 256));

/** A text that matches the pattern, if any does. */
export function exampleOf(pattern: string): string {
  return pattern.replaceAll(/\\[^]|\[(?:\\[^]|[^\]])*\]?|[*?]/g, (part) => {
    return characters.find((character) => globMatches(part, character)) ?? "";
  });
}
