import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("the meta shard reports a shard that is frozen, down or unwritable", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const after = async (ms: number) => {
    await all.time.advance(ms);
    return all.shards(0).health.problem ?? "well";
  };
  assert.equal(await after(2_000), "well");
  all.processes[1]?.clock.pause();
  assert.deepEqual([await after(4_000), await after(3_000)], ["well", "Shard 1 does not answer"]);
  all.kill(1);
  assert.equal(await after(100), "Shard 1 is not running");
  await all.restart(1);
  assert.equal(await after(2_000), "well");
  for (let n = 0; n < 10; n++) all.storages[1]?.disk.failNext("write", "EIO");
  await all.until(all.connect(1).call(["SET", all.keyOn(1), "x"]));
  assert.match(await after(1_100), /^Shard 1: /);
});
