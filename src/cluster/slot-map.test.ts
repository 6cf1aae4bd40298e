import assert from "node:assert/strict";
import { test } from "node:test";
import { HASH_SLOT_COUNT } from "../base/crc16.ts";
import { shardNumbers, SlotMap } from "./slot-map.ts";
import type { StoredSlotMap } from "./slot-map.ts";

const spread = (map: SlotMap, count: number) => map.towards(map.evenlyOver(shardNumbers(count)));

test("evenlyOver() gives equal shares, and moves only each shard's surplus", () => {
  let map = new SlotMap();
  for (const count of [4, 5, 2, 7, 64, 3, 1]) {
    const next = spread(map, count);
    const shares = next.settled().shards.map((shard) => next.slotCountOf(shard));
    assert.equal(shares.length, count);
    assert.ok(Math.max(...shares) - Math.min(...shares) <= 1);
    let moved = 0;
    for (let slot = 0; slot < HASH_SLOT_COUNT; slot++) {
      const hasMoved = next.ownerOf(slot) !== map.ownerOf(slot);
      assert.equal(next.sourceOf(slot), hasMoved ? map.ownerOf(slot) : undefined);
      moved += Number(hasMoved);
    }
    const surplus = map.shards.map((shard) =>
      Math.max(0, map.slotCountOf(shard) - (shares[shard] ?? 0)),
    );
    assert.equal(
      moved,
      surplus.reduce((sum, each) => sum + each),
    );
    assert.equal(next.version, map.version + 1);
    map = new SlotMap(JSON.parse(JSON.stringify(next.settled())) as StoredSlotMap);
    assert.equal(spread(map, count), map);
  }
});

test("a source stays among the shards until the map is settled", () => {
  const map = spread(spread(new SlotMap(), 2).settled(), 1);
  assert.deepEqual(map.ranges, [
    [0, 8191, 0],
    [8192, 16383, 0, 1],
  ]);
  assert.deepEqual([map.shards, map.sources, map.settled().shards], [[0, 1], [1], [0]]);
});
