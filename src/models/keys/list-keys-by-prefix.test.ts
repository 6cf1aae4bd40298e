/** engine/monitor/list-keys.test.ts compares whole listings with a reference model. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { prefixThroughSeparator } from "./list-keys-by-prefix.ts";

test("prefixThroughSeparator() ends at the first separator after the prefix", () => {
  const cases = [
    ["a:b:c", "", ":", "a:"],
    ["a:b:c", "a:", ":", "a:b:"],
    ["a:b:c", "a:b:", ":", undefined],
    ["a::b", "a", "::", "a::"],
    ["a:b", "", "", undefined],
    [`${"x".repeat(900)}:a`, "", ":", undefined],
  ] as const;
  for (const [key, prefix, separator, level] of cases) {
    assert.equal(prefixThroughSeparator(key, prefix, separator), level, `${key} ${prefix}`);
  }
});
