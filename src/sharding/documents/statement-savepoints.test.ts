import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  BucketShards,
  cursorBatchOf,
  cursorIdOf,
  keyedDocuments,
} from "../../../test/support/sharded-buckets.ts";
import { must } from "../../base/assert.ts";
import { StatementSavepoints } from "./statement-savepoints.ts";

const good = keyedDocuments(12);
/** Incrementing `n` fails on this document, after it has succeeded on the other shards. */
const bad = { _id: 99, k: 1, n: "text" };
const increment = { $inc: { n: 1 } };
const isGood = { _id: { $lt: 99 } };

async function start(t: TestContext, key = "_id"): Promise<BucketShards> {
  const db = await BucketShards.divided(t, good.length, key);
  await db.run({ insert: "b", documents: [bad] });
  await db.run({ createIndexes: "b", indexes: [{ key: { n: 1 }, name: "n" }] });
  return db;
}

for (const key of ["_id", "k"]) {
  test(`a failed update of a bucket divided by ${key} undoes its documents, entries and changes`, async (t) => {
    const db = await start(t, key);
    const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
    const done = db.all.engine(0).transactAsync(async (tx) => {
      for (let round = 0; round < 2; round++) {
        await tx.bucket("b").updateMany(isGood, increment);
        await assert.rejects(tx.bucket("b").updateMany({}, increment), /\$inc/);
      }
    });
    await db.all.until(done);
    assert.deepEqual(await db.find("b", { hint: "n", sort: { _id: 1 } }), [
      ...good.map((each) => ({ ...each, n: 2 })),
      bad,
    ]);
    const changes = await db.run({ getMore: cursorIdOf(stream), collection: "b" });
    assert.equal(cursorBatchOf(changes).length, 2 * good.length);
  });
}

test("COMMIT stores the commands around a failed BUCKET.UPDATE, from any process", async (t) => {
  const db = await start(t);
  const key = db.all.keyOn(2);
  for (const process of [0, 1, 2]) {
    const update = `BUCKET.UPDATE b {} ${JSON.stringify(increment)}`;
    const commands = ["BEGIN", `INCR ${key}`, update, `INCR ${key}`, "COMMIT", `GET ${key}`];
    const replies = await db.all.until(db.all.connect(process).pipeline(...commands));
    assert.match(String(replies[2]), /\$inc/);
    assert.equal(replies.at(-1), String(2 * (process + 1)));
  }
  assert.deepEqual(await db.find("b"), [...good, bad]);
});

test("a failed update ends its transaction instead of undoing a concurrent write", async (t) => {
  const db = await start(t);
  const joined = t.mock.method(StatementSavepoints.prototype, "join").mock;
  const { undo } = StatementSavepoints.prototype;
  const done = db.all.engine(0).transactAsync(async (tx) => {
    t.mock.method(
      StatementSavepoints.prototype,
      "undo",
      function (this: StatementSavepoints, ...args: Parameters<typeof undo>) {
        // The library runs a transaction's calls in order, so the test writes below it.
        must(joined.calls.at(-1)).arguments[0].write((branch) => branch.delete("row"));
        return undo.apply(this, args);
      },
    );
    await assert.rejects(tx.bucket("b").updateMany({}, increment), /\$inc/);
  });
  await assert.rejects(db.all.until(done), /\$inc/);
  assert.deepEqual(await db.find("b"), [...good, bad]);
});

test("a failed update ends its transaction if a shard cannot undo statements", async (t) => {
  const db = await start(t);
  t.mock.method(db.all.shards(0).links, "shardSupports", (shard: number, name: string) => {
    return shard !== 2 || name !== "statementUndo";
  });
  const done = db.all.engine(0).transactAsync(async (tx) => {
    await assert.rejects(tx.bucket("b").updateMany({}, increment), /\$inc/);
  });
  await assert.rejects(db.all.until(done), /\$inc/);
  assert.deepEqual(await db.find("b"), [...good, bad]);
});
