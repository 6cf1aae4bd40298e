/** By default, the changes of all namespaces have one order, wherever their homes are. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { moveHome, openStream, settleMoves } from "../support/home-histories.ts";
import { BucketShards } from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";

/** Watches a collection on shard 1 and a database on shard 2, and inserts into them in turn. */
async function watchTwoHomes(t: TestContext) {
  const db = await BucketShards.start(t, { scattersGlobal: false, delayMsMax: 2 });
  for (const [at, $db] of ["global", "other"].entries()) {
    await db.run({ create: "b", $db });
    await moveHome(db, at + 1, $db);
  }
  const watchOther = (start = {}) => openStream(db, start, { aggregate: 1, $db: "other" });
  const watchAll = (start: PlainDocument) =>
    openStream(db, { allChangesForCluster: true, ...start }, { aggregate: 1, $db: "admin" });
  const streams = [await openStream(db), await watchOther()];
  await settleMoves(db);
  const times: unknown[] = [];
  for (const [_id, $db] of ["global", "other", "global", "other"].entries()) {
    times.push((await db.run({ insert: "b", documents: [{ _id }], $db }, 1))["operationTime"]);
    await settleMoves(db);
  }
  for (const stream of streams) await stream.read();
  const tokens = streams.map(({ events }) => events[0]?.["_id"]);
  return { db, watchOther, watchAll, times, tokens };
}

test("the first stream of all namespaces can start in the past", async (t) => {
  const { watchAll, times } = await watchTwoHomes(t);
  assert.deepEqual(await (await watchAll({ startAtOperationTime: times[1] })).read(), [1, 2, 3]);
});

test("streams of a collection, a database and all namespaces accept each other's tokens", async (t) => {
  const { db, watchOther, watchAll, tokens } = await watchTwoHomes(t);
  assert.deepEqual(await (await watchOther({ resumeAfter: tokens[0] })).read(), [1, 3]);
  const all = await watchAll({ resumeAfter: tokens[0] });
  assert.deepEqual(await all.read(), [1, 2, 3]);
  assert.deepEqual(await (await watchAll({ resumeAfter: tokens[1] })).read(), [2, 3]);
  const resumeAfter = all.events[0]?.["_id"];
  assert.deepEqual(await (await openStream(db, { resumeAfter })).read(), [2]);
  assert.deepEqual(await (await watchOther({ resumeAfter })).read(), [3]);
});

test("a stream that is read at the home outlasts a restart of shard 0", async (t) => {
  const { db, tokens } = await watchTwoHomes(t);
  const stream = await openStream(db, { resumeAfter: tokens[0] });
  db.all.kill(0);
  await db.run({ insert: "b", documents: [{ _id: 4 }] }, 1);
  await db.all.restart(0);
  await settleMoves(db);
  assert.deepEqual(await stream.read(), [2, 4]);
});
