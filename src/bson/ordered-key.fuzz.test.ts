import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { areEqual, compareValues } from "./compare.ts";
import { toDescendingKey, encodeOrderedKey, orderedKeyOfRaw } from "./ordered-key.ts";
import { bsonValues } from "../../test/support/bson-values.ts";
import { encodeValue } from "./write.ts";

const values = bsonValues();

test("encodeOrderedKey() has the order of compareValues()", () => {
  fc.assert(
    fc.property(values, values, (a, b) => {
      const x = encodeOrderedKey(a);
      const y = encodeOrderedKey(b);
      const order = x === y ? 0 : x < y ? -1 : 1;
      assert.equal(order, Math.sign(compareValues(a, b)));
      assert.equal(areEqual(a, b), order === 0);
      // No key is a prefix of another, so inverting the keys reverses their order.
      const u = toDescendingKey(x);
      const v = toDescendingKey(y);
      assert.equal(u === v ? 0 : u < v ? 1 : -1, order);
      if (order !== 0) assert.ok(!x.startsWith(y) && !y.startsWith(x));
    }),
    { numRuns: 3_000 },
  );
});

test("orderedKeyOfRaw() on an encoded value equals encodeOrderedKey() on the decoded value", () => {
  fc.assert(
    fc.property(values, (value) => {
      assert.equal(orderedKeyOfRaw(encodeValue(value)), encodeOrderedKey(value));
    }),
    { numRuns: 2_000 },
  );
});
