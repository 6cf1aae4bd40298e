import assert from "node:assert/strict";
import { test } from "node:test";
import { TopNByKey, LastNValuesBuffer } from "./bounded-values.ts";

test("TopNByKey keeps the values with the smallest keys, and ties in input order", () => {
  const chosen = new TopNByKey<number>(3, (a, b) => a - b);
  for (const [key, name] of [
    [5, "a"],
    [1, "b"],
    [5, "c"],
    [3, "d"],
    [1, "e"],
  ] as const) {
    chosen.add(key, () => name);
  }
  assert.deepEqual(chosen.values, ["b", "e", "d"]);
  const held = chosen.heldBytes;
  chosen.add(9, () => assert.fail("it is not needed"));
  assert.equal(chosen.heldBytes, held);
});

test("LastNValuesBuffer keeps the last values in their order", () => {
  const last = new LastNValuesBuffer(3);
  for (let at = 1; at <= 7; at++) last.add(at);
  assert.deepEqual(last.values, [5, 6, 7]);
  const few = new LastNValuesBuffer(3);
  few.add("x");
  assert.deepEqual(few.values, ["x"]);
});
