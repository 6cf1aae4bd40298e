import assert from "node:assert/strict";
import { test } from "node:test";
import { ValueSlabs } from "./value-slabs.ts";

test("ValueSlabs: many values share memory, but start as zeros and never overlap", () => {
  const slabs = new ValueSlabs();
  const values = Array.from({ length: 3_000 }, (_, at) => {
    const value = slabs.allocate(at % 300);
    assert.deepEqual(value, Buffer.alloc(at % 300));
    return value.fill(at);
  });
  for (const [at, value] of values.entries()) assert.deepEqual(value, Buffer.alloc(at % 300, at));
  assert.ok(new Set(values.map(({ buffer }) => buffer)).size < 1_000);
});
