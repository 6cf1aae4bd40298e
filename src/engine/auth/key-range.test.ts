import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeCovers, allowedRangesHint, rangeOfPattern, formatKeyRange } from "./key-range.ts";

const patterns: readonly (readonly [pattern: string, range: object | undefined])[] = [
  ["*", { begin: "", end: undefined }],
  ["a*", { begin: "a", end: "b" }],
  ["a**", { begin: "a", end: "b" }],
  ["a\xff*", { begin: "a\xff", end: "b" }],
  ["\xff*", { begin: "\xff", end: undefined }],
  ["a\\*b*", { begin: "a*b", end: "a*c" }],
  ["a\\*", undefined],
  ["a", undefined],
  ["a?*", undefined],
  ["a*b*", undefined],
  ["a[b]*", undefined],
  ["", undefined],
];

test("rangeOfPattern: only a pattern of the form prefix* is a range", () => {
  for (const [pattern, range] of patterns) {
    assert.deepEqual(rangeOfPattern(pattern), range, pattern);
  }
});

test("covers: the outer range must contain the whole inner range", () => {
  const outer = { begin: "b", end: "c" };
  const rows = [
    [{ begin: "b", end: "c" }, true],
    [{ begin: "b1", end: "b1\0" }, true],
    [{ begin: "a", end: "c" }, false],
    [{ begin: "b", end: "c\0" }, false],
    [{ begin: "b" }, false],
    [{ end: "c" }, false],
    [{}, false],
  ] as const;
  for (const [inner, isCovered] of rows) {
    assert.equal(rangeCovers(outer, inner), isCovered, JSON.stringify(inner));
    assert.equal(rangeCovers({}, inner), true);
  }
});

test("allowedRangesHint and formatKeyRange describe the allowed and the requested range", () => {
  const allowed = ["b*", "team:*", "x*", "\xff*"].flatMap((each) => rangeOfPattern(each) ?? []);
  assert.equal(allowedRangesHint([]), "a range needs a pattern of the form prefix*");
  assert.equal(
    allowedRangesHint(allowed),
    "a range must be within b* (from b to before c) or team:* (from team: to before team;) or " +
      "x* (from x to before y) …",
  );
  assert.equal(formatKeyRange({ begin: "a", end: "b\0" }), "a..b");
  assert.equal(formatKeyRange({}), "*..*");
});
