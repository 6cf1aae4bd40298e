import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { sleep } from "../../ports/sleep.ts";

const deletes = keyedDocuments(12).map(({ k }) => ({ q: { k }, limit: 1 }));

for (const layout of [1, "_id"]) {
  test(`the statements of a command wait for the disk together (layout ${layout})`, async (t) => {
    const db = await BucketShards.divided(t, 12);
    await db.move("b", layout);
    const release = db.holdSyncs(1);
    const answer = db.send({ delete: "b", deletes }, 2);
    await db.all.until(sleep(db.all.time, 100), 1);
    assert.deepEqual(db.stored(), [0, 0, 0]);
    assert.ok(await db.all.isPending(answer));
    release();
    assert.equal((await db.all.until(answer))["n"], 12);
  });
}

test("a batch fails if one of its shards stops before the sync", async (t) => {
  const db = await BucketShards.divided(t, 12);
  db.holdSyncs(1);
  const answer = db.send({ delete: "b", deletes }, 2);
  await db.all.until(sleep(db.all.time, 100), 1);
  await db.all.restart(1);
  assert.equal((await db.all.until(answer))["errmsg"], lostResponseError().message);
});

test("an unacknowledged write does not wait for the disk", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  db.holdSyncs(1);
  await db.run({ insert: "b", documents: keyedDocuments(3), writeConcern: { w: 0 } }, 2);
  assert.deepEqual(db.stored(), [0, 3, 0]);
});
