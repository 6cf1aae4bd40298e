import assert from "node:assert/strict";
import { test } from "node:test";
import { Fifo } from "./fifo.ts";

test("Fifo returns items in insertion order at any length", () => {
  const fifo = new Fifo<number>();
  const expected: number[] = [];
  let next = 0;
  for (let step = 0; step < 20_000; step++) {
    // The queue grows to thousands of items and drains again, several times.
    const isGrowing = Math.floor(step / 5000) % 2 === 0;
    if ((step * 7) % 10 < (isGrowing ? 8 : 2)) {
      fifo.push(next);
      expected.push(next++);
    } else {
      assert.equal(fifo.peek(), expected[0]);
      assert.equal(fifo.shift(), expected.shift());
    }
    assert.equal(fifo.size, expected.length);
  }
});

test("Fifo.clear() empties the queue", () => {
  const fifo = new Fifo<string>();
  fifo.push("a");
  fifo.clear();
  assert.deepEqual([fifo.size, fifo.peek(), fifo.shift()], [0, undefined, undefined]);
});
