import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { createMaps, mapNamespaces } from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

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
