import assert from "node:assert/strict";
import { test } from "node:test";
import {
  connectToNamespace,
  createMaps,
  entryCounts,
  versionstampCommand,
} from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("the library and RESP see the same ordered maps, also after a rename", async (t) => {
  const all = await SimulatedShards.start(t, { count: 4 });
  await createMaps(all);
  const zmap = all.engine(0).zmap("m2");
  await Promise.all([zmap.set("a", "1"), zmap.i64.increment("b", 2), zmap.d128.set("c", "1.5")]);
  await zmap.mutate("a", "APPEND_IF_FITS", "2");
  await zmap.deleteRange({ begin: "c" });
  assert.deepEqual(entryCounts(all), [0, 0, 2, 0]);
  const [first] = await zmap.range({ limit: 1 });
  assert.deepEqual(first, { key: Buffer.from("a"), value: Buffer.from("12") });
  assert.equal(String(await zmap.key("a", "first_greater_than")), "b");
  await assert.rejects(zmap.i64.get("a"), { code: "INVALID_ARGUMENT" });
  await all.engine(0).namespaces.move("m2", "other");
  await assert.rejects(zmap.get("a"), { code: "NOT_FOUND" });
  assert.equal(await (await connectToNamespace(all, "other", 1)).call("ZGET.I64 b"), "2");
});

test("a watch ends with a change, with its signal, and when its map moves", async (t) => {
  const all = await SimulatedShards.start(t, { count: 4 });
  await createMaps(all);
  const zmap = all.engine(0).zmap("m3");
  const stop = new AbortController();
  const changed = zmap.watch("a");
  const moved = (await connectToNamespace(all, "m3", 1)).call("ZWATCH b");
  const stopped = zmap.watch("c", { signal: stop.signal });
  assert.ok(await all.isPending(Promise.race([changed, moved, stopped])));
  stop.abort(new Error("Enough"));
  await assert.rejects(stopped, /Enough/);
  await zmap.set("a", "1");
  await changed;
  assert.equal(all.engine(3).shardParts.zmapWatches.count, 1);
  await all.spreadOver(2);
  assert.equal(await moved, "OK");
});

for (const count of [1, 4]) {
  for (const how of ["move", "purge"]) {
    test(`a watch fails after a ${how} of its namespace's parent: ${count} shards`, async (t) => {
      const all = await SimulatedShards.start(t, { count });
      const { namespaces } = all.engine(0);
      for (const name of ["a.b", "ab"]) await all.until(namespaces.create(name));
      const zmap = all.engine(0).zmap("a.b");
      await all.until(zmap.set("known", "1"));
      const client = await connectToNamespace(all, "a.b", count - 1);
      const failed = ["known", "missing"].map((key) =>
        assert.rejects(zmap.watch(key), { code: "NOT_FOUND" }),
      );
      const reply = client.call("MAP.WATCH known");
      const other = all.engine(0).zmap("ab").watch("k");
      assert.ok(await all.isPending(Promise.race([...failed, reply])));
      if (how === "move") await all.until(namespaces.move("a", "c"));
      else await all.until(Promise.all([namespaces.remove("a"), namespaces.purge("a")]));
      await all.until(Promise.all(failed));
      assert.match(String(await all.until(reply)), /^-(NOSUCHNAMESPACE|NAMESPACEBEINGREMOVED) /);
      await all.until(Promise.all([other, all.engine(0).zmap("ab").set("k", "1")]));
      for (let shard = 0; shard < count; shard++)
        assert.equal(all.engine(shard).shardParts.zmapWatches.count, 0);
    });
  }
}

test("a transaction can combine an ordered map with documents and events, and has one stamp", async (t) => {
  const all = await SimulatedShards.start(t, { count: 4 });
  await createMaps(all);
  const client = await connectToNamespace(all, "m2", 1);
  const other = await connectToNamespace(all, "m2", 3);
  await client.call("BUCKET.CREATE b");
  const writes = [
    versionstampCommand("a"),
    'BUCKET.INSERT b DOCS {"n":1}',
    "EVENT.PUBLISH t id IN 0 x",
  ];
  await client.pipeline("BEGIN", "ZGETRANGE x z", ...writes);
  await other.call("ZSET y 1");
  assert.match(String(await client.call("COMMIT")), /^-NOT_COMMITTED .*y/);
  const commit = "COMMIT TOKEN one RETURNING versionstamp";
  const stamp = (await client.pipeline("BEGIN", ...writes, commit)).at(-1);
  assert.deepEqual(await other.pipeline("ZGET a", commit, "BUCKET.COUNT b {}"), [
    stamp,
    stamp,
    "1",
  ]);
  const queue = [...writes, "ZGET a", commit.replace("one", "two")];
  const replies = (await client.pipeline("MULTI", ...queue, "EXEC")).at(-1) as string[];
  const next = String(await other.call("ZGET a"));
  assert.deepEqual(replies.slice(-2), [next, next]);
  assert.ok(next > String(stamp));
});
