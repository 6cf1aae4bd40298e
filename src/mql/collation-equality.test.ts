import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import type { BsonValue } from "../bson/types.ts";
import { FOLD_ALGORITHM_VERSION } from "./collation-fold.ts";
import type { Collation } from "./collation.ts";
import { makeCollation } from "./make-collation.ts";

type Spec = Readonly<Record<string, BsonValue>>;

const collationOf = (spec: Spec): Collation => must(makeCollation(new Map(Object.entries(spec))));
const numbers = { locale: "en", strength: 2, numericOrdering: true };
const shifted = { locale: "en", strength: 2, alternate: "shifted" };

/** A space separates different strings, and "=" separates equal strings. */
const cases: readonly (readonly [what: string, spec: Spec, texts: string])[] = [
  ["an invisible character between digits", numbers, "12=012=١٢ 1\u00ad2=01\u200d2=1\x002 ①②=⑫"],
  ["punctuation between digits", { ...shifted, ...numbers }, "12 1-2=1.02 102"],
  ["digits that follow the same digit", numbers, "0=0𝟎=𝟎𝟎 ٧a ٧٧=77"],
  ["numbers of many digits", numbers, `${"1".repeat(255)}=${"1".repeat(254)}\x001 1\x001`],
  ["an invisible character before an accent", shifted, "a=a-\u00ad=a-\u00ad\u0301 á=a\u00ad\u0301"],
  ["a hidden accent after a ligature", { ...shifted, strength: 3 }, "Ǌ\u0301=Ǌ\u00ad\u0301 Ǌ"],
  ["letters that are several", { locale: "en", strength: 2 }, "ß=ẞ ss ﬃ=ffi ㈠=(一)"],
  ["aa in Danish", { locale: "da", strength: 1 }, "aa=å=aá=a\u0323\u030a a\u00ada=áa aaa=åa"],
  ["aa with an accent", { locale: "da", strength: 2 }, "aá=ǻ=aa\u0301 aä aa=å"],
  ["ǆ after ž", { locale: "hr", strength: 1 }, "žǆ=ždž=ŽǄ žd\u00adž"],
  ["an accent inside dž", { locale: "hr", strength: 1 }, "édž\u0323=ed\u00adž edž"],
  ["length", { locale: "ja", strength: 1 }, "カー=かあ=ｶー カ\u00adー キャー=きやあ"],
  ["repetition", { locale: "ja", strength: 2 }, "かゝ=かか かゞ=かが がゝ=がが かヽ"],
  ["repetition in both syllabaries", { locale: "ja" }, "かゝ=カヽ かか"],
  ["a voiced mark alone", { locale: "ja" }, "\u3099ゞ \u3099ゞL"],
  ["doubled letters", { locale: "hu", strength: 1 }, "ccs=cscs=CCS c\u00adcs ddzs=dzsdzs"],
  ["apostrophes in Uzbek", { locale: "uz", strength: 2 }, "o'=Oʻ=o‘ o\u00ad'"],
  ["three characters in Breton", { locale: "br", strength: 1 }, "c'h=CʼH ch c'\u00adh"],
  ["mixed case", { locale: "cs", strength: 1, caseLevel: true }, "ch Ch=cH CH"],
  ["vowels before consonants", { locale: "th", strength: 1 }, "เก=กเ เ\u00adก"],
  ["halves of a surrogate pair", { locale: "en" }, "😀 \ud83d\u00ad\ude00=\ud83d\0\ude00"],
];

for (const [what, spec, texts] of cases) {
  test(`foldText() and compareText() agree on ${what}`, () => {
    const { compareText, foldText } = collationOf(spec);
    const all = texts.split(" ").flatMap((group, place) => {
      return group.split("=").map((text) => ({ text, place }));
    });
    for (const a of all) {
      for (const b of all) {
        const pair = JSON.stringify([a.text, b.text]);
        assert.equal(compareText(a.text, b.text) === 0, a.place === b.place, pair);
        assert.equal(foldText(a.text) === foldText(b.text), a.place === b.place, pair);
      }
    }
  });
}

test("compareText() treats strings as different if folding misses their equality", () => {
  const { compareText, foldText } = collationOf({ locale: "en" });
  // Both strings consist of five prime marks, but no character collates as just one such mark.
  const a = "″‴";
  const b = "‴″";
  assert.equal(new Intl.Collator("en").compare(a, b), 0);
  assert.notEqual(foldText(a), foldText(b));
  assert.equal(Math.sign(compareText(a, b)), -Math.sign(compareText(b, a)));
  assert.notEqual(compareText(a, b), 0);
});

test("foldText() terminates for a string that makes ICU loop forever", () => {
  assert.match(collationOf({ locale: "en" }).foldText("и\u0301\u{1d165}\u0344"), /и/);
});

test("foldText() handles long strings, also after its character cache was cleared", () => {
  const { foldText } = collationOf({ locale: "da", strength: 1 });
  const letters = Array.from({ length: 250 }, (_, at) => String.fromCodePoint(0x1401 + at));
  const pairs = letters.map((first) => first + letters.join(first)).join("");
  assert.equal(foldText(`${pairs}aa`), `${pairs}Å`);
  assert.equal(foldText("aa"), "Å");
});

test("folded strings match the index keys of the current FOLD_ALGORITHM_VERSION", () => {
  const stored: readonly (readonly [spec: Spec, text: string, folded: string])[] = [
    [{ locale: "en", strength: 1 }, "Straße", "STRASSE"],
    [{ locale: "en", strength: 2 }, "Zoë", "ZOE\u0308"],
    [{ locale: "en" }, "Zoë 한", "Zoe\u0308 \u1112\u1161\u11ab"],
    [{ locale: "en", strength: 2, caseLevel: true }, "Zoë", "ZOE\u0308\0Zoe"],
    [{ locale: "en", strength: 5 }, "Zoë", "Zoe\u0308"],
    [numbers, "v012", "V\x0112\x02"],
    [{ locale: "cs", strength: 1 }, "chata", "\x01CH\x02ATA"],
  ];
  assert.equal(FOLD_ALGORITHM_VERSION, 3);
  for (const [spec, text, folded] of stored) assert.equal(collationOf(spec).foldText(text), folded);
});
