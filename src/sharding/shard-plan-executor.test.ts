import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../test/support/simulated-shards.ts";
import { withShardCount } from "./placement/plan.ts";

test("ShardPlanExecutor distributes existing keys, and resumes the move after a restart", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, spread: 1, delayMsMax: 1 });
  const keys = Array.from({ length: 900 }, (_, n) => `key:${n}`);
  await all.until(all.connect(0).pipeline(...keys.map((key) => `SET ${key} ${key}`)));
  void all.shards(0).spreadOver(3);
  while (all.keyCounts()[1] === 0) await all.time.advance(1);
  await all.restart(0, "power loss");
  assert.ok(all.shards(0).routes.map.isMoving);
  await all.spreadOver(3);
  assert.ok(all.keyCounts().every((count) => count > 250));
  assert.deepEqual(await all.until(all.connect(2).call(["MGET", ...keys])), keys);
  await all.spreadOver(1);
  assert.deepEqual(all.keyCounts(), [900, 0, 0]);
});

test("nothing reads the store of a shard that was closed at any step of a move", async (t) => {
  for (let steps = 0, isMoving = true; isMoving; steps += 2) {
    const all = await SimulatedShards.start(t, { count: 2, spread: 1, delayMsMax: 1 });
    await all.until(all.connect(0).pipeline("SET a 1", "SET b 2"));
    const { balancer } = all.shards(0);
    await all.until(
      balancer.change((plan) => withShardCount(plan, 2)),
      0,
    );
    await all.time.advance(steps);
    isMoving = balancer.isMoving;
    const reads = [];
    for (const number of [0, 1]) {
      all.shards(number).close();
      await all.until(all.engine(number).close(), 0);
      const { tip, durable } = all.engine(number).shardParts.shard;
      for (const view of [tip, durable]) {
        reads.push(t.mock.method(view, "get"), t.mock.method(view, "range"));
      }
    }
    await all.time.advance(60_000);
    assert.deepEqual(
      reads.flatMap(({ mock }) => mock.calls.map((call) => call.stack.stack)),
      [],
    );
  }
});
