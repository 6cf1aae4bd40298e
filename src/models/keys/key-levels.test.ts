/** Listings are held against a plain model in engine/monitor/list-keys.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { levelOf } from "./key-levels.ts";

test("levelOf() ends with the first separator behind the prefix", () => {
  const cases = [
    ["a:b:c", "", ":", "a:"],
    ["a:b:c", "a:", ":", "a:b:"],
    ["a:b:c", "a:b:", ":", undefined],
    ["a::b", "a", "::", "a::"],
    ["a:b", "", "", undefined],
    [`${"x".repeat(900)}:a`, "", ":", undefined],
  ] as const;
  for (const [key, prefix, separator, level] of cases) {
    assert.equal(levelOf(key, prefix, separator), level, `${key} ${prefix}`);
  }
});
