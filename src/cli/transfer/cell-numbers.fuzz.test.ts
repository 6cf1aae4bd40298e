import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { cellNumberToBson, parseCellNumber } from "./cell-numbers.ts";

test("parseCellNumber() reads what Intl prints for an amount", () => {
  const marks = { en: ".", de: ",", fr: ",", "de-CH": "." } as const;
  for (const [locale, mark] of Object.entries(marks)) {
    const format = new Intl.NumberFormat(locale, { minimumFractionDigits: 2 });
    const property = fc.property(fc.integer(), (cents) => {
      assert.equal(Number(parseCellNumber(format.format(cents / 100), mark)?.digits), cents / 100);
    });
    fc.assert(property, { seed: testSeed, numRuns: rounds(200, 20_000) });
  }
});

test("cellNumberToBson() of any number that is read is finite", () => {
  const texts = fc.string({ unit: fc.constantFrom(..."019.,e- ", "999"), maxLength: 8 });
  const property = fc.property(texts, (text) => {
    const number = parseCellNumber(text, ".");
    const value = number === undefined ? 0 : cellNumberToBson(number);
    return typeof value !== "number" || Number.isFinite(value);
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(2000, 100_000) });
});
