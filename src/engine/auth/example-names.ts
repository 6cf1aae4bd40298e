/**
 * Generates sample names that match a user's patterns. Checking these names against the rules shows
 * whether the user may run an operation on at least one key, topic or channel.
 */
import { globMatches } from "../../base/glob.ts";
import { ruleSetsOf } from "./access.ts";
import type { UserPermissions } from "./access.ts";

const EXAMPLES_MAX = 64;

/**
 * Returns binary strings: for each rule set, one name per key access mode and one channel name. The
 * result is never empty.
 */
export function samplePermittedKeysAndChannels({ state }: UserPermissions): readonly string[] {
  const patterns = ruleSetsOf(state).flatMap(({ keys, channels }) => [
    keys.find(({ read, write }) => read && write)?.pattern,
    keys.find(({ read, write }) => read && !write)?.pattern,
    keys.find(({ read, write }) => !read && write)?.pattern,
    channels[0],
  ]);
  const names = patterns.flatMap((pattern) =>
    pattern === undefined ? [] : [sampleNameForPattern(pattern)],
  );
  return [...new Set([...names, "x"])].slice(0, EXAMPLES_MAX);
}

/** All 256 byte values, starting at "x" so that the generated names are readable. */
const characters = Array.from({ length: 256 }, (_, at) => String.fromCharCode((at + 120) % 256));

/** Returns a string that matches the glob pattern, if such a string exists. */
export function sampleNameForPattern(pattern: string): string {
  return pattern.replaceAll(/\\[^]|\[(?:\\[^]|[^\]])*\]?|[*?]/g, (part) => {
    return characters.find((character) => globMatches(part, character)) ?? "";
  });
}
