import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../test/support/simulated-shards.ts";

test("Balancer spreads old keys, and goes on with that after a restart", async (t) => {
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
