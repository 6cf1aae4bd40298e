import assert from "node:assert/strict";
import { test } from "node:test";
import { SharedCreditWindow } from "./shared-window.ts";

test("credits and handlers are shared by all shards", () => {
  const window = new SharedCreditWindow({ credits: 4, handlers: 2 });
  const occupied = (revoked = 0) => [1, 2].map((shard) => window.occupiedFor(shard, revoked));
  assert.deepEqual(occupied(), [0, 0]);
  window.add("a", 1, 1);
  assert.ok(window.pass("a"));
  assert.deepEqual(
    [occupied(), occupied(1)],
    [
      [0, 1],
      [1, 2],
    ],
  );
  window.add("b", 1, 2);
  window.add("c", 2, 2);
  assert.deepEqual([window.pass("b"), window.pass("c")], [true, false]);
  assert.deepEqual(occupied(), [0, 2]);
  window.remove("a");
  assert.deepEqual([window.pass("c"), window.isFull, occupied()], [true, true, [1, 1]]);
  window.keep(1, []);
  assert.deepEqual([window.ids, window.isFull], [["c"], false]);
});
