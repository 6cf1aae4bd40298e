import assert from "node:assert/strict";
import { test } from "node:test";
import { keysNotIn } from "./bucket-rules.ts";

test("keysNotIn() returns the keys that are only in the first list, for short and long lists", () => {
  for (const count of [0, 3, 100]) {
    const others = Array.from({ length: count }, (_, at) => `k${at}`);
    const expected = count === 0 ? ["a", "k0", "b"] : ["a", "b"];
    assert.deepEqual(keysNotIn(["a", "k0", "b"], others), expected);
  }
});
