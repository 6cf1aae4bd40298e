import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { CronosError } from "../../base/errors.ts";

test("ShardVerifier reads each shard to its end, and reports which shard is corrupt", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { verifier: readBack } = all.shards(0);
  const { shard } = all.engine(2).shardParts;
  await shard.execute((tx) => {
    for (let n = 0; n < 20; n++) tx.put(`~${n}`, Buffer.alloc(500_000));
  });
  const read = (goesOn = () => true) => all.until(readBack.verifyOthers(goesOn));
  assert.deepEqual([await read(), await read(() => false)], [true, false]);
  const view = shard.current;
  const range = view.range.bind(view);
  t.mock.method(view, "range", function* (...args: Parameters<typeof range>) {
    for (const row of range(...args)) {
      if (row[0] === "~9") throw new CronosError("CORRUPTION", "Row ~9 is damaged");
      yield row;
    }
  });
  await assert.rejects(read(), { code: "CORRUPTION", message: "Shard 2: Row ~9 is damaged" });
  all.kill(1);
  await all.settle();
  await assert.rejects(read(), { code: "UNAVAILABLE" });
});
