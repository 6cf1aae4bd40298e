import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonValues } from "../../../../test/support/bson-values.ts";
import { encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { orderedKeyPrefix } from "./key-prefix.ts";

test("orderedKeyPrefix() is the beginning of encodeOrderedKey()", () => {
  fc.assert(
    fc.property(bsonValues(), fc.integer({ min: 1, max: 60 }), (value, length) => {
      for (const each of [
        value,
        ["ab😀", value],
        new Map([
          ["a", value],
          ["b", [value]],
        ]),
      ]) {
        assert.equal(orderedKeyPrefix(each, length), encodeOrderedKey(each).slice(0, length));
      }
    }),
  );
});
