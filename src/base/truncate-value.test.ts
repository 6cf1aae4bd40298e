import assert from "node:assert/strict";
import { test } from "node:test";
import { truncateValue } from "./truncate-value.ts";

test("truncateValue() returns small values in full", () => {
  for (const value of [1, "text", null, [1, ["a"], {}], { a: { b: [true] } }]) {
    assert.deepEqual(truncateValue(value, 200), value);
  }
});

test("truncateValue() truncates a large value to just over the requested length", () => {
  const itself: unknown[] = [];
  itself.push(itself);
  const lists = Array.from({ length: 1e6 }, () => []);
  const values = ["x".repeat(1e6), lists, Array(10).fill("x".repeat(1e5)), itself];
  for (const value of values) {
    const { length } = JSON.stringify(truncateValue(value, 200));
    assert.ok(length > 200 && length < 1000, `${length} characters`);
  }
});
