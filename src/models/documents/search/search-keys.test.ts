import assert from "node:assert/strict";
import { test } from "node:test";
import { keyToBytes } from "../../../base/key.ts";
import { documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import type { Index } from "../bucket.ts";
import { normalizeIndexDefinition } from "../text-definition.ts";
import { createSearchKeyExtractor } from "./search-keys.ts";
import type { SearchKeyExtractor } from "./search-keys.ts";
import { TERMS_PER_DOCUMENT_MAX } from "./text-keys.ts";

type Fields = Record<string, unknown>;

function keysFor(key: Fields): SearchKeyExtractor {
  const index = normalizeIndexDefinition({ key: documentOf(key), others: undefined });
  return createSearchKeyExtractor(index as Index) as SearchKeyExtractor;
}

function hexKeys(key: Fields, document: Fields): string {
  const keys = keysFor(key).keysOf(encodeObject(document));
  return keys.map((each) => keyToBytes(each).toString("hex")).join(" ");
}

// If any expected key changes, increase TERM_EXTRACTION_VERSION or CELL_MAPPING_VERSION.
test("the stored format of text and geo keys is unchanged", () => {
  const line = {
    type: "LineString",
    coordinates: [
      [1, 2],
      [1.1, 2],
    ],
  };
  const lineKeys = ["64d9", "6530", "6544", "655c", "6e17", "6e30", "6fd0", "6ff0"].map((cell) => {
    return `00001003${cell}0000000001`;
  });
  const flat = "11ce5b3090e44477";
  const cases: readonly (readonly [key: Fields, document: Fields, keys: string])[] = [
    [{ t: "text" }, { t: "The cats, the cat" }, "006361740001"],
    [{ a: 1, t: "text" }, { a: 5, t: "é" }, "02cf5c5b29650001"],
    [{ a: 1, t: "text" }, { a: [5], t: "é" }, "01650001"],
    [{ at: "2dsphere" }, { at: [13.4, 52.5] }, "000047a84fd52ba654f700"],
    [{ at: "2dsphere" }, { at: line }, lineKeys.join(" ")],
    [{ a: 1, at: "2d" }, { at: [13.4, 52.5] }, `0000${flat}00 0002000c5540${flat}00`],
  ];
  for (const [key, document, keys] of cases) assert.equal(hexKeys(key, document), keys);
});

test("a document with very many terms or locations has few keys", () => {
  const many = Array.from({ length: TERMS_PER_DOCUMENT_MAX + 1 }, (_, at) => at);
  assert.equal(hexKeys({ t: "text" }, { t: many.join(" ") }), "000001");
  const places = encodeObject({ at: many.map((at) => [at / 100, 0]) });
  assert.equal(keysFor({ at: "2d" }).keysOf(places).length, 1);
});

test("hasSameSource() looks at all fields that the keys depend on", () => {
  const { hasSameSource } = keysFor({ a: 1, "b.text": "text" });
  const before = { a: 1, b: { text: "x" }, other: 1 };
  const isSame = (change: Fields): boolean => {
    return hasSameSource(encodeObject(before), encodeObject({ ...before, ...change }));
  };
  const changes = [{ other: 2 }, { a: 2 }, { b: { text: "y" } }, { language: "de" }];
  assert.deepEqual(changes.map(isSame), [true, false, false, false]);
});
