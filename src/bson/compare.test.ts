import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { codePoints } from "../../test/support/code-points.ts";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { areEqual, compareUtf8, compareValues, isDocumentOrArray } from "./compare.ts";
import { parseDecimal } from "./decimal-text.ts";
import { encodeOrderedKey } from "./ordered-key.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Double,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  undefinedValue,
} from "./types.ts";
import type { BsonValue } from "./types.ts";

const decimal = (text: string): BsonValue => parseDecimal(text) ?? assert.fail();

/** Sample values in MongoDB's sort order. Values in the same row are equal. */
const inOrder: readonly (readonly BsonValue[])[] = [
  [minKey],
  [undefinedValue],
  [null],
  [Number.NaN, decimal("NaN")],
  [Number.NEGATIVE_INFINITY],
  [-1n],
  [0, -0, new Double(0), 0n, decimal("0.00")],
  [0.1],
  [5, new Double(5), 5n, decimal("5.0")],
  [2n ** 53n, 2 ** 53],
  [2n ** 53n + 1n],
  [""],
  ["a", new BsonSymbol("a")],
  ["é"],
  ["\uffee"],
  ["\u{10000}"],
  [documentOf({})],
  [documentOf({ a: 1 })],
  [documentOf({ a: 1, b: 1 })],
  [documentOf({ b: 1 })],
  [documentOf({ a: "x" })],
  [[]],
  [[1]],
  [[1, 2]],
  [[2]],
  [new Binary(0, Buffer.from("b"))],
  [new Binary(5, Buffer.from("a"))],
  [new Binary(0, Buffer.from("aa"))],
  [new ObjectId("0".repeat(24))],
  [new ObjectId("f".repeat(24))],
  [false],
  [true],
  [new BsonDate(-5)],
  [new BsonDate(5)],
  [new Timestamp(1, 2)],
  [new BsonRegex("a", "")],
  [maxKey],
];

test("compareValues() and encodeOrderedKey() both follow MongoDB's sort order", () => {
  const all = inOrder.flatMap((line, at) => line.map((value) => ({ value, at })));
  for (const a of all) {
    for (const b of all) {
      const shown = `${a.at} ${b.at}`;
      assert.equal(Math.sign(compareValues(a.value, b.value)), Math.sign(a.at - b.at), shown);
      const x = encodeOrderedKey(a.value);
      const y = encodeOrderedKey(b.value);
      assert.equal(Number(x > y) - Number(x < y), Math.sign(a.at - b.at), shown);
    }
  }
  assert.equal(compareValues(undefined, null), 0);
});

test("compareValues() uses a collation for texts, also within documents", () => {
  const compare = (a: string, b: string) => compareUtf8(a.toLowerCase(), b.toLowerCase());
  assert.ok(areEqual("A", "a", compare));
  assert.ok(areEqual(documentOf({ a: ["X"] }), documentOf({ a: ["x"] }), compare));
  assert.ok(!areEqual(documentOf({ A: 1 }), documentOf({ a: 1 }), compare));
});

test("compareUtf8() sorts by UTF-8 bytes", () => {
  const text = fc.string({ unit: codePoints });
  const property = fc.property(text, text, (a, b) => {
    assert.equal(Math.sign(compareUtf8(a, b)), Buffer.from(a).compare(Buffer.from(b)));
  });
  fc.assert(property, { numRuns: 2_000 });
});

test("isDocumentOrArray() is true for documents and arrays", () => {
  const nested = [documentOf({}), [], "a", null, undefined].filter(isDocumentOrArray);
  assert.equal(nested.length, 2);
});
