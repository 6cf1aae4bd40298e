import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonValues } from "../../test/support/bson-values.ts";
import { compareRawToValue } from "./compare-raw.ts";
import { compareUtf8, compareValues } from "./compare.ts";
import { encodeValue } from "./write.ts";

test("compareRawToValue() has the order of compareValues()", () => {
  fc.assert(
    fc.property(bsonValues(), bsonValues(), (a, b) => {
      const documents = [
        new Map([["a", a]]),
        new Map([["é", b]]),
        new Map([
          ["a", a],
          ["é", b],
        ]),
      ];
      const all = [a, b, [a], [a, a], [a, b], ...documents];
      for (const x of all) {
        const raw = encodeValue(x);
        for (const y of all) {
          assert.ok(Math.sign(compareRawToValue(raw, y)) === Math.sign(compareValues(x, y)));
        }
      }
    }),
    { numRuns: 300 },
  );
});

test("compareUtf8() finds a difference after a long common prefix", () => {
  const ends = ["", "a", "b".repeat(2_000), "\uffff", "😀"];
  for (const length of [1_023, 1_024, 1_025, 2_047, 2_048]) {
    const texts = ends.map((end) => "x".repeat(length) + end);
    for (const [at, a] of texts.entries()) {
      const orders = texts.map((b) => Math.sign(compareUtf8(a, b)));
      assert.deepEqual(
        orders,
        texts.map((_, other) => Math.sign(at - other)),
      );
    }
  }
});
