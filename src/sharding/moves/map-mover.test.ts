import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  connectToNamespace,
  createMaps,
  entryCounts,
  versionstampCommand,
} from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { versionOfCommitStamp } from "../../shard/stamps.ts";
import { withShardCount } from "../placement/plan.ts";
import { slotMapKey, shardPlanKey } from "../../engine/layout/rows.ts";

const ENTRIES = 3_000;

/** Shard 0 starts with all slots, and with an ordered map that belongs on shard 2 of 4. */
async function filled(t: TestContext): Promise<SimulatedShards> {
  const all = await SimulatedShards.start(t, { count: 4, spread: 1, delayMsMax: 1 });
  await createMaps(all);
  await all.engine(0).transact((tx) => {
    for (let n = 0; n < ENTRIES; n++) tx.zmap("m2").set(`k${n}`, "value");
  });
  return all;
}

async function untilCopying(all: SimulatedShards): Promise<void> {
  void all.shards(0).spreadOver(4);
  while (entryCounts(all)[2] === 0) await all.time.advance(1);
}

test("a map moves while it is written to, and no command fails", async (t) => {
  const all = await filled(t);
  const client = await connectToNamespace(all, "m2", 1);
  await untilCopying(all);
  let count = 0;
  for (; all.shards(0).balancer.isMoving; count++) {
    assert.equal(await all.until(client.call("ZINC.I64 a 1"), 1), "OK");
  }
  assert.ok(count > 3);
  assert.equal(await all.until(client.call("ZGET.I64 a")), String(count));
  assert.deepEqual(entryCounts(all), [0, 0, ENTRIES + 1, 0]);
});

for (const killed of [0, 2]) {
  test(`a map is complete if shard ${killed} is killed as the map arrives`, async (t) => {
    const all = await filled(t);
    await untilCopying(all);
    await all.engine(0).zmap("m2").delete("k0");
    while (!all.shards(0).routes.map.isMoving) await all.time.advance(1);
    await all.restart(killed, "power loss");
    const client = await connectToNamespace(all, "m2", 3);
    assert.deepEqual(await all.until(client.pipeline("ZGET k0", "ZGET k999")), [
      undefined,
      "value",
    ]);
    await all.spreadOver(4);
    assert.deepEqual(entryCounts(all), [0, 0, ENTRIES - 1, 0]);
  });
}

test("the copy for an abandoned plan is removed", async (t) => {
  const all = await filled(t);
  await untilCopying(all);
  await all.shards(0).balancer.change((plan) => withShardCount(plan, 1));
  await all.restart(0);
  await all.spreadOver(1);
  assert.deepEqual(entryCounts(all), [ENTRIES, 0, 0, 0]);
});

test("stamps and versions grow when a map moves to a shard with a shorter log", async (t) => {
  const all = await filled(t);
  for (let n = 0; n < 100; n++) await all.engine(0).zmap().set("k", "v");
  let last = "";
  for (const count of [1, 4, 4, 2, 1]) {
    await all.spreadOver(count);
    await all.restart(2, "power loss");
    const client = await connectToNamespace(all, "m2");
    const answers = await all.until(client.pipeline(versionstampCommand("s"), "ZGET s"));
    const stamp = String(answers[1]);
    assert.ok(stamp > last);
    const version = Number(await all.until(client.call("GETREADVERSION")));
    assert.ok(version >= versionOfCommitStamp(Buffer.from(stamp, "latin1")));
    last = stamp;
  }
});

test("maps that were all stored on the meta shard are read there, and then move", async (t) => {
  const all = await filled(t);
  const { map } = all.shards(0).routes;
  const old = { ...map.evenlyOver([0, 1, 2, 3]).toJSON(), version: map.version + 1 };
  const stored = all.engine(0).shardParts.shard.execute((tx) => {
    tx.put(slotMapKey, encodeJsonRowValue(old));
    tx.delete(shardPlanKey);
  });
  await all.until(stored);
  for (const shard of [0, 1, 2, 3]) await all.restart(shard);
  const client = await connectToNamespace(all, "m2", 2);
  assert.equal(await all.until(client.call("ZGET k7")), "value");
  await all.until(all.shards(0).balancer.whenReached());
  assert.deepEqual(entryCounts(all), [0, 0, ENTRIES, 0]);
});

test("a map counts once for its quota, wherever it is", async (t) => {
  const all = await filled(t);
  const subject = { kind: "namespaces", name: "m2" } as const;
  await all.until(all.engine(0).limits.set(subject, { storageBytes: 50_000 }));
  await all.time.advance(2_000);
  await all.spreadOver(4);
  await all.time.advance(2_000);
  const client = await connectToNamespace(all, "m2");
  const set = (bytes: number) => all.until(client.call(["ZSET", "a", "x".repeat(bytes)]));
  assert.equal(await set(1_000), "OK");
  assert.match(String(await set(10_000)), /^-OOM /);
  await all.until(client.call("ZDELRANGE * *"));
  await all.time.advance(2_000);
  assert.equal(await set(40_000), "OK");
});
