import assert from "node:assert/strict";
import { test } from "node:test";
import { contractionsIn, contractionsOf, hasAccentedLetters } from "./collation-contractions.ts";

const compareOf = (locale: string) => new Intl.Collator(locale).compare;

test("contractionsOf() has those of the locale, and not those of others", () => {
  const czech = contractionsOf(compareOf("cs"));
  const breton = contractionsOf(compareOf("br"));
  assert.deepEqual(
    ["ch", "aa", "c'h"].map((each) => czech.includes(each)),
    [true, false, false],
  );
  assert.ok(breton.includes("c'h"));
});

test("contractionsIn() finds one that skips an accent", () => {
  assert.equal(contractionsIn("a\u0323\u030a", compareOf("da"))[0], "a\u030a");
  assert.deepEqual(contractionsIn("a\u0323\u030a", compareOf("en")), []);
});

test("hasAccentedLetters() is true where an accent makes another letter", () => {
  const locales = ["da", "hr", "yo", "en", "de", "zh"];
  assert.deepEqual(locales.filter(hasAccentedLetters), ["da", "hr", "yo"]);
});
