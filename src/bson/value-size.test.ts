import assert from "node:assert/strict";
import { test } from "node:test";
import type { BsonValue } from "./types.ts";
import { INTERMEDIATE_VALUE_BYTES_MAX, estimateBsonSize, BsonSizeCache } from "./value-size.ts";
import { encodeDocument } from "./write.ts";

test("sizeOf() and BsonSizeCache count the bytes that a document has", () => {
  const document = new Map<string, BsonValue>([
    ["text", "abc"],
    ["list", [1, 2.5, 3n, null, true, [], 7, 8, 9, 10, 11, 12]],
    ["inner", new Map<string, BsonValue>([["x", "y"]])],
  ]);
  const { length } = encodeDocument(document);
  assert.equal(estimateBsonSize(document), length);
  assert.equal(new BsonSizeCache().sizeOf(document), length);
});

test("values with many shared parts are measured quickly", () => {
  let value: BsonValue = "x";
  for (let at = 0; at < 100; at++) value = [value, value];
  assert.ok(estimateBsonSize(value) > INTERMEDIATE_VALUE_BYTES_MAX);
  assert.ok(new BsonSizeCache().sizeOf(value) > INTERMEDIATE_VALUE_BYTES_MAX);
});

test("values that are nested too deep are too large", () => {
  const meter = new BsonSizeCache();
  let value: BsonValue = [];
  for (let at = 0; at < 200; at++) {
    value = [value];
    assert.ok(meter.sizeOf(value) < INTERMEDIATE_VALUE_BYTES_MAX);
  }
  for (let at = 0; at < 100_000; at++) value = [value];
  assert.equal(estimateBsonSize(value), Number.POSITIVE_INFINITY);
  assert.equal(new BsonSizeCache().sizeOf(value), Number.POSITIVE_INFINITY);
});
