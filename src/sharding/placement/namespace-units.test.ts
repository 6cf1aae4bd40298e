import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { BALANCER_ROUND_MS } from "./load-balancer.ts";

/**
 * Puts buckets a and b on shard 1, with 700 and 500 calls per second in the current balancer round.
 */
async function overloaded(t: TestContext) {
  const db = await BucketShards.start(t, { delayMsMax: 2 });
  const engine = db.all.engine(1);
  const session = engine.openSession();
  for (const [bucket, calls] of [
    ["a", 7_000],
    ["b", 5_000],
  ] as const) {
    await db.run({ insert: bucket, documents: keyedDocuments(5) });
    await db.move(bucket, 1);
    for (let left = calls; left > 0; left--) await engine.documents.stats(session.context, bucket);
  }
  await db.all.time.advance(BALANCER_ROUND_MS - 200 - db.all.time.monotonic());
  const shards = () =>
    engine.documents.listBuckets(session.context).flatMap(({ layout }) => layout.shards);
  return { db, shards };
}

test("the balancer moves a busy bucket, and no call fails", async (t) => {
  const { db, shards } = await overloaded(t);
  const update = { q: { _id: 0 }, u: { $inc: { k: 1 } } };
  let added = 0;
  const work = async (process: number): Promise<void> => {
    const client = db.all.connect(process);
    for (; db.all.time.monotonic() < BALANCER_ROUND_MS + 300; added += 3) {
      assert.equal((await db.send({ update: "a", updates: [update, update] }, process))["n"], 2);
      const reply = await client.call('BUCKET.UPDATE a {"_id":0} {"$inc":{"k":1}}');
      assert.ok(Array.isArray(reply), String(reply));
      assert.equal((await db.send({ count: "a" }, (process + 1) % 3))["n"], 5);
    }
  };
  await db.all.until(Promise.all([0, 1, 2].map(work)), 1);
  assert.deepEqual(shards(), [0, 1]);
  assert.deepEqual(await db.find("a", { limit: 1 }), [{ _id: 0, k: added }]);
});

test("the balancer skips a bucket that transactions use, and moves the next busiest", async (t) => {
  const { db, shards } = await overloaded(t);
  const client = db.all.connect(2);
  await db.all.until(client.pipeline("BEGIN", "BUCKET.INSERT a DOCS {}"));
  await db.all.time.advance(1_000);
  assert.deepEqual(shards(), [1, 0]);
  assert.equal(await db.all.until(client.call("COMMIT")), "OK");
});

test("with the balancer off, new buckets stay on shard 0", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  for (const insert of "abc") await db.run({ insert, documents: keyedDocuments(1) }, 1);
  assert.deepEqual(db.stored(), [3, 0, 0]);
});

/** Puts the namespaces on shard 1, and runs a balancer round with 600 operations/s on each item. */
async function balancedTenants(t: TestContext, count: number, commands: readonly string[]) {
  const { all, names, request, connect, settled, shardsOf } = await startTenants(t, count);
  for (const [at, namespace] of names.entries()) {
    await request({ kind: "move namespace", namespace, shard: 1 });
    await settled();
    await all.until((await connect(namespace)).pipeline(...commands));
    const { documents, shardParts } = all.engine(1);
    const session = shardParts.openSession();
    session.enterNamespace(namespace);
    for (let left = 6_000; left > 0; left--) await documents.stats(session.context, "x");
    shardParts.topics.model.onPublished?.(
      all.shards(0).topics.places.find(at + 1, "x")?.id ?? 0,
      6_000,
    );
  }
  await all.time.advance(BALANCER_ROUND_MS);
  await settled();
  return names.map((name) => shardsOf(name)).sort();
}

test("the balancer moves whole namespaces, and never separates what transactions use", async (t) => {
  const order = ["BUCKET.INSERT x DOCS {}", "EVENT.PUBLISH x 1 IN 0 x"];
  assert.deepEqual(await balancedTenants(t, 2, ["BEGIN", ...order, "COMMIT"]), ["0000", "1111"]);
  assert.deepEqual(await balancedTenants(t, 1, ["BEGIN", ...order, "COMMIT"]), ["1111"]);
  assert.deepEqual(await balancedTenants(t, 1, ["MULTI", ...order, "EXEC"]), ["1111"]);
  assert.deepEqual(await balancedTenants(t, 1, order), ["1101"]);
});
