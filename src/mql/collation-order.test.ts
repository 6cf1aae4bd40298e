import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { makeCollation } from "./make-collation.ts";

/** The strings are listed in sort order, with "=" between equal strings. */
const orders: readonly (readonly [spec: string, texts: string])[] = [
  ['{"locale": "en"}', "a A á b B"],
  ['{"locale": "en", "caseFirst": "upper"}', "A a á B b"],
  ['{"locale": "en", "strength": 1}', "a=A=á b=B"],
  ['{"locale": "en", "strength": 2}', "a=A á=Á b"],
  ['{"locale": "en", "strength": 1, "caseLevel": true}', "a=á A=Á b"],
  ['{"locale": "en", "strength": 2, "caseLevel": true}', "a A á Á b"],
  ['{"locale": "en", "numericOrdering": true}', "v9=v09 v10"],
  ['{"locale": "en", "alternate": "shifted"}', "a-b=ab=a.b b"],
  ['{"locale": "en", "alternate": "shifted", "maxVariable": "space"}', "a-b ab=a\u00a0b b"],
  ['{"locale": "en", "alternate": "shifted", "strength": 4}', "a-b ab b"],
  ['{"locale": "en", "strength": 5}', "a a\u00ad b"],
  ['{"locale": "fr"}', "cote coté côte côté"],
  ['{"locale": "fr_CA"}', "cote côte coté côté"],
  ['{"locale": "fr_CA", "backwards": false}', "cote coté côte côté"],
  ['{"locale": "en", "backwards": true}', "cote côte coté côté"],
  ['{"locale": "da"}', "A a z æ ø å"],
  ['{"locale": "de@collation=phonebook", "strength": 1}', "ad ae=ä af"],
];

test("a collation orders texts by all of its options", () => {
  for (const [spec, texts] of orders) {
    const { compareText, foldText } = must(makeCollation(parseExtendedDocument(spec)));
    const groups = texts.split(" ").map((group) => group.split("="));
    const flat = groups.flatMap((group, place) => group.map((text) => ({ text, place })));
    for (const a of flat) {
      for (const b of flat) {
        const what = `${spec}: ${a.text}, ${b.text}`;
        assert.equal(Math.sign(compareText(a.text, b.text)), Math.sign(a.place - b.place), what);
        assert.equal(foldText(a.text) === foldText(b.text), a.place === b.place, what);
      }
    }
  }
});
