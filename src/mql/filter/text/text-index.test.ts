import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { TextIndex } from "./text-index.ts";
import { compileTextSearch } from "./text-search.ts";

const weights = [
  ["title", 10],
  ["notes.text", 1],
] as const;
const document = {
  title: "Coffee",
  body: "tea",
  notes: [{ text: "the cake" }, { text: ["the tea", 5], language: "none" }],
};

test("textsOf() returns the indexed strings with their weights and languages", () => {
  const english = { language: "english" };
  assert.deepEqual(new TextIndex({ weights }).textsOf(encodeObject(document)), [
    { text: "Coffee", weight: 10, ...english },
    { text: "the cake", weight: 1, ...english },
    { text: "the tea", weight: 1, language: "none" },
  ]);
  const all = new TextIndex({
    weights: [
      ["$**", 3],
      ["title", 2],
    ],
    language: "none",
  });
  const found = all.textsOf(encodeObject(document)).map(({ text, weight }) => `${text} ${weight}`);
  assert.deepEqual(found, ["Coffee 2", "tea 1", "the cake 1", "the tea 1"]);
});

test("a match is scored with its field's weight and its text's language", () => {
  const score = (index: TextIndex, text: string) => {
    return compileTextSearch(new Map([["$search", text]]), index).score(encodeObject(document));
  };
  const plain = new TextIndex({ weights, language: "none" });
  assert.equal(score(plain, "coffee"), 11);
  assert.equal(score(plain, "the"), 1.5);
  assert.equal(score(new TextIndex({ weights }), "coffee"), 10);
  assert.equal(score(new TextIndex({ weights }), "cakes"), 1);
  assert.equal(score(new TextIndex({ weights }), "the"), 0);
});

test("check() rejects unknown languages", () => {
  const index = new TextIndex({ weights, languageField: "lang" });
  const cases = [
    [{ lang: "klingon" }, 17262],
    [{ notes: [{ lang: 5 }] }, 17261],
    [{ language: "klingon", lang: "German", body: { lang: 5 } }, undefined],
  ] as const;
  for (const [refused, code] of cases) {
    const check = () => index.check(encodeObject({ title: "a", ...refused }));
    if (code === undefined) check();
    else assert.throws(check, (error) => mongoCodeOf(error) === code);
  }
});
