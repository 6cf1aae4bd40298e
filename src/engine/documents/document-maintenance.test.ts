import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { BsonDate } from "../../bson/types.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const index = { key: documentOf({ at: 1 }), expireAfterSeconds: 10 };

async function fixture(key = index.key) {
  const clock = new SimulatedClock();
  const database = await documentsDatabase(clock);
  const { documents, session, find } = database;
  await documents.createIndexes(session.context, "b", [{ ...index, key }]);
  const ids = async () => (await find()).map((each) => (each as { _id: number })._id);
  const advance = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { ...database, now: clock.now(), ids, advance };
}

test("a TTL index deletes documents when they expire", async () => {
  for (const key of [{ at: 1 }, { at: -1 }]) {
    const { engine, now, ids, insert, advance } = await fixture(documentOf(key));
    await insert(
      { _id: 1, at: new BsonDate(now) },
      { _id: 2, at: new BsonDate(now + 60_000) },
      { _id: 3, at: "never" },
      { _id: 4 },
      { _id: 5, at: [new BsonDate(now + 60_000), new BsonDate(now)] },
    );
    await advance(9_000);
    assert.deepEqual(await ids(), [1, 2, 3, 4, 5]);
    await advance(3_000);
    assert.deepEqual(await ids(), [2, 3, 4]);
    await advance(60_000);
    assert.deepEqual(await ids(), [3, 4]);
    await engine.close();
  }
});

test("extending the TTL during a deletion keeps the remaining documents", async () => {
  const database = await fixture();
  const { engine, documents, session, now, insert, log, advance, ids } = database;
  await insert(...numberedDocuments(1_000, () => ({ at: new BsonDate(now) })));
  await session.settled();
  log.hold();
  await advance(12_000);
  documents.changeIndex(session.context, "b", { index: "at_1", expireAfterSeconds: 100 });
  log.release();
  await advance(10);
  // One batch of deletes was already in flight.
  assert.equal((await ids()).length, 800);
  await advance(120_000);
  assert.deepEqual(await ids(), []);
  await engine.close();
});

test("large documents expire in a watched bucket", async () => {
  const { engine, documents, session, now, insert, advance, ids } = await fixture();
  const text = "x".repeat(9_000_000);
  documents.watch(session.context, { bucket: "b" });
  for (let id = 0; id < 5; id++) await insert({ _id: id, at: new BsonDate(now), text });
  await advance(15_000);
  assert.deepEqual(await ids(), []);
  await engine.close();
});

test("changes that are no longer watched are deleted after a day", async () => {
  const { engine, documents, session, insert, advance } = await fixture();
  const feed = documents.watch(session.context, { bucket: "b" });
  await insert({ _id: 1 });
  const [change] = await feed.next(1, 1_000);
  feed.close();
  const after = feed.token;
  assert.equal(change?.token, after);
  await insert({ _id: 2 });
  for (let hour = 0; hour < 26; hour++) await advance(60 * 60 * 1_000);
  assert.throws(() => documents.watch(session.context, { bucket: "b", after }), /resume/);
  await engine.close();
});

test("a write does not make maintenance visit other buckets", async (t) => {
  const { engine, documents, session, now, insert, advance } = await fixture();
  await documents.createIndexes(session.context, "idle", [index]);
  await advance(2_000);
  await insert({ _id: 1, at: new BsonDate(now + 60_000) });
  const find = t.mock.method(documents.shardParts.parts.buckets.catalog, "find");
  await advance(30_000);
  assert.deepEqual(
    find.mock.calls.map((call) => call.arguments[2]),
    ["b"],
  );
  await engine.close();
});

test("a simulated day with a watched bucket takes few timers", async (t) => {
  const clock = new SimulatedClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  documents.watch(session.context, { bucket: "b" });
  await insert({ _id: 1 });
  const timers = [t.mock.method(clock, "after"), t.mock.method(clock, "at")];
  await clock.advance(86_400_000);
  for (const { mock } of timers) assert.ok(mock.callCount() < 50, `${mock.callCount()} timers`);
  await engine.close();
});

test("expiry keeps up with a writer, and does not forget a small bucket meanwhile", async () => {
  const clock = new SimulatedClock();
  const { engine, log } = await documentsDatabase(clock);
  const [large, small] = [engine.bucket("large"), engine.bucket("small")];
  for (const each of [large, small]) await each.createIndex({ at: 1 }, { expireAfterSeconds: 1 });
  const write = () => large.insertMany(Array.from({ length: 2_000 }, () => ({ at: new Date(0) })));
  await Promise.all([write(), write(), small.insert({ at: new Date(0) })]);
  log.hold();
  await clock.advance(1_000);
  log.release();
  for (let round = 0; round < 4; round++) await write();
  const stored = [await large.countDocuments(), await small.countDocuments()] as const;
  assert.ok(stored[0] <= 4_000 && stored[1] === 0, String(stored));
  await engine.close();
});

async function dueBuckets(t: TestContext, count: number, document = {}) {
  const clock = new SimulatedClock();
  const { engine, log, documents } = await documentsDatabase(clock);
  t.after(() => engine.close());
  const buckets = Array.from({ length: count }, (_, n) => engine.bucket(`b${n}`));
  for (const bucket of buckets) {
    await bucket.createIndex({ at: 1 }, { expireAfterSeconds: 10 });
    await bucket.insert({ at: new Date(clock.now()), ...document });
  }
  const advance = (ms: number) => clock.advance(ms).then(() => waitForIdle());
  const countAll = async () => {
    const counts = await Promise.all(buckets.map((bucket) => bucket.countDocuments()));
    return counts.reduce((sum, each) => sum + each);
  };
  return { log, documents, buckets, advance, countAll };
}

test("buckets that are due together share their commits", async (t) => {
  const { log, advance, countAll } = await dueBuckets(t, 20);
  const before = log.head;
  log.hold();
  await advance(12_000);
  log.release();
  await advance(10);
  assert.equal(await countAll(), 0);
  assert.ok(log.head - before <= 3, `${log.head - before} records`);
});

test("large deletions of several buckets do not pile up in the log", async (t) => {
  const tags = Array.from({ length: 200 }, (_, n) => String(n).padEnd(500, "x"));
  const { log, documents, buckets, advance, countAll } = await dueBuckets(t, 6, { tags });
  for (const bucket of buckets) await bucket.createIndex({ tags: 1 });
  const started = t.mock.method(documents.shardParts.parts.shard, "executeUpkeep");
  log.hold();
  await advance(12_000);
  assert.equal(started.mock.callCount(), 3);
  log.release();
  await advance(10);
  assert.equal(await countAll(), 0);
});

test("all buckets expire again after their shared commit is lost", async (t) => {
  const { log, advance, countAll } = await dueBuckets(t, 20);
  log.failNext(new CronosError("IO", "The disk has failed"));
  log.hold();
  await advance(12_000);
  log.release();
  await waitForIdle();
  assert.equal(await countAll(), 20);
  await advance(10_000);
  assert.equal(await countAll(), 0);
});
