import assert from "node:assert/strict";
import { test } from "node:test";
import { SharedSteps } from "../base/steps.ts";
import { CollationAlphabet } from "./collation-alphabet.ts";
import { finishTable } from "./collation-characters.ts";

test("CollationAlphabet.build() takes short steps, and gives the same table without pauses", () => {
  const { compare } = new Intl.Collator("cs", { sensitivity: "base" });
  let comparisons = 0;
  const counted = (a: string, b: string) => (comparisons++, compare(a, b));
  const build = () => CollationAlphabet.build(counted, new Intl.Collator("cs").compare);
  const sliced = new SharedSteps(build());
  for (const _ of sliced.inSteps()) {
    assert.ok(comparisons < 25_000, `${comparisons} comparisons`);
    comparisons = 0;
  }
  const [inSteps, atOnce] = [sliced.finish(), finishTable(new SharedSteps(build()))];
  for (const text of ["a", "č", "ch", "ß", "я", "東"]) {
    assert.ok(text === "ß" || inSteps.equalTo(text).includes(text), text);
    assert.deepEqual(inSteps.equalTo(text), atOnce.equalTo(text));
    assert.equal(inSteps.letterAfter("", text), atOnce.letterAfter("", text));
  }
});
