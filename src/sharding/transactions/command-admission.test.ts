import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { slotMapKey } from "../../engine/layout/rows.ts";

test("a transaction does not treat a key that has just moved here as missing", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, spread: 1 });
  const client = all.connect(0);
  await client.call("SET a 1");
  const { shard } = all.engine(0).shardParts;
  const { map } = all.shards(0).routes;
  const moving = map.towards(map.evenlyOver([0, 1]));
  await shard.execute((tx) => tx.put(slotMapKey, Buffer.from(JSON.stringify(moving))));
  await client.call("BEGIN");
  assert.match(String(await client.call("GET a")), /^-NOT_COMMITTED .*other shards/);
  assert.deepEqual(await client.pipeline("BEGIN", "GET a", "COMMIT"), ["OK", "1", "OK"]);
});
