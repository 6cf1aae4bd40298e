import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { rounds } from "../../test/support/torture.ts";
import type { BsonValue } from "../bson/types.ts";
import type { Collation } from "./collation.ts";
import { makeCollation } from "./make-collation.ts";

/** Many of these characters are equal to each other in some collation. */
const parts = [
  ..."aAáàeEéæÆßsSẞøoOöœiıIİ01٧7①ﬁfnñdžǆzchlåÅüuywvKª²½가각伽かカがｶーｰゝヽゞあア國国пПйиёеάαΑ-. $",
  ..."\u0301 \u0308 \u0306 \0 \u200d \u00ad ae aa ss dž th þ".split(" "),
];
const texts = fc.array(fc.constantFrom(...parts), { maxLength: 4 }).map((each) => each.join(""));

type Spec = Readonly<Record<string, BsonValue>>;

const specs: readonly Spec[] = [
  ...[1, 2, 3, 4, 5].map((strength) => ({ locale: "en", strength })),
  ...[1, 2, 4].map((strength) => ({ locale: "en", strength, alternate: "shifted" })),
  { locale: "en", strength: 1, caseLevel: true },
  { locale: "en", strength: 2, numericOrdering: true },
  ...["da", "tr", "hr", "ko", "ja", "fr_CA", "de@collation=phonebook"].flatMap((locale) => {
    return [
      { locale, strength: 1 },
      { locale, strength: 2 },
    ];
  }),
];

function collationOf(spec: Spec): Collation {
  const collation = makeCollation(new Map(Object.entries(spec)));
  assert.ok(collation);
  return collation;
}

function checkAgreement(spec: Spec, list: readonly string[]): void {
  const { compareText, foldText } = collationOf(spec);
  // Equal strings are adjacent after sorting.
  const sorted = [...list].sort(compareText);
  const seen = new Map<string, string>();
  for (const [at, text] of sorted.entries()) {
    const folded = foldText(text);
    const before = sorted[at - 1];
    if (before !== undefined && compareText(before, text) === 0) {
      assert.equal(folded, foldText(before), JSON.stringify([spec, before, text]));
    }
    const other = seen.get(folded) ?? text;
    assert.equal(compareText(other, text), 0, JSON.stringify([spec, other, text]));
    seen.set(folded, text);
  }
}

test("foldText() returns the same result exactly for strings that compare as equal", () => {
  for (const spec of specs) {
    const many = fc.array(texts, { minLength: 50, maxLength: 200 });
    fc.assert(
      fc.property(many, (list) => checkAgreement(spec, list)),
      { numRuns: rounds(5, 100) },
    );
  }
});

/** The characters affected by each locale's special rules. */
const alphabets: Readonly<Record<string, string>> = {
  "en fr_CA en_US_POSIX de@collation=eor": "lL·ßſsæeﬁﬀ″‴Ǌ🄙⑴⒈㎜и\u0306й",
  "da nb fi sv is fo de@collation=phonebook": "aAåÅäæeøöoüyvwþth",
  "hr bs cs sk hu cy sq es@collation=traditional": "cChHdDzZžǆǅsljǉny",
  "br uz ha ln@collation=phonetic": "cChHogy'ʼʻ‘’nb",
  "tr az lt pl vi yo": "iIıİyoôơóeęẹ\u031b\u0328\u0307",
  "ja ja@collation=unihan": "かカｶがあゃんーｰゝヽゞヾ\u3099\u309aﾞ",
  "ko ko@collation=searchjl": "가각伽ㄱ까\u1100\u1161\u11a8㉮",
  "zh zh_Hant zh@collation=zhuyin": "重庆一⼀㈠〇āǖˋ˪ㄅ",
  "th lo km": "เแกาำๆฯ\u0e48\u0e4dເກអឣ\u17cc",
  "bo my": "བགམརཪྋ\u0f7e\u0f71\u0f72\u0f73\u0fb3ဩောက္်",
  "ar fa he hi bn@collation=traditional": "اآىـ\u064e\u0654ﷺש\u05c2׳क\u094dषক\u09c7\u09be",
  "ff_Adlm en@collation=emoji": "𞤢𞤀\u{1e944}👩👭🏾🤝#\ufe0f\u20e3",
};

/** Characters that change how their neighbours collate in every locale. */
const between = [
  ..."\0\u0001\u00ad\u200d\u034f\ufeff\ufffe\uffff -.\u00a001٧𝟎①",
  ..."\u0301\u0308\u030a\u030c\u0323\u0334\u0344",
  "\ud83d",
  "\ude00",
];

const options = fc.record(
  {
    strength: fc.constantFrom(1, 1, 2, 2, 3, 4, 5),
    caseLevel: fc.boolean(),
    caseFirst: fc.constantFrom("upper", "lower", "off"),
    numericOrdering: fc.boolean(),
    alternate: fc.constantFrom("non-ignorable", "shifted"),
    maxVariable: fc.constantFrom("punct", "space"),
    normalization: fc.boolean(),
    backwards: fc.boolean(),
  },
  { requiredKeys: ["strength"] },
);

const anyCharacter = fc.integer({ min: 0, max: 0x1ffff }).map((code) => String.fromCodePoint(code));

/**
 * The strings are built from a few parts in several forms, so that many are equal or share a
 * prefix.
 */
function relatedTexts(alphabet: string): fc.Arbitrary<string[]> {
  const own = fc.constantFrom(...alphabet);
  const part = fc.oneof(own, own, own, fc.constantFrom(...between), anyCharacter);
  return fc.array(part, { minLength: 3, maxLength: 8 }).chain((few) => {
    const text = fc.array(fc.constantFrom(...few), { maxLength: 6 }).map((each) => each.join(""));
    return fc.array(text, { minLength: 30, maxLength: 60 }).map((list) => list.flatMap(formsOf));
  });
}

function formsOf(text: string): string[] {
  const normal = ["NFC", "NFD", "NFKD"].map((form) => text.normalize(form));
  return [text, ...normal, text.toUpperCase(), `\u2060${text}`, [...text].join("\u00ad")];
}

test("foldText() and compareText() agree in any locale, with any options", () => {
  const cases = fc.constantFrom(...Object.entries(alphabets)).chain(([locales, alphabet]) => {
    const lists = fc.array(relatedTexts(alphabet), { minLength: 4, maxLength: 4 });
    return fc.tuple(fc.constantFrom(...locales.split(" ")), options, lists);
  });
  fc.assert(
    fc.property(cases, ([locale, others, lists]) => {
      for (const list of lists) checkAgreement({ locale, ...others }, list);
    }),
    // Shrinking would build the tables of many more collations, and the failure message already
    // shows the strings.
    { numRuns: rounds(8, 500), endOnFailure: true },
  );
});
