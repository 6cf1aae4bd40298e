import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { must } from "../base/assert.ts";
import { stripWhitespace } from "./collation-order.ts";
import { transformTextInChunks, foldTextInChunks } from "./collation-chunks.ts";
import { makeCollation } from "./make-collation.ts";
import { runWithinWorkBudget } from "./pauses.ts";

const parts = [..."aAchdzséßåи017 ,-'かーゝเก한中😀𐐀", "\u0301", "\u0306", "aaa", "c'h", "dzs"];
const texts = fc.string({ unit: fc.constantFrom(...parts), maxLength: 60, size: "max" });

test("foldTextInChunks() returns the same result as folding the whole string", () => {
  for (const spec of [
    { locale: "en", strength: 2, numericOrdering: true, alternate: "shifted" },
    { locale: "da", strength: 1 },
    { locale: "hu" },
    { locale: "ja" },
  ]) {
    const { foldText } = must(makeCollation(documentOf(spec)));
    const isSame = (text: string, length: number): void => {
      assert.equal(runWithinWorkBudget(foldTextInChunks(text, foldText, length)), foldText(text));
    };
    fc.assert(fc.property(texts, fc.integer({ min: 2, max: 9 }), isSame), { numRuns: 300 });
  }
});

test("foldInSteps() joins the levels of a collation as foldText() does", () => {
  const collation = must(makeCollation(documentOf({ locale: "en", caseLevel: true })));
  const text = "Crème brûlée, ".repeat(2_000);
  assert.ok(runWithinWorkBudget(must(collation.foldInSteps)(text)) === collation.foldText(text));
});

test("foldInSteps() keeps a number together across hidden spaces", () => {
  const spec = { locale: "en", numericOrdering: true, alternate: "shifted", maxVariable: "space" };
  const collation = must(makeCollation(documentOf(spec)));
  const text = `1${" ".repeat(20_000)}2`;
  assert.equal(runWithinWorkBudget(must(collation.foldInSteps)(text)), collation.foldText(text));
});

test("transformTextInChunks() returns the same result as transforming the whole string", () => {
  const unit = fc.constantFrom(..."a é한😀", "\u0301", "\u0323", "\u0f73", "\u{1d165}");
  for (const change of [stripWhitespace, (text: string) => text.normalize("NFD")]) {
    const isSame = (text: string, length: number): void => {
      assert.equal(runWithinWorkBudget(transformTextInChunks(text, change, length)), change(text));
    };
    fc.assert(fc.property(fc.string({ unit }), fc.integer({ min: 2, max: 5 }), isSame));
  }
});
