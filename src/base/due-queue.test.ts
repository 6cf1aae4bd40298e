import assert from "node:assert/strict";
import { test } from "node:test";
import { DueQueue } from "./due-queue.ts";

test("a DueQueue returns each due key once, at the earliest of its times", () => {
  const queue = new DueQueue<string>();
  const times = [
    ["a", 30],
    ["b", 20],
    ["a", 10],
    ["b", 40],
    ["c", 21],
    ["d", 5],
    ["e", Infinity],
  ] as const;
  for (const [key, at] of times) queue.add(key, at);
  queue.delete("d");
  assert.equal(queue.nextAt, 10);
  assert.deepEqual(queue.takeDue(20), ["a", "b"]);
  assert.deepEqual(queue.takeDue(Infinity), ["c"]);
  assert.equal(queue.nextAt, Infinity);
});
