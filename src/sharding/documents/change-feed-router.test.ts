/** Tests change streams whose history is on another shard than their cursor. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { moveHome } from "../../../test/support/home-histories.ts";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
} from "../../../test/support/sharded-buckets.ts";
import { schedulerOf } from "../../ports/scheduler.ts";

test("many feeds of another shard are read in slices, and each gets every change once", async (t) => {
  const db = await BucketShards.start(t, { scattersGlobal: false });
  await moveHome(db, 1);
  await db.run({ create: "b" });
  const watch = { aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} };
  const opened = await db.all.until(
    Promise.all(Array.from({ length: 600 }, () => db.send(watch, 1))),
  );
  let inTurn = 0;
  let inTurnMax = 0;
  const read = async (getMore: unknown): Promise<unknown[]> => {
    const reply = await db.send({ getMore, collection: "b", maxTimeMS: 60_000 }, 1);
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
    inTurnMax = Math.max(inTurnMax, inTurn);
    return cursorBatchOf(reply).map((each) => each["fullDocument"]);
  };
  for (const first of [0, 1]) {
    const documents = keyedDocuments(1, first);
    await db.run({ insert: "b", documents });
    await db.all.time.advance(100);
    const batches = await db.all.until(Promise.all(opened.map(cursorIdOf).map(read)));
    for (const batch of batches) assert.deepEqual(batch, documents);
  }
  assert.ok(inTurnMax < 300, `${inTurnMax} feeds have read in one turn`);
});

test("feeds that wait for their slices survive a crash of the history's shard", async (t) => {
  const db = await BucketShards.start(t, { scattersGlobal: false });
  await moveHome(db, 1);
  await db.run({ create: "b" });
  const watch = { aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} };
  const opened = await db.all.until(
    Promise.all(Array.from({ length: 400 }, () => db.send(watch, 1))),
  );
  const documents = keyedDocuments(2);
  const read = async (getMore: unknown): Promise<unknown[]> => {
    const found: unknown[] = [];
    while (found.length < documents.length) {
      const reply = await db.send({ getMore, collection: "b", maxTimeMS: 60_000 }, 1);
      assert.equal(reply["errmsg"], undefined);
      found.push(...cursorBatchOf(reply).map((each) => each["fullDocument"]));
    }
    return found;
  };
  const reads = Promise.all(opened.map(cursorIdOf).map(read));
  await db.all.time.advance(100);
  const scheduler = schedulerOf(db.all.engine(0).documents.shardParts.parts.clock);
  const slices = t.mock.method(scheduler, "join", () => () => new Promise(() => {}));
  await db.run({ insert: "b", documents: documents.slice(0, 1) }, 1);
  await db.all.time.advance(100);
  assert.ok(slices.mock.callCount() > 0);
  db.all.kill(0);
  slices.mock.restore();
  await db.all.restart(0);
  await db.run({ insert: "b", documents: documents.slice(1) }, 1);
  for (const found of await db.all.until(reads)) assert.deepEqual(found, documents);
});
