import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

/**
 * Restores shard 1's disk to its state before the last writes. `between` lets the other shards
 * learn of those writes first.
 */
async function setBack(t: TestContext, between: (all: SimulatedShards) => Promise<unknown>) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const storage = must(all.storages[1]);
  const copy = await all.copyOf(1);
  await all.connect(1).call(`SET ${all.keyOn(1)} 1`);
  await all.until(between(all));
  all.kill(1);
  all.storages[1] = copy;
  return { all, storage };
}

const ways = {
  "an orderly stop": (all: SimulatedShards) => all.shards(1).reportLogEnd(),
  "a restart": (all: SimulatedShards) => all.restart(1),
};

for (const [name, between] of Object.entries(ways)) {
  test(`a copy from before ${name} is refused, however often it starts`, async (t) => {
    const { all, storage } = await setBack(t, between);
    for (let tries = 0; tries < 8; tries++) {
      await assert.rejects(all.until(all.open(1)), /Shard 1 is an older copy: its log ends at/);
      all.kill(1);
    }
    all.storages[1] = storage;
    await all.restart(1);
    assert.equal(await all.until(all.connect(2).call(`GET ${all.keyOn(1)}`)), "1");
  });
}

test("an outdated meta shard does not delete namespaces on the other shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const storage = must(all.storages[0]);
  const copy = await all.copyOf(0);
  const commands = ["NAMESPACE USE n", `GET ${all.keyOn(1)}`];
  await all.connect(0).pipeline("NAMESPACE CREATE n", "NAMESPACE USE n", `SET ${all.keyOn(1)} 1`);
  await all.until(all.shards(0).reportLogEnd());
  for (const shard of [0, 1]) all.kill(shard);
  all.storages[0] = copy;
  await all.until(all.open(0));
  await assert.rejects(all.until(all.open(1)), /Shard 0 is an older copy/);
  assert.match(String(await all.connect(0).call("PING")), /older copy/);
  for (const shard of [0, 1]) all.kill(shard);
  all.storages[0] = storage;
  for (const shard of [0, 1]) await all.restart(shard);
  assert.deepEqual(await all.until(all.connect(1).pipeline(...commands)), ["OK", "1"]);
});

test("a new shard that reuses a removed shard's number is not taken for an older copy", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  for (let n = 0; n < 30; n++) await all.connect(2).call(`INCR ${all.keyOn(2)}`);
  await all.spreadOver(2);
  await all.until(all.shards(2).reportLogEnd());
  all.kill(2);
  all.storages[2] = all.newStorage();
  await all.restart(2);
  await all.restart(2, "power loss");
  await all.spreadOver(3);
  assert.deepEqual(all.shards(2).links.others, [0, 1]);
});

test("a shard that loses unsynced writes in a power loss is not taken for an older copy", async (t) => {
  const settings = { fsyncMode: "periodic", flushIntervalMs: 60_000 } as const;
  const all = await SimulatedShards.start(t, { count: 2, settings });
  for (let round = 0; round < 4; round++) {
    await all.connect(1).call(`INCR ${all.keyOn(1)}`);
    await all.until(round % 2 === 0 ? all.shards(1).reportLogEnd() : all.restart(1));
    await all.restart(1, "power loss");
  }
});

test("meeting a shard of another database does not make the right shard look outdated", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const other = await SimulatedShards.start(t, { count: 2, seed: 2 });
  await other.time.advance(1_000);
  for (let n = 0; n < 30; n++)
    await other.connect(0).call(["MSET", ...other.keys().flatMap((key) => [key, "1"])]);
  for (const shard of [0, 1]) await other.until(other.shards(shard).reportLogEnd());
  all.kill(1);
  const [storage] = all.storages.splice(1, 1, await other.copyOf(1));
  await assert.rejects(all.until(all.open(1)), /does not belong/);
  all.kill(1);
  all.storages[1] = must(storage);
  await all.restart(1);
});
