import assert from "node:assert/strict";
import { test } from "node:test";
import { globMatches } from "../../base/glob.ts";
import { sampleNameForPattern } from "./example-names.ts";

test("sampleNameForPattern() matches its pattern", () => {
  const patterns = ["*", "a:*", "?b?", "[a-c]1", "[^x]*", "\\*a", "[\\]]", "a[bc", "", "a\\"];
  for (const pattern of patterns)
    assert.ok(globMatches(pattern, sampleNameForPattern(pattern)), pattern);
});
