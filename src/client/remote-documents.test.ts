/**
 * Tests document reads that lose their server. Other cases are in test/contracts/buckets.test.ts.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { connectAndLoseReply } from "../../test/support/lost-server.ts";

async function lostBucket(t: TestContext) {
  const { address, database } = await serveDatabase(t);
  await database.bucket("orders").insertOne({ _id: 1 });
  return (await connectAndLoseReply(t, address, "orders")).bucket("orders");
}

test("find() is sent to the next server if its response is lost", async (t) => {
  const bucket = await lostBucket(t);
  assert.deepEqual(await bucket.find().toArray(), [{ _id: 1 }]);
});

test("a read-only pipeline is sent to the next server if its response is lost", async (t) => {
  const bucket = await lostBucket(t);
  const pipeline = [{ $replaceWith: { $mergeObjects: ["$$ROOT", { a: 2 }] } }];
  assert.deepEqual(await bucket.aggregate(pipeline).toArray(), [{ _id: 1, a: 2 }]);
});

for (const stage of ["$out", "$merge"]) {
  test(`a pipeline with ${stage} has an unknown outcome if its response is lost`, async (t) => {
    const bucket = await lostBucket(t);
    await assert.rejects(bucket.aggregate([{ [stage]: "copies" }]).toArray(), {
      code: "UNAVAILABLE",
      message: /^Outcome of AggregateDocuments is not known: /,
      details: { outcome: "unknown" },
    });
  });
}
