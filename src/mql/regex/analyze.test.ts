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

test("matchLengthRange() caches only the results of large nodes", (t) => {
  const [small, large] = ["^ab+(c|d)$", "(ab|c)".repeat(20)].map((it) => parsePattern(it, "").root);
  assert.ok(small && large);
  const stored = t.mock.method(WeakMap.prototype, "set");
  const results = [small, large, large].map(matchLengthRange);
  stored.mock.restore();
  assert.deepEqual(results.flat(), [3, Infinity, 20, 40, 20, 40]);
  assert.deepEqual(
    stored.mock.calls.map((call) => call.arguments[0]),
    [large],
  );
});
