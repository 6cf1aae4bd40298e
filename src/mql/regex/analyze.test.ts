import assert from "node:assert/strict";
import { test } from "node:test";
import { isAnchored, matchLengthRange, requiredLiteral } from "./analyze.ts";
import { parsePattern } from "./parse-pattern.ts";

test("the analysis of a pattern holds for all of its matches", () => {
  const cases: readonly (readonly [string, boolean, readonly number[], string])[] = [
    ["^ab?cd", true, [3, 4], "cd"],
    ["(^a|^bb)c+", true, [2, Infinity], "c"],
    ["^a|b", false, [1, 1], ""],
    ["(?:^a)*(?=long)(?!longer)", false, [0, Infinity], "long"],
    ["(?:a*){0}(?i)b-", false, [2, 2], "-"],
  ];
  for (const [pattern, ...wanted] of cases) {
    const { root } = parsePattern(pattern, "");
    assert.deepEqual(
      [isAnchored(root), matchLengthRange(root), requiredLiteral(root)],
      wanted,
      pattern,
    );
  }
});
