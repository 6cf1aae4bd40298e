import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { chooseNextMove } from "./next-move.ts";

/** Returns the final shards of units with these loads. All start on shard 0. */
function settled(loads: readonly number[], shards: readonly number[], pinned?: number): number[] {
  const units = loads.map((load, at) => {
    return { id: String(at), shard: 0, load, mayMove: () => at !== pinned, move: async () => {} };
  });
  for (let moves = 0; ; moves++) {
    assert.ok(moves <= 3 * loads.length, `Units move back and forth: ${loads.join()}`);
    const next = chooseNextMove(units, shards);
    if (next === undefined) return units.map(({ shard }) => shard);
    Object.assign(next.unit, { shard: next.to });
  }
}

test("chooseNextMove() moves the busiest unit that fits a large gap", () => {
  assert.deepEqual(settled([50_000], [0, 1]), [0]);
  assert.deepEqual(settled([300, 300, 300], [0, 1]), [0, 0, 0]);
  assert.deepEqual(settled([9_000, 100], [0, 1]), [0, 0]);
  assert.deepEqual(settled([9_000, 5_000], [0, 1]), [1, 0]);
  assert.deepEqual(settled([9_000, 5_000], [0, 1], 0), [0, 1]);
  assert.deepEqual(settled([9_000, 5_000], []), [0, 0]);
  const eight = Array.from({ length: 8 }, () => 10_000);
  assert.deepEqual(settled(eight, [0, 1, 2, 3]).toSorted(), [0, 0, 1, 1, 2, 2, 3, 3]);
});

for (const seed of seeds(1, 30)) {
  test(`chooseNextMove() converges under any steady load, seed ${seed}`, () => {
    const random = new SeededRandom(seed);
    for (let run = 0; run < 100; run++) {
      const loads = Array.from({ length: 1 + random.below(20) }, () => random.below(200) ** 2);
      settled(loads, [0, 1, 2, 3]);
    }
  });
}
