import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  errorCodeOf,
  keyedDocuments,
  retryableWriteFields,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { CronosError } from "../../base/errors.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";
import type { PendingWrites } from "../../shard/batch.ts";
import { WriteProgress } from "./write-progress.ts";

const diskFull = new CronosError("DISK_FULL", "Disk is full");

/** Runs a command while shard 0 refuses writes as soon as its number of documents has changed. */
async function askWhileDiskFills(db: BucketShards, command: PlainDocument): Promise<PlainDocument> {
  const { shard } = db.all.engine(0).shardParts;
  const [before] = db.stored();
  shard.guard = () => {
    if (db.stored()[0] !== before) throw diskFull;
  };
  const reply = await db.ask(command);
  shard.guard = undefined;
  assert.equal(errorCodeOf(reply), mongoErrorCodes.OutOfDiskSpace);
  return reply;
}

for (const key of [undefined, "_id", "k"]) {
  const layout = key === undefined ? "on one shard" : `divided by ${key}`;
  test(`a failed write counts what it stored in a bucket ${layout}`, async (t) => {
    const db = await (key === undefined ? BucketShards.start(t) : BucketShards.divided(t, 0, key));
    const count = async (query = {}) => Number((await db.run({ count: "b", query }))["n"]);
    const size = 1_300;
    for (const [round, ordered] of [true, false].entries()) {
      const documents = keyedDocuments(size, round * size);
      const insert = { insert: "b", documents, ordered, ...retryableWriteFields(1, round + 1) };
      const reply = await askWhileDiskFills(db, insert);
      const stored = new Set((await db.find("b")).map(({ _id }) => _id));
      const missing = documents.flatMap(({ _id }, at) => (stored.has(_id) ? [] : [at]));
      const failed = (reply["writeErrors"] as PlainDocument[]).map(({ index }) => index);
      assert.equal(reply["n"], size - missing.length);
      assert.deepEqual(failed, ordered ? missing.slice(0, 1) : missing);
      assert.equal((await db.run(insert))["n"], size);
    }

    await db.run(updateCommand({ _id: 700 }, { $set: { a: "text", b: "text" } }));
    const updated = await db.ask(updateCommand({}, { $inc: { a: 1 } }, { multi: true }));
    const changed = await count({ a: 1 });
    assert.ok(changed > 0);
    assert.equal(errorCodeOf(updated), mongoErrorCodes.TypeMismatch);
    assert.deepEqual([updated["n"], updated["nModified"]], [changed, changed]);

    const ops = [{ update: 0, filter: {}, updateMods: { $inc: { b: 1 } }, multi: true }];
    const bulk = await db.ask({ bulkWrite: 1, ops, nsInfo: [{ ns: "global.b" }], $db: "admin" });
    assert.deepEqual([bulk["nErrors"], bulk["nModified"]], [1, await count({ b: 1 })]);

    const deleted = await askWhileDiskFills(db, { delete: "b", deletes: [{ q: {}, limit: 0 }] });
    assert.equal(deleted["n"], 2 * size - (await count()));
  });
}

test("WriteProgress leaves out refused records, and has no totals if a record is in doubt", () => {
  const progress = new WriteProgress(0);
  const recordIn = (state: PendingWrites["state"]): PendingWrites => {
    return { state, settled: Promise.resolve(), addHooks: () => {} };
  };
  progress.add(recordIn("durable"), 10);
  progress.add(recordIn("lost"), 20);
  assert.equal(progress.storedAfter(diskFull), 10);
  assert.equal(progress.storedAfter(new CronosError("IO", "Sync failed")), undefined);
  progress.add(recordIn("durable"), 30);
  assert.equal(progress.storedAfter(diskFull), undefined);
});
