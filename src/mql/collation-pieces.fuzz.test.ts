import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { comparatorForLevel } from "./collation-order.ts";
import { PiecewiseComparator } from "./collation-pieces.ts";
import { runWithinWorkBudget } from "./pauses.ts";

/** The members of a family have the same base letters in most locales. */
const families = [
  ["a", "A", "á", "a\u0301", "ā", "a\u0323\u0301", "ª"],
  ["aa", "Aa", "aA", "å"],
  ["e", "E", "é", "È", "e\u0300"],
  ["ss", "ß", "SS"],
  ["ae", "æ", "ä"],
  ["ch", "Ch", "cH", "c'h"],
  ["dzs", "Dzs", "ddzs", "dž"],
  ["l", "L", "l·", "ll"],
  ["i", "I", "ı", "İ"],
  ["и", "И", "й", "и\u0306"],
  ["е", "Ё", "ё"],
  ["σ", "ς", "Σ"],
  ["1", "01", "١"],
  ["か", "カ", "が", "かー"],
  ["きゃ", "キャー", "きや", "きゝ", "ぎゞ", "ｷﾔ"],
  ["가", "각", "가\u11a8", "\u1100\u1161", "家", "伽"],
  ["中", "重", "重庆", "㊥"],
  ["ب", "\u0628\u064e", "ﺑ", "\u0640\u0628", "ة", "ت", "\u0648\u0654", "\u0624"],
  ["כ", "ך", "\u05db\u05bc", "\u05f3"],
  ["क", "क\u093c", "क्ष", "कं"],
  ["ก", "เก", "ก่", "กๆ", "ฤๅ"],
  ["ե", "Ե", "և", "եւ", "ა"],
  ["", "\u0301", "\u00ad", "\0", "-"],
  ...[..."  hzя😀เ中\ufffe"].map((each) => [each]),
];
const pairs = fc.constantFrom(...families).chain((family) => {
  const member = fc.constantFrom(...family);
  const same = member.map((each) => [each, each]);
  return fc.oneof(same, same, fc.tuple(member, member));
});
const locales =
  "en ru da hu cs br hr tr lt vi el ja zh ko ar fa he hi hy th fr fr-CA de-u-co-phonebk es-u-co-trad";
const levels = fc.record({
  locale: fc.constantFrom(...locales.split(" ")),
  hidesSpace: fc.constant(false),
  options: fc.record({
    sensitivity: fc.constantFrom("base", "accent", "case", "variant"),
    caseFirst: fc.constantFrom("upper", "lower", "false"),
    numeric: fc.boolean(),
    ignorePunctuation: fc.boolean(),
  }),
});

test("comparing pieces gives the collator's order of the whole strings", () => {
  const texts = fc.array(fc.array(pairs, { maxLength: 16, size: "max" }), { minLength: 10 });
  const lengths = fc.integer({ min: 1, max: 6 });
  const property = fc.property(levels, lengths, texts, (level, length, cases) => {
    const whole = comparatorForLevel(level);
    const pieces = new PiecewiseComparator(level, length);
    for (const parts of cases) {
      const [a = "", b = ""] = [0, 1].map((side) => parts.map((pair) => pair[side]).join(""));
      assert.equal(
        runWithinWorkBudget(pieces.compare(a, b)),
        whole(a, b),
        JSON.stringify([level, a, b]),
      );
    }
  });
  fc.assert(property, { numRuns: 60 });
});

test("no collator call reads all of a long text", (t) => {
  const { Collator } = Intl;
  let longest = 0;
  t.mock.method(Intl, "Collator", function (locale: string, options: Intl.CollatorOptions) {
    const collator = new Collator(locale, options);
    const compare = (a: string, b: string): number => {
      longest = Math.max(longest, a.length);
      return collator.compare(a, b);
    };
    return { compare, resolvedOptions: () => collator.resolvedOptions() };
  });
  const options = { sensitivity: "variant" } as const;
  const pieces = new PiecewiseComparator({ locale: "en", options, hidesSpace: false });
  for (const word of ["ёж", "Maß, ", "café "]) {
    const text = word.repeat(30_000);
    assert.equal(runWithinWorkBudget(pieces.compare(`${text}b`, `${text.toUpperCase()}a`)), 1);
  }
  for (const word of ["中文", "かな", "한글 ", "مرحبا ", "שלום ", "नमस्ते ", "สวัสดี"]) {
    const text = word.repeat(30_000);
    assert.equal(runWithinWorkBudget(pieces.compare(`A${text}`, `a${text}`)), 1);
  }
  assert.ok(longest < 20_000, `${longest} characters`);
});
