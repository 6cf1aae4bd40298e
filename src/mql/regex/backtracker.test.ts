import assert from "node:assert/strict";
import { test } from "node:test";
import { firstMatch, regexSubject } from "../../../test/support/patterns.ts";
import { BsonRegex } from "../../bson/types.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { compilePattern } from "../pattern.ts";

test("references, atomic groups and possessive quantifiers match as in PCRE", () => {
  const cases: readonly (readonly [string, string, (string | undefined)[] | undefined])[] = [
    [String.raw`\b(\w+) \1\b`, "is it it so", ["it it", "it"]],
    [String.raw`(?i)(é)\1`, "éÉ", ["éÉ", "é"]],
    [String.raw`(a)?\1b`, "b", undefined],
    [String.raw`^(a\1?)+$`, "aaa", ["aaa", "aa"]],
    ["(?>a+)a", "aaa", undefined],
    ["(ab)++ab", "abab", undefined],
    ["a?+b", "ab", ["ab"]],
    ["(?=(a+))a", "aa", ["a", "aa"]],
    ["(?!(a)b)a|ab", "ab", ["ab", undefined]],
    ["(a|)*b", "aab", ["aab", ""]],
  ];
  for (const [pattern, text, match] of cases) {
    assert.deepEqual(firstMatch(pattern, text), match, pattern);
  }
});

test("common look-aheads take a few steps for each byte", () => {
  const text = "red and green, or blu ".repeat(2000);
  const cases: readonly (readonly [string, boolean])[] = [
    ["(?=.*red)(?=.*blue)", false],
    ["(?=.*red)(?!.*green).{5}x", false],
    ["^((?!spam).)*$", true],
    [".*blue(?!s)", false],
  ];
  for (const [pattern, isFound] of cases) {
    const subject = regexSubject(text);
    assert.equal(compilePattern(new BsonRegex(pattern, "i")).occursIn(subject), isFound, pattern);
    assert.ok(subject.steps < 4 * text.length, `${pattern}: ${subject.steps} steps`);
  }
});

test("exponential backtracking ends with an error that has the limit", () => {
  assert.throws(
    () => firstMatch(String.raw`^(a+)+\1$`, `${"a".repeat(50)}b`),
    (error: Error) => mongoCodeOf(error) === 51156 && /more than \d+ steps/.test(error.message),
  );
});
