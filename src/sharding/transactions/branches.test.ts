import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("a branch ends with its client, and with the process of its client", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const open = async () => (await all.engine(2).stats()).transactionsOpen;
  const [first, second] = [all.connect(0), all.connect(1)];
  await Promise.all([first.call("BEGIN"), second.call("BEGIN")]);
  assert.equal(await open(), 2);
  first.close();
  await all.settle();
  assert.equal(await open(), 1);
  all.kill(1);
  await all.settle();
  assert.equal(await open(), 0);
});
