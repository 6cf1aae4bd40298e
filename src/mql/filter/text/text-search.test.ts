import assert from "node:assert/strict";
import { test } from "node:test";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { TextIndex } from "./text-index.ts";
import { compileTextSearch } from "./text-search.ts";

const subjects = [
  "coffee",
  "Coffee Shopping",
  "Baking a cake",
  "baking",
  "Café Con Leche",
  "Сырники",
  "coffee and cream",
  "Cream of the cakes",
];

const subjectIndex = new TextIndex({ weights: [["a.subject", 1]] });

function search(text: string, options: Readonly<Record<string, BsonValue>> = {}) {
  return compileTextSearch(new Map([["$search", text], ...Object.entries(options)]), subjectIndex);
}

function documentOf(subject: string): Buffer {
  return encodeDocument(new Map([["a", [new Map([["subject", subject]])]]]));
}

function found(text: string, options?: Readonly<Record<string, BsonValue>>): number[] {
  const { matches } = search(text, options);
  return subjects.flatMap((subject, at) => (matches(documentOf(subject)) ? [at] : []));
}

test("$text supports words, phrases and negations", () => {
  assert.deepEqual(found("coffee"), [0, 1, 6]);
  assert.deepEqual(found("bake coffee cake"), [0, 1, 2, 3, 6, 7]);
  assert.deepEqual(found('"coffee shop"'), [1]);
  assert.deepEqual(found("coffee -shop"), [0, 6]);
  assert.deepEqual(found('cream -"of the"'), [6]);
  assert.deepEqual(found("pre-coffee"), [0, 1, 6]);
  assert.deepEqual(found("the and of"), []);
  assert.deepEqual(found("-coffee"), []);
  assert.deepEqual(found("сырники CAFE"), [4, 5]);
});

test("$text has options for the language, capitals and accents", () => {
  assert.deepEqual(found("Coffee", { $caseSensitive: true }), [1]);
  assert.deepEqual(found("Cafe", { $diacriticSensitive: true }), []);
  assert.deepEqual(found("baking", { $language: "none" }), []);
});

test("the score grows with the fraction of a text that matches", () => {
  const { score } = search("coffee");
  const scores = ["coffee", "Coffee Shopping", "coffee coffee tea"];
  assert.deepEqual(
    scores.map((subject) => score(documentOf(subject))),
    [1, 0.75, 1.25],
  );
  assert.equal(search("cat").score(documentOf("cat")), 1.1);
});

test('"$**" indexes all strings of a document', () => {
  const index = new TextIndex({ weights: [["$**", 1]] });
  const { matches } = compileTextSearch(new Map([["$search", "coffee"]]), index);
  assert.ok(matches(documentOf("coffee")));
});

test("$text refuses what MongoDB refuses", () => {
  const cases: readonly (readonly [Readonly<Record<string, BsonValue>>, number])[] = [
    [{}, 4],
    [{ $search: 5 }, 14],
    [{ $search: "a", $language: "x" }, 2],
    [{ $search: "a", x: 1 }, 2],
  ];
  for (const [argument, code] of cases) {
    const refused = () => compileTextSearch(new Map(Object.entries(argument)), subjectIndex);
    assert.throws(refused, (error) => mongoCodeOf(error) === code);
  }
  const noIndex = () => compileTextSearch(new Map([["$search", "a"]]), undefined);
  assert.throws(noIndex, (error) => mongoCodeOf(error) === 27);
});
