/** A namespace's change history is at its home, and moves with it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readChangesFrom } from "../../src/models/documents/changes.ts";
import { historyChangePrefix, historyRows } from "../../src/models/documents/rows.ts";
import {
  historyShardOf,
  moveHome,
  openStream,
  settleMoves,
  startAtHome,
  streamCommand,
} from "../support/home-histories.ts";
import { errorCodeOf, keyedDocuments } from "../support/sharded-buckets.ts";
import type { BucketShards, PlainDocument } from "../support/sharded-buckets.ts";

const everywhere = [{ allChangesForCluster: true }, { aggregate: 1, $db: "admin" }] as const;
const HOUR_MS = 3_600_000;

function insert(db: BucketShards, _id: number | string, other: PlainDocument = {}) {
  return db.run({ insert: "b", documents: [{ _id }], ...other }, 1);
}

function numbers(count: number): number[] {
  return [...Array(count).keys()];
}

test("watched writes and their stream need no other shard than the home", async (t) => {
  const db = await startAtHome(t, 1);
  const stream = await openStream(db);
  await settleMoves(db);
  await insert(db, 0);
  assert.deepEqual(await stream.read(), [0]);
  await settleMoves(db);
  assert.deepEqual(
    await db.recordsOf(() => db.send({ insert: "b", documents: [{ _id: 1 }] }, 1)),
    [0, 1, 0],
  );
  db.all.kill(0);
  db.all.kill(2);
  await insert(db, 2);
  assert.deepEqual(await stream.read(), [0, 1, 2]);
});

test("every resume token stays valid through moves, restarts and a drain", async (t) => {
  const db = await startAtHome(t, 0);
  const other = { $db: "other" };
  await db.run({ create: "b", ...other });
  await moveHome(db, 0, "other");
  const neighbor = await openStream(db, {}, other);
  const stream = await openStream(db);
  for (const [round, home] of [1, 2, 0, 2].entries()) {
    await insert(db, 2 * round, other);
    await insert(db, round);
    await insert(db, 2 * round + 1, other);
    assert.deepEqual(await stream.read(), numbers(round + 1));
    await moveHome(db, home);
    assert.equal(historyShardOf(db), home);
    assert.deepEqual(
      db.stored(historyChangePrefix).map((rows) => rows > 0),
      numbers(3).map((it) => it === home),
    );
    if (home !== 0) await db.all.restart(home, "power loss");
  }
  assert.deepEqual(await neighbor.read(), numbers(8));
  const shared = [...readChangesFrom(db.all.engine(0).shardParts.shard.tip, 0)];
  assert.ok(shared.every(({ namespace }) => namespace !== "global"));
  await db.all.spreadOver(1);
  assert.deepEqual(db.stored(historyChangePrefix).slice(1), [0, 0]);
  await db.run({ drop: "b" });
  const tokens = [stream.start, ...stream.events.map((event) => event["_id"])];
  assert.deepEqual(await stream.read(), [...numbers(4), "drop", "invalidate"]);
  for (const [at, resumeAfter] of tokens.entries()) {
    const resumed = await openStream(db, { resumeAfter });
    await resumed.read();
    assert.deepEqual(resumed.events, stream.events.slice(at));
  }
});

test("a client's writes to several shards keep their order, and barely wait, while the history moves", async (t) => {
  const db = await startAtHome(t, 0);
  await db.divide("b");
  const stream = await openStream(db);
  let count = 0;
  for (const home of [1, 2, 0]) {
    void db.all.shards(0).balancer.moveNamespace("global", home);
    while (historyShardOf(db) !== home) {
      const began = db.all.time.now();
      await insert(db, count++);
      assert.ok(db.all.time.now() - began < 200 && count < 2_000);
    }
  }
  assert.deepEqual(await stream.read(), numbers(count));
});

test("two shards that send changes to each other do not wait for each other", async (t) => {
  const db = await startAtHome(t, 1);
  await db.divide("b");
  await db.run({ shardCollection: "other.b", key: { _id: 1 }, $db: "admin" });
  const scopes = [{}, { $db: "other" }];
  for (const scope of scopes) await openStream(db, {}, scope);
  await moveHome(db, 2, "other");
  assert.deepEqual([historyShardOf(db), historyShardOf(db, "other")], [1, 2]);
  const began = db.all.time.now();
  const write = { insert: "b", documents: keyedDocuments(30), ordered: false };
  await db.all.until(Promise.all(scopes.map((scope) => db.send({ ...write, ...scope }))));
  assert.ok(db.all.time.now() - began < 200);
});

test("a stream of all namespaces has each change once, and later streams can start in the past", async (t) => {
  const db = await startAtHome(t, 1);
  await db.run({ create: "c" });
  const own = await openStream(db);
  await settleMoves(db);
  const early = await insert(db, 0);
  const tooEarly = { ...everywhere[0], startAtOperationTime: early["operationTime"] };
  assert.equal(
    (await db.ask(streamCommand(tooEarly, everywhere[1])))["codeName"],
    "ChangeStreamHistoryLost",
  );
  const all = await openStream(db, ...everywhere);
  await insert(db, 1);
  await insert(db, 2, { $db: "other" });
  const { operationTime } = await insert(db, 3, { insert: "c" });
  await moveHome(db, 2);
  const late = await openStream(db, { startAtOperationTime: operationTime }, { aggregate: "c" });
  await insert(db, 4, { insert: "c" });
  await db.run({ renameCollection: "global.b", to: "other.d", $db: "admin" });
  assert.deepEqual(await all.read(), [1, 2, 3, 4, "rename"]);
  assert.deepEqual(await own.read(), [0, 1, "rename", "invalidate"]);
  assert.deepEqual(await late.read(), [3, 4]);
  const foreign = streamCommand({ resumeAfter: all.events[0]?.["_id"] });
  assert.equal((await db.ask(foreign))["codeName"], "ChangeStreamHistoryLost");
});

test("a large transaction's changes reach the histories of their namespaces", async (t) => {
  const db = await startAtHome(t, 1);
  await db.run({ create: "b", $db: "other" });
  await moveHome(db, 1, "other");
  const streams = [await openStream(db), await openStream(db, {}, { $db: "other" })];
  await settleMoves(db);
  const tx = db.transaction(1);
  for (const $db of ["global", "other"])
    await tx.ask({ insert: "b", documents: keyedDocuments(1_500), $db });
  await tx.commit();
  await moveHome(db, 2);
  for (const stream of streams) assert.deepEqual(await stream.read(), numbers(1_500));
});

for (const victim of [0, 1, 2]) {
  test(`a history's move continues after shard ${victim} has lost power at any step`, async (t) => {
    for (let ms = 0; ms < 24; ms += 4) {
      const db = await startAtHome(t, 0);
      await db.divide("b");
      const { start: resumeAfter } = await openStream(db);
      const moveOf = () =>
        db.all.engine(0).documents.shardParts.parts.changes.histories.of("global");
      for (const home of [1, 2]) {
        await db.run({ insert: "b", documents: keyedDocuments(6, 6 * (home - 1)) });
        void db.all.shards(0).balancer.moveNamespace("global", home);
        for (let left = 5_000; left > 0 && moveOf()?.to !== home; left--)
          await db.all.time.advance(1);
        await db.all.time.advance(ms);
        await db.all.restart(victim, "power loss");
        db.all.shards(0).balancer.resume();
        await settleMoves(db);
        assert.equal(historyShardOf(db), home);
      }
      assert.deepEqual(await (await openStream(db, { resumeAfter })).read(), numbers(12));
    }
  });
}

test("a history is kept while it is watched, and leaves no rows a day later", async (t) => {
  const db = await startAtHome(t, 1);
  const pass = async (hours: number): Promise<void> => {
    for (const life of db.all.processes) life?.clock.pause();
    await db.all.time.advance(hours * HOUR_MS);
    for (const life of db.all.processes) life?.clock.resume();
    await settleMoves(db);
  };
  await openStream(db);
  await settleMoves(db);
  await pass(20);
  const { start: resumeAfter } = await openStream(db);
  await settleMoves(db);
  await pass(20);
  await insert(db, 0);
  await db.run({ drop: "b" });
  assert.deepEqual(await (await openStream(db, { resumeAfter })).read(), [0, "drop", "invalidate"]);
  await settleMoves(db);
  await pass(26);
  assert.equal(historyShardOf(db), undefined);
  for (const kind of [historyChangePrefix, historyRows(0).headKey])
    assert.deepEqual(db.stored(kind), [0, 0, 0]);
  assert.equal(
    (await db.ask(streamCommand({ resumeAfter })))["codeName"],
    "ChangeStreamHistoryLost",
  );
});

test("a feed in another process outlasts a clean stop of its history's shard", async (t) => {
  const db = await startAtHome(t, 1);
  const engine = db.all.engine(0);
  const opened = engine.documents.openFeed(engine.openSession().context, { bucket: "b" });
  const read = (await db.all.until(Promise.resolve(opened))).next(1, Infinity);
  await settleMoves(db);
  db.all.engine(1).documents.shardParts.parts.signal.close();
  await db.all.time.advance(5);
  await db.all.restart(1);
  await insert(db, 7);
  assert.equal((await db.all.until(read))[0]?.id, 7);
});

for (const [name, process] of Object.entries({ "the history's": 0, another: 1 })) {
  test(`a quiet feed in ${name} process follows a move after other changes were pruned`, async (t) => {
    const db = await startAtHome(t, 0);
    await openStream(db);
    const engine = db.all.engine(process);
    const opened = engine.documents.openFeed(engine.openSession().context, { bucket: "quiet" });
    const read = (await db.all.until(Promise.resolve(opened))).next(1, Infinity);
    const firstId = read.then(([change]) => change?.id, String);
    await insert(db, 1);
    for (let second = 0; second < 20; second++) await db.all.time.advance(1_000);
    const { shard, changes } = db.all.engine(0).documents.shardParts.parts;
    await db.all.until(shard.execute((tx) => changes.prune(tx, Infinity)));
    await moveHome(db, 2);
    await insert(db, 7, { insert: "quiet" });
    assert.deepEqual([historyShardOf(db), await db.all.until(firstId)], [2, 7]);
  });
}

test("a long read of a feed on shards ends at its timeout", async (t) => {
  const db = await startAtHome(t, 1);
  const engine = db.all.engine(0);
  const opened = engine.documents.openFeed(engine.openSession().context, { bucket: "b" });
  const feed = await db.all.until(Promise.resolve(opened));
  let found: unknown;
  void feed.next(1, 40_000).then((changes) => (found = changes));
  for (let step = 0; step < 399; step++) await db.all.time.advance(100);
  assert.equal(found, undefined);
  for (let step = 0; step < 10; step++) await db.all.time.advance(100);
  assert.deepEqual(found, []);
});

test("BUCKET.WATCH waits at the home, also through a move", async (t) => {
  const db = await startAtHome(t, 1);
  const client = db.all.connect(2);
  const waiting = client.call("BUCKET.WATCH b");
  await settleMoves(db);
  await moveHome(db, 2);
  await insert(db, "first");
  const [token, changes] = (await db.all.until(waiting)) as [string, unknown];
  assert.match(String(changes), /first/);
  db.all.kill(0);
  await db.all.until(client.call('BUCKET.INSERT b DOCS {"_id":"second"}'));
  assert.match(String(await db.all.until(client.call(`BUCKET.WATCH b AFTER ${token}`))), /second/);
});

test("a history counts towards its quota once, until its bucket is dropped", async (t) => {
  const db = await startAtHome(t, 0);
  const quota = { kind: "namespaces", name: "global" } as const;
  await db.all.until(db.all.engine(0).limits.set(quota, { storageBytes: 290_000 }));
  const stream = await openStream(db);
  const fits = async (bucket: string, bytes: number): Promise<boolean> => {
    const reply = await db.ask({ insert: bucket, documents: [{ text: "x".repeat(bytes) }] });
    await settleMoves(db);
    return errorCodeOf(reply) === undefined;
  };
  assert.ok(await fits("b", 100_000));
  await moveHome(db, 1);
  assert.deepEqual([await fits("c", 10_000), await fits("c", 150_000)], [true, false]);
  await db.run({ drop: "b" });
  await stream.read();
  for (let seconds = 0; seconds < 130; seconds++) await db.all.time.advance(1_000);
  assert.ok(await fits("c", 250_000));
});
