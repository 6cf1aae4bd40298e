import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonRegex } from "../bson/types.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { compilePattern, parseLiteralPattern } from "./pattern.ts";

function matches(pattern: string, options: string, text: string): boolean {
  return compilePattern(new BsonRegex(pattern, options)).test(text);
}

const cases: readonly (readonly [pattern: string, options: string, yes: string[], no: string[]])[] =
  [
    ["^a", "", ["ab"], ["b\na", "A"]],
    ["^a", "m", ["b\na"], ["ba"]],
    ["a$", "", ["ba", "ba\n"], ["a\nb", "a\n\n"]],
    ["a$", "m", ["a\nb"], ["ab"]],
    ["a.b", "", ["axb"], ["a\nb"]],
    ["a.b", "s", ["a\nb"], ["ab"]],
    ["ÄB", "i", ["äb"], ["ab"]],
    ["a b # c\n d", "x", ["abd"], ["a b"]],
    ["[a b]\\ c", "x", ["  c", "b c"], ["bc"]],
    ["(?i)aB", "", ["Ab"], ["b"]],
    ["(?<year>\\d{4})-(?:0[1-9]|1[0-2])", "", ["2024-12"], ["2024-13"]],
    ["(?P<x>a)b", "", ["ab"], ["b"]],
    ["\\bcat\\b", "", ["a cat."], ["cats"]],
    ["[[:alpha:]]+\\s\\h", "", ["a\t "], ["1  "]],
    ["[]a]b", "", ["]b", "ab"], ["b"]],
    ["[^]a]b", "", ["xb"], ["]b"]],
    ["a\\Z", "", ["a", "a\n"], ["ab"]],
    ["caf\\é\\–[\\😀]", "i", ["CAFÉ–😀"], ["cafe–😀"]],
    [String.raw`^\Q5$ [x] (?=\s\1\E.$`, "x", [String.raw`5$ [x] (?=\s\1!`], ["5"]],
    [String.raw`[\Q]^\E]\Qa.`, "i", ["]A.", "^a."], ["]ab"]],
    ["a(?#comment)b", "", ["ab"], ["a"]],
    ["\\p{L}+é", "u", ["aé"], ["1"]],
  ];

test("compilePattern() interprets patterns as PCRE does", () => {
  for (const [pattern, options, yes, no] of cases) {
    for (const text of yes)
      assert.ok(matches(pattern, options, text), `/${pattern}/${options} ${text}`);
    for (const text of no)
      assert.ok(!matches(pattern, options, text), `/${pattern}/${options} ${text}`);
  }
});

test("patterns take time in proportion to the text", () => {
  assert.equal(matches("^(a+)+$", "", `${"a".repeat(5_000)}b`), false);
});

test("compilePattern() reports unsupported syntax", () => {
  const refused: readonly (readonly [
    pattern: string,
    options: string,
    code: number,
    text: RegExp,
  ])[] = [
    ["(a", "", 51091, /^Regular expression is invalid: missing closing parenthesis$/],
    ["a)", "", 51091, /unmatched closing parenthesis/],
    ["[a", "", 51091, /missing terminating \] for character class/],
    ["*a", "", 51091, /quantifier does not follow a repeatable item/],
    ["a\\", "", 51091, /\\ at end of pattern/],
    ["a{100000}", "", 51091, /number too big in \{\} quantifier/],
    ["[z-a]", "", 51091, /range out of order in character class/],
    ["(a)\\2", "", 51091, /reference to non-existent subpattern/],
    ["a(?R)", "", 51091, /\(\?R is not supported/],
    ["a", "g", 51108, /invalid flag in regex options: g/],
    ["a\0", "", 2, /null byte/],
    ["a".repeat(20_000), "", 51091, /longer than/],
  ];
  for (const [pattern, options, code, text] of refused) {
    assert.throws(
      () => matches(pattern, options, ""),
      (error: Error) => mongoCodeOf(error) === code && text.test(error.message),
      `/${pattern.slice(0, 20)}/${options}`,
    );
  }
});

test("parseLiteralPattern() recognizes literal patterns", () => {
  const plain = (pattern: string, options = "") =>
    parseLiteralPattern(new BsonRegex(pattern, options));
  assert.deepEqual(plain("^a\\.b"), { text: "a.b", isAtStart: true, isAtEnd: false });
  assert.deepEqual(plain("ab$"), { text: "ab", isAtStart: false, isAtEnd: true });
  assert.deepEqual(plain("^ab.*"), { text: "ab", isAtStart: true, isAtEnd: false });
  for (const pattern of ["a|b", "a+", "\\d", "^a.*$"]) assert.equal(plain(pattern), undefined);
  assert.equal(plain("a", "i"), undefined);
  assert.equal(plain("^a", "m"), undefined);
});
