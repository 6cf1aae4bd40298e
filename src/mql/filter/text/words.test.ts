import assert from "node:assert/strict";
import { test } from "node:test";
import { textIndexSensitivity, TermExtractor } from "./words.ts";

// Stored entries depend on these terms: if one changes, increase TERM_EXTRACTION_VERSION.
const cases: readonly (readonly [language: string, text: string, terms: string])[] = [
  ["english", "The dog's generously flies, dying communities", "dog generous fli die communiti"],
  ["en", "cafés a_b 3.14 $5 €5 b@c.d 中文，字", "cafe a_b 3 14 5 €5 b c d 中文 字"],
  ["none", "The dog's ÉCOLES Straße ΟΔΟΣ", "the dog s ecoles straße οδοσ"],
  ["danish", "og hestene", "hest"],
  ["dutch", "de lichamelijke", "licham"],
  ["finnish", "ja taloissa", "talo"],
  ["french", "l'été créées continuellement", "cre continuel"],
  ["DE", "die Häuser", "haus"],
  ["hungarian", "a házakban", "haz"],
  ["italian", "gli abbandonati", "abbandon"],
  ["nb", "og bilene", "bil"],
  ["portuguese", "os meninos", "menin"],
  ["romanian", "acest copiilor", "cop"],
  ["russian", "и книгами", "книг"],
  ["spanish", "las canciones", "cancion"],
  ["swedish", "och flickorna", "flick"],
  ["turkish", "ve Işık İstanbul kitapları", "ısık istanbul kitap"],
];

test("TermExtractor.termsOf() returns MongoDB's terms in each language", () => {
  for (const [language, text, terms] of cases) {
    assert.equal(
      TermExtractor.of(language, textIndexSensitivity).termsOf(text).join(" "),
      terms,
      language,
    );
  }
});

test("TermExtractor.termsOf() keeps capitals and diacritics on request", () => {
  const termsOf = (isCaseSensitive: boolean, isDiacriticSensitive: boolean): string => {
    const rules = TermExtractor.of("english", { isCaseSensitive, isDiacriticSensitive });
    return rules.termsOf("The Cafés").join(" ");
  };
  assert.deepEqual([termsOf(true, false), termsOf(false, true)], ["Cafe", "café"]);
});

test("TermExtractor.cutAfter() never changes the terms", () => {
  const rules = TermExtractor.of("english", textIndexSensitivity);
  const text = "Ann's  cafés,a𝒳𝒴b\u{1039f}running -- ";
  for (let from = 0; from <= text.length + 1; from++) {
    const cut = rules.cutAfter(text, from);
    const parts = [text.slice(0, cut), text.slice(cut)];
    assert.deepEqual(
      parts.flatMap((part) => rules.termsOf(part)),
      rules.termsOf(text),
    );
  }
});
