import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { createMaps, mapNamespaces } from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { Scheduler } from "../../ports/scheduler.ts";
import { ResultPages } from "../transactions/result-pages.ts";

test("local replicas serve reads of keys and ordered maps, and refuse writes", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const leader = all.engine(0);
  await createMaps(all);
  for (const key of keys) await leader.keys.set(key, "old");
  for (const name of mapNamespaces) await leader.zmap(name).set("k", name);
  const node = await ReplicaNode.start(t, all, 2);
  for (const key of keys) await leader.keys.set(key, "new");
  const { engine } = node;
  const read = async () => (await Promise.all(keys.map((key) => engine.keys.get(key)))).map(String);
  assert.deepEqual(await read(), ["old", "old", "new"]);
  assert.equal(await engine.keys.exists(...keys, "none"), 3);
  const listed = [];
  for await (const key of engine.keys.scan()) listed.push(String(key));
  assert.deepEqual(listed, keys.toSorted());
  for (const name of mapNamespaces) assert.equal(String(await engine.zmap(name).get("k")), name);

  await assert.rejects(engine.keys.set(keys[2], "stale"), /This node is a follower/);
  await assert.rejects(engine.keys.delete(...keys), /This node is a follower/);
  await node.catchUp();
  assert.ok(await node.show());
  assert.deepEqual(await read(), ["new", "new", "new"]);
});

test("a long stale read pauses, sees one state, needs no lease and arrives in pages", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, followed = "", led = ""] = all.keys();
  const values = Array.from({ length: 20_480 }, (_, at) => String(at));
  for (const key of [followed, led]) await all.until(all.engine(0).keys.list.push(key, ...values));
  const node = await ReplicaNode.start(t, all, 2);
  await all.until(all.engine(0).keys.delete(followed));
  t.mock.getter(all.engine(2).shardParts.shard, "isCurrent", () => false);
  const pages = t.mock.method(ResultPages.prototype, "page");
  const { join } = Scheduler.prototype;
  let pauses = 0;
  t.mock.method(Scheduler.prototype, "join", function (this: Scheduler) {
    const nextSlice = join.call(this);
    return () => {
      pauses++;
      node.catchUpNow(1);
      return nextSlice();
    };
  });
  for (const key of [followed, led]) {
    pauses = 0;
    assert.deepEqual((await all.until(node.engine.keys.list.range(key))).map(String), values);
    assert.ok(pauses > 0);
  }
  assert.equal(pages.mock.callCount(), 40);
});
