/** Transactions that create buckets write their totals in advance, instead of at the commit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import { open } from "../open/open.ts";

async function openDatabase(t: TestContext) {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, buckets } = engine.documents.shardParts.parts;
  const counts = () =>
    Array.from(
      buckets.catalog.list(shard.tip),
      ({ id }) => readBucketTotals(shard.tip, id).documents,
    );
  return { engine, counts };
}

test("a commit does not compute the totals of each bucket that it creates", async (t) => {
  const { engine, counts } = await openDatabase(t);
  const merges = t.mock.method(OperationTransaction.prototype, "modify").mock;
  await engine.transactAsync(async (tx) => {
    for (let at = 0; at < 50; at++) await tx.bucket(`b${at}`).insert({});
    await tx.bucket("b0").insert({});
  });
  assert.ok(merges.callCount() < 5, `${merges.callCount()} rows were merged`);
  assert.deepEqual(counts(), [2, ...Array.from({ length: 49 }, () => 1)]);
});

test("the totals of a new bucket are right after failed statements and conflicts", async (t) => {
  const { engine, counts } = await openDatabase(t);
  let attempts = 0;
  await engine.transactAsync(async (tx) => {
    const bucket = tx.bucket("b");
    await assert.rejects(bucket.insert({ _id: [1] }));
    await bucket.insert({ _id: 1 });
    await assert.rejects(bucket.insert({ _id: 1 }));
    // The first of these inserts is a conflict. The second only changes the totals.
    if (++attempts <= 2) await engine.bucket("b").insert({ _id: 10 + attempts });
  });
  assert.equal(attempts, 2);
  assert.deepEqual(counts(), [3]);
});
