import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonValues } from "../../test/support/bson-values.ts";
import { toDescendingKey, encodeOrderedKey } from "./ordered-key.ts";
import { endOfOrderedKey, decodeOrderedKey } from "./split-key.ts";

const values = bsonValues();

test("endOfOrderedKey() finds the end of any key between two others, in both directions", () => {
  fc.assert(
    fc.property(values, values, fc.boolean(), (value, other, isInverted) => {
      const own = isInverted ? toDescendingKey(encodeOrderedKey(value)) : encodeOrderedKey(value);
      const around = encodeOrderedKey(other);
      const end = endOfOrderedKey(around + own + around, around.length, isInverted);
      assert.equal(end, around.length + own.length);
    }),
    { numRuns: 2_000 },
  );
});

test("decodeOrderedKey() returns a value with that key, or nothing", () => {
  for (const value of [null, true, false, "", "a\0é", 0, -2.5, 7, Number.NaN]) {
    assert.deepEqual(decodeOrderedKey(encodeOrderedKey(value)), value);
  }
  fc.assert(
    fc.property(values, (value) => {
      const found = decodeOrderedKey(encodeOrderedKey(value));
      if (found !== undefined) assert.equal(encodeOrderedKey(found), encodeOrderedKey(value));
    }),
  );
});
