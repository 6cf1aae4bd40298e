import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { commitDecisionPrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";

test("CommitDecisionStore keeps a row until no shard has the transaction prepared", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, , c] = all.keys();
  const rows = () =>
    rowsWithPrefix(all.engine(0).shardParts.shard.tip, commitDecisionPrefix).length;
  await all.connect(0).call(`MSET ${a} 1 ${c} 1`);
  all.kill(2);
  await all.time.advance(5_000);
  await all.restart(0);
  assert.equal(rows(), 1);
  await all.restart(2);
  await all.time.advance(2_000);
  assert.equal(rows(), 0);
});
