/**
 * Tests that folding finds the same equalities as ICU. Agreement with compareText() does not prove
 * this, because compareText() treats strings as different whenever folding does.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import { allCharactersInEnglishOrder } from "./collation-characters.ts";
import { makeCollation } from "./make-collation.ts";

const sensitivities = ["base", "accent", "variant"] as const;

function checkAgainstIcu(locale: string, texts: readonly string[]): void {
  for (const [at, sensitivity] of sensitivities.entries()) {
    const { foldText } = must(makeCollation(new Map(Object.entries({ locale, strength: at + 1 }))));
    const { compare } = new Intl.Collator(locale, { sensitivity });
    const sorted = texts.toSorted(compare);
    const folded = sorted.map(foldText);
    let classes = 1;
    for (let next = 1; next < sorted.length; next++) {
      const [a = "", b = ""] = sorted.slice(next - 1, next + 1);
      if (compare(a, b) !== 0) classes++;
      else assert.equal(folded[next - 1], folded[next], `${locale} ${sensitivity}: ${a} ${b}`);
    }
    assert.equal(new Set(folded).size, classes, `${locale} ${sensitivity}`);
  }
}

test("composite characters fold as ICU compares them", () => {
  const composed = allCharactersInEnglishOrder.finish().filter((each) => {
    return each.length === 1 && each < "\u3400" && each.normalize("NFKD") !== each;
  });
  checkAgainstIcu(
    "en",
    composed.flatMap((each) => [each, each.normalize("NFKD")]),
  );
});

test("all short strings made of contraction letters fold as ICU compares them", () => {
  const letters = { da: "aAå\u030a\u0301", hu: "csCdz", ja: "かカあーゝ", my: "ဩောက္်" };
  for (const [locale, own] of Object.entries(letters)) {
    const parts = ["", "\u00ad", ...own];
    const append = (starts: readonly string[]) => starts.flatMap((a) => parts.map((b) => a + b));
    checkAgainstIcu(locale, [...new Set(append(append(append(parts))))]);
  }
});
