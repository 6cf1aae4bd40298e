import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardPlacement } from "../../engine/layout/placement.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { LoadBalancer, BALANCER_ROUND_MS } from "./load-balancer.ts";

/** Each unit has its own MovableUnitProvider, and starts on shard 0. Shard 3 is down. */
function balanced(loads: readonly number[], failing?: number) {
  const clock = new SimulatedClock();
  const linkTo = (shard: number) => (shard === 3 ? undefined : {});
  const links = { isClosed: false, supports: () => true, linkToken: linkTo };
  const balancer = new LoadBalancer({
    clock,
    links,
    routes: { map: new ShardPlacement() },
    owners: () => [0, 1, 2, 3],
  });
  const shards = loads.map(() => 0);
  for (const [at, load] of loads.entries()) {
    const move = async (to: number): Promise<void> => {
      if (at === failing) throw new Error("In use");
      shards[at] = to;
    };
    balancer.register({
      measure: () => [{ id: `${at}`, shard: shards[at] ?? 0, load, mayMove: () => true, move }],
    });
  }
  return { balancer, shards, round: () => clock.advance(BALANCER_ROUND_MS) };
}

test("LoadBalancer moves one unit in each round, and only while it is on", async () => {
  const { balancer, shards, round } = balanced([2_000, 2_000, 2_000]);
  for (const [mode, expected] of [
    ["off", [0, 0, 0]],
    ["new", [0, 0, 0]],
    ["on", [1, 0, 0]],
    ["on", [1, 2, 0]],
    ["on", [1, 2, 0]],
  ] as const) {
    balancer.mode = () => mode;
    await round();
    assert.deepEqual(shards, expected);
  }
});

test("a unit whose move fails does not keep others from moving", async () => {
  const { shards, round } = balanced([3_000, 2_000], 0);
  await round();
  await round();
  assert.deepEqual(shards, [0, 1]);
});

test("leastLoadedOf() compares the load", async () => {
  const { balancer, shards, round } = balanced([5_000, 0, 0, 0, 900, 0]);
  shards.splice(1, 5, 1, 1, 1, 2, 2);
  assert.equal(balancer.leastLoadedOf([0, 1, 2]), 0);
  await round();
  assert.equal(balancer.leastLoadedOf([0, 1, 2]), 1);
});
