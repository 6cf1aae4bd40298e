import assert from "node:assert/strict";
import { test } from "node:test";
import {
  batchOf,
  BucketShards,
  cursorIdOf,
  numbered,
} from "../../../test/support/spread-buckets.ts";
import type { Plain } from "../../../test/support/spread-buckets.ts";
import { changeKey } from "../../models/documents/rows.ts";

test("a change stream keeps its order and its resume tokens across moves and restarts", async (t) => {
  const db = await BucketShards.start(t);
  const open = (options: Plain) => {
    return db.run({ aggregate: "b", pipeline: [{ $changeStream: options }], cursor: {} }, 1);
  };
  const resumeAfter = ((await open({}))["cursor"] as Plain)["postBatchResumeToken"];
  for (const [round, to] of [1, "_id", 2, "k"].entries()) {
    await db.run({ insert: "b", documents: numbered(1, 5 * round) }, 2);
    await db.run({ insert: "b", documents: numbered(4, 5 * round + 1) }, 2);
    await db.move("b", to);
    await db.all.restart(round % 3);
  }
  await db.run({ drop: "b" });
  const events = batchOf(await open({ resumeAfter }));
  const shown = events.map((each) => each["fullDocument"] ?? each["operationType"]);
  assert.deepEqual(shown, [...numbered(20), "drop"]);
  assert.deepEqual(db.stored(changeKey(0)).slice(1), [0, 0]);
});

test("a read sees a change that a change stream has already reported", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
  const release = db.holdSyncs(1);
  void db.send({ insert: "b", documents: numbered(1) });
  assert.equal(batchOf(await db.run({ getMore: cursorIdOf(stream), collection: "b" })).length, 1);
  const reads = Promise.all([0, 1, 2].map((process) => db.send({ find: "b" }, process)));
  await db.all.settle();
  release();
  for (const read of await db.all.until(reads)) assert.deepEqual(batchOf(read), numbered(1));
});
