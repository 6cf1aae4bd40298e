import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../base/steps.ts";
import {
  possibleContractionsOf,
  localeContractions,
  treatsAccentedAsOwnLetters,
} from "./collation-contractions.ts";

const compareOf = (locale: string) => new Intl.Collator(locale).compare;

test("localeContractions() returns only the contractions of the given locale", () => {
  const czech = finishSteps(localeContractions(compareOf("cs")));
  const breton = finishSteps(localeContractions(compareOf("br")));
  assert.deepEqual(
    ["ch", "aa", "c'h"].map((each) => czech.includes(each)),
    [true, false, false],
  );
  assert.ok(breton.includes("c'h"));
});

test("possibleContractionsOf() finds a contraction that skips an accent", () => {
  assert.equal(possibleContractionsOf("a\u0323\u030a", compareOf("da"))[0], "a\u030a");
  assert.deepEqual(possibleContractionsOf("a\u0323\u030a", compareOf("en")), []);
});

test("treatsAccentedAsOwnLetters() is true if an accented letter is a separate letter of the locale", () => {
  const locales = ["da", "hr", "yo", "en", "de", "zh"];
  assert.deepEqual(locales.filter(treatsAccentedAsOwnLetters), ["da", "hr", "yo"]);
});
