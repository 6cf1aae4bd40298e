import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { CronosError } from "../../base/errors.ts";

test("a follower reads documents from the replicas on its node, and refuses writes", async (t) => {
  const db = await BucketShards.divided(t, 12);
  const node = await ReplicaNode.start(t, db.all, 1);
  const bucket = node.engine.bucket("b");
  assert.ok(await node.show());
  assert.deepEqual(await db.all.until(bucket.find({}).toArray()), keyedDocuments(12));
  await assert.rejects(db.all.until(bucket.deleteMany({})));
  assert.deepEqual(await db.find("b"), keyedDocuments(12));

  await db.move("b", 2);
  await node.catchUp(2);
  const counted = bucket.count({});
  assert.ok(await db.all.isPending(counted), "the copies disagree");
  await node.catchUp(0);
  assert.equal(await db.all.until(counted), 12);

  await db.run({ insert: "b", documents: keyedDocuments(1, 12) });
  const connect = () => Promise.reject(new CronosError("UNAVAILABLE", "It was passed on"));
  const route = {
    connect,
    address: undefined,
    hasRows: true,
    isPartial: true,
    refresh: () => undefined,
  };
  const leader = { ...route, catchUp: async () => true, refreshAllShards: async () => true };
  const client = await node.connect(0, { leader });
  assert.deepEqual(await db.all.until(client.pipeline("READONLY", "BUCKET.COUNT b")), ["OK", "12"]);
  await node.catchUp();
  assert.equal(await db.all.until(client.call("BUCKET.COUNT b")), "13");
});

test("a follower finds the shards of all buckets once, and again after a move", async (t) => {
  const db = await BucketShards.divided(t, 12);
  await db.move("b", 1);
  const node = await ReplicaNode.start(t, db.all, 1);
  assert.ok(await node.show());
  const { links, documents } = node.router;
  const hasAll = () => documents.has(node.engine.openSession().context, undefined);
  t.mock.method(links, "linkToken", (shard: number) => (shard === 2 ? undefined : {}));
  const lists = t.mock.method(node.engine.documents.shardParts.parts.buckets.catalog, "list");
  for (const [at, shard] of [1, 2, 0].entries()) {
    if (at > 0) await db.move("b", shard);
    await node.catchUp();
    assert.ok(await node.show());
    assert.deepEqual([hasAll(), hasAll()], [shard !== 2, shard !== 2]);
    assert.equal(lists.mock.callCount(), at + 1);
  }
});
