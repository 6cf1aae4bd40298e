import assert from "node:assert/strict";
import { test } from "node:test";
import { PatternReader } from "./pattern-reader.ts";

test("bracketClass() matches the same characters as PCRE", () => {
  const cases: readonly (readonly [rest: string, members: string])[] = [
    ["]a]", "]a"],
    ["a-]", "-a"],
    [String.raw`\d-a]`, "-1a"],
    [String.raw`\Qa-c\E]`, "-ac"],
    [String.raw`\x61-\143]`, "abc"],
    [String.raw`^\W1]`, "Aabc"],
    ["[:^alpha:]]", "-1]é"],
    [String.raw`\p{Ll}]`, "abcé"],
  ];
  for (const [rest, members] of cases) {
    const set = new PatternReader(rest).bracketClass(false);
    const found = [..."-1A]abcé"].filter((char) => set.has(char.charCodeAt(0)));
    assert.equal(found.join(""), members, rest);
  }
});
