import assert from "node:assert/strict";
import { test } from "node:test";
import { BlockingWritePolicy } from "./direct-writes.ts";

function after(...durationsMs: number[]): BlockingWritePolicy {
  const writes = new BlockingWritePolicy();
  for (const ms of durationsMs) writes.recordWrite(ms, 400);
  return writes;
}

const fast = Array.from({ length: 8 }, () => 0.2);
const slow = fast.map(() => 2);

test("small writes are direct once the disk has proved to be fast", () => {
  assert.equal(after(0.2).allows(400), false);
  assert.equal(after(...fast).allows(400), true);
  assert.equal(after(...fast).allows(20_000), false);
});

test("the write after a large one is not direct", () => {
  const writes = after(...fast);
  writes.recordWrite(0.2, 20_000);
  assert.equal(writes.allows(400), false);
  writes.recordWrite(0.2, 400);
  assert.equal(writes.allows(400), true);
});

test("a slow disk or one stall ends direct writes, and a single slow write does not", () => {
  assert.equal(after(...fast, 2).allows(400), true);
  assert.equal(after(...fast, ...slow).allows(400), false);
  assert.equal(after(...fast, 50, 0.2).allows(400), false);
  assert.equal(after(...fast, 50, ...fast).allows(400), true);
});
