import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardPlacement } from "./placement.ts";

test("ShardPlacement puts maps on the meta shard by default, and can move them separately", () => {
  const even = new ShardPlacement().evenlyOver([0, 1, 2, 3]);
  const old = new ShardPlacement(even.toJSON());
  const owners = (placement: ShardPlacement) => [0, 1, 2, 3].map((id) => placement.ownerOfMap(id));
  assert.deepEqual([owners(old), old.hasReached(even)], [[0, 0, 0, 0], false]);
  const next = old.towards(even);
  assert.deepEqual([next.isMoving, next.sources, next.mapSourcesOf(2)], [true, [], [0]]);
  const settled = new ShardPlacement(JSON.parse(JSON.stringify(next.settled())) as typeof even);
  assert.deepEqual([owners(settled), settled.version], [[0, 1, 2, 3], 1]);
  assert.ok(settled.hasReached(even));
  assert.equal(settled.towards(even), settled);
});
