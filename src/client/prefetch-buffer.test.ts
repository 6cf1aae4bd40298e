import assert from "node:assert/strict";
import { test } from "node:test";
import { PrefetchBuffer } from "./prefetch-buffer.ts";

test("PrefetchBuffer returns high priorities first, and reports when an item overtakes another", () => {
  const buffer = new PrefetchBuffer<string>();
  for (const [item, priority] of Object.entries({ a: 9, b: 0, c: -1, d: 9, e: 0, f: -1 })) {
    buffer.push(item, priority);
  }
  assert.deepEqual([...buffer], ["a", "d", "b", "e", "c", "f"]);
  const taken = Array.from({ length: buffer.size }, () => {
    return `${buffer.isNextOvertaking ? "!" : ""}${buffer.shift()}`;
  });
  assert.deepEqual(taken, ["a", "!d", "b", "!e", "c", "f"]);
  assert.deepEqual([buffer.size, buffer.shift(), buffer.isNextOvertaking], [0, undefined, false]);
});

test("clear() empties a PrefetchBuffer", () => {
  const buffer = new PrefetchBuffer<string>();
  buffer.push("a", 1);
  buffer.clear();
  assert.deepEqual([buffer.size, [...buffer]], [0, []]);
});
