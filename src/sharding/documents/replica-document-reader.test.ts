import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { defineBuckets } from "../../../test/support/many-buckets.ts";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { CronosError } from "../../base/errors.ts";
import { bucketDefinitionRange } from "../../models/documents/rows.ts";
import { DEFINITIONS_PER_STEP } from "./replica-document-reader.ts";

/** A slice has 32 steps under the simulated clock. */
const SLICE_DEFINITIONS = 32 * DEFINITIONS_PER_STEP;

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

/** Starts a replica of shard 0, and records the start key of each scan of bucket definitions. */
async function startNode(t: TestContext, db: BucketShards, lacked?: number) {
  const node = await ReplicaNode.start(t, db.all, 1);
  assert.ok(await node.show());
  const { links, documents } = node.router;
  t.mock.method(links, "linkToken", (shard: number) => (shard === lacked ? undefined : {}));
  const ranges = t.mock.method(node.engine.shardParts.shard.tip, "range").mock;
  const { start } = bucketDefinitionRange();
  const pages = () => {
    // Each refresh of the documents looks for the first definition.
    const calls = ranges.calls.filter(({ arguments: [, , options] }) => options?.limit !== 1);
    return calls.map(({ arguments: [from] }) => from).filter((from) => from.startsWith(start));
  };
  return {
    node,
    hasAll: () => documents.has(node.engine.openSession().context, undefined),
    pages: () => pages().length,
    scans: () => pages().filter((from) => from === start).length,
  };
}

test("a follower finds the shards of all buckets once, and again after a move", async (t) => {
  const db = await BucketShards.divided(t, 12);
  await db.move("b", 1);
  const { node, hasAll, scans } = await startNode(t, db, 2);
  for (const [at, shard] of [1, 2, 0].entries()) {
    if (at > 0) await db.move("b", shard);
    await node.catchUp();
    assert.ok(await node.show());
    assert.deepEqual([hasAll(), hasAll()], [shard !== 2, shard !== 2]);
    assert.equal(scans(), at + 1);
  }
});

test("a follower on a node with all shards reads no definitions to accept a read", async (t) => {
  const { hasAll, pages } = await startNode(t, await BucketShards.divided(t, 12));
  assert.deepEqual([hasAll(), pages()], [true, 0]);
});

for (const event of ["nothing happens", "a bucket moves away", "the follower closes"]) {
  test(`a follower that lacks a shard reads many definitions in slices while ${event}`, async (t) => {
    const db = await BucketShards.start(t, { balancer: "off" });
    await defineBuckets(db.all, { count: SLICE_DEFINITIONS + 10 });
    const { node, hasAll, pages, scans } = await startNode(t, db, 2);
    if (event === "a bucket moves away") await db.move("b0", 2);
    await db.all.time.advance(100);
    assert.deepEqual([hasAll(), hasAll()], [false, false], "the leaders answer meanwhile");
    assert.equal(pages(), SLICE_DEFINITIONS / DEFINITIONS_PER_STEP);
    if (event === "the follower closes") {
      await db.all.until(node.engine.shardParts.shard.close());
      await db.all.time.advance(10);
      return assert.equal(pages(), SLICE_DEFINITIONS / DEFINITIONS_PER_STEP);
    }
    if (event === "a bucket moves away") {
      node.catchUpNow(0);
      node.engine.refresh("keys");
    }
    for (let round = 0; round < 2; round++) {
      await db.all.time.advance(10);
      assert.equal(hasAll(), event === "nothing happens");
    }
    assert.equal(scans(), event === "nothing happens" ? 1 : 2);
  });
}
