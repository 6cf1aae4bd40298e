import assert from "node:assert/strict";
import { test } from "node:test";
import { normalizeFieldsForComparison, comparableSeriesKey } from "./stored-points.ts";

test("comparableSeriesKey() is the same only for the same tags", () => {
  const text = (tags: Record<string, string>): string => comparableSeriesKey(Object.entries(tags));
  assert.equal(text({ a: "1", b: "2", c: "" }), text({ b: "2", a: "1" }));
  assert.notEqual(text({ a: "b1" }), text({ ab: "1" }));
});

test("normalizeFieldsForComparison() equates integers with floats, but not with strings", () => {
  const of = (value: unknown) => normalizeFieldsForComparison([{ name: "v", value }]);
  assert.deepEqual(of(5n), of(5));
  assert.notDeepEqual(of("5"), of(5));
});
