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
