import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("a branch ends with its client, and with the process of its client", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const open = async () => (await all.engine(2).stats()).transactionsOpen;
  const first = all.connect(0);
  const second = all.connect(1);
  await Promise.all([first.call("BEGIN"), second.call("BEGIN")]);
  assert.equal(await open(), 0);
  await Promise.all([first, second].map((client) => client.call(`GET ${all.keyOn(2)}`)));
  assert.equal(await open(), 2);
  first.close();
  await all.settle();
  assert.equal(await open(), 1);
  all.kill(1);
  await all.settle();
  assert.equal(await open(), 0);
});

test("a forwarded call fails if the rollback of its transaction has overtaken it", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const key = all.keyOn(2);
  const { branches, routes } = all.shards(0);
  const coordinator = all.shards(0).coordinate(all.engine(0).openSession());
  await all.until(coordinator.begin());
  const request = {
    namespace: "global",
    assumed: undefined,
    transaction: coordinator.transactionId,
    version: routes.map.version,
    keys: [key],
    isWrite: true,
    name: "call",
    args: ["set", [key, "1"]],
  } as const;
  coordinator.rollback();
  const late = branches.service.call(2, "operate", coordinator.client, request);
  await assert.rejects(all.until(late), { code: "CONFLICT" });
  assert.deepEqual(all.keyCounts(), [0, 0, 0]);
});
