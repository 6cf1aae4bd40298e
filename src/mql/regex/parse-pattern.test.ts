import assert from "node:assert/strict";
import { test } from "node:test";
import { firstMatch } from "../../../test/support/patterns.ts";
import { parsePattern } from "./parse-pattern.ts";
import { childrenOf } from "./syntax.ts";

test("parsePattern() reads groups, references and options", () => {
  const cases: readonly (readonly [pattern: string, text: string, match: string | undefined])[] = [
    [String.raw`(?<x>a)(?'y'b)\k<x>\k{y}(?P=x)\g{-1}\g1`, "abababa", "abababa"],
    [String.raw`(a)\101`, "aA", "aA"],
    ["a(?i)b|c", "C", "C"],
    ["(a(?i)b)c", "aBC", undefined],
    ["(?i)a(?-i:b)", "AB Ab", "Ab"],
    ["(?U)a+", "aa", "a"],
    ["(?x)a + # b\n c", "aac", "aac"],
    ["a{,2}", "a{,2}", "a{,2}"],
    [String.raw`(*UCP)\b\w+`, "-été", "été"],
    [String.raw`a\Kb`, "ab", "b"],
  ];
  for (const [pattern, text, match] of cases) {
    assert.equal(firstMatch(pattern, text)?.[0], match, pattern);
  }
});

test("parsePattern() names what it does not support", () => {
  for (const pattern of ["(a(?R))", "(a)(?1)", "(a)(?(1)b)", "(?|a)", "(*FAIL)", "\\X", "\\g<1>"]) {
    assert.throws(() => parsePattern(pattern, ""), /is not supported/, pattern);
  }
  assert.throws(() => parsePattern("(".repeat(5000), ""), /too deeply nested/);
});

test("patterns share the node of an ASCII literal, unless only one ignores case", () => {
  const literalOf = (options: string) => childrenOf(parsePattern("ab", options).root)[0];
  assert.equal(literalOf("")?.kind, "char");
  assert.equal(literalOf(""), literalOf("m"));
  assert.notEqual(literalOf(""), literalOf("i"));
});
