/** Tests the atomic writes of documents that pause, in a database with several shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  BucketShards,
  keyedDocuments,
  retryableWriteFields,
  shardKeyValueFor,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { CallGate } from "../../engine/common/call-gate.ts";
import { TurnQueues } from "../../engine/documents/turn-queues.ts";
import { DocumentQueryExecutor } from "../../engine/documents/document-query-executor.ts";
import { IndexKeyExtractor } from "../../models/documents/index-keys.ts";
import { Scheduler } from "../../ports/scheduler.ts";
import { sleep } from "../../ports/sleep.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";
import { TransactionSizeTracker } from "../../shard/transaction-size.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";

const COUNT = 10_001;

/** Starts a BUCKET.INSERT on shard 1, and calls `interfere` when its transaction has begun. */
async function insertOnShard(
  t: TestContext,
  interfere: (db: BucketShards) => Promise<unknown> | void,
) {
  const db = await BucketShards.start(t, { count: 2 });
  await db.run({ create: "b" });
  await db.move("b", 1);
  const { shard } = db.all.engine(1).shardParts;
  const begin = shard.begin.bind(shard);
  let interfered: Promise<unknown> | undefined;
  t.mock.method(shard, "begin", (...options: Parameters<typeof begin>) => {
    interfered ??= Promise.resolve().then(() => interfere(db));
    return begin(...options);
  });
  const documents = Array.from({ length: COUNT }, () => "{}");
  const reply = await db.all.until(
    db.all.connect(0).call(["BUCKET.INSERT", "b", "DOCS", ...documents]),
  );
  await db.all.until(interfered ?? assert.fail("It did not pause"));
  return { db, reply };
}

test("BUCKET.INSERT of many documents is stored once if its bucket moves meanwhile", async (t) => {
  const { db, reply } = await insertOnShard(t, (each) => each.beginMove("b", 0));
  assert.equal(Array.isArray(reply) ? reply.length : reply, COUNT);
  assert.deepEqual(db.stored(), [COUNT, 0]);
});

test("BUCKET.INSERT of many documents stores none if its shard is killed meanwhile", async (t) => {
  const { db, reply } = await insertOnShard(t, (each) => each.all.kill(1));
  assert.equal(Array.isArray(reply), false);
  await db.all.restart(1);
  assert.deepEqual(db.stored(), [0, 0]);
});

for (const isKilled of [false, true]) {
  const when = isKilled ? "also if a shard is killed" : "on all shards";
  test(`dropDatabase drops many buckets in slices, ${when}`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    const { documents } = db.all.engine(0);
    const { shard, buckets } = documents.shardParts.parts;
    const { context } = db.all.engine(0).openSession();
    const names = Array.from({ length: 600 }, (_, at) => `b${at}`);
    const placed = shard.execute((tx) => {
      for (const name of names) {
        const bucket = buckets.create(tx, context.namespace, { name });
        buckets.catalog.save(tx, { ...bucket, placement: { shards: [1] } });
      }
    });
    await db.all.until(placed);
    for (const insert of ["b0", "b99"]) await db.run({ insert, documents: [{}] });
    assert.deepEqual(db.stored(), [0, 2]);
    const other = db.all.engine(1).documents.shardParts.parts;
    const left: number[] = [];
    const run = other.shard.run.bind(other.shard);
    t.mock.method(other.shard, "run", (...args: Parameters<typeof run>) => {
      left.push([...other.buckets.catalog.list(other.shard.tip)].length);
      if (isKilled && left.length === 2) queueMicrotask(() => db.all.kill(1));
      return run(...args);
    });
    const begun = t.mock.method(shard, "begin");
    await db.run({ dropDatabase: 1 });
    if (isKilled) await db.all.restart(1);
    assert.deepEqual(await db.find("b99", {}, 1), []);
    assert.equal(begun.mock.callCount(), 1);
    assert.ok(left.some((count) => count > 0 && count < names.length));
    assert.deepEqual(db.stored(), [0, 0]);
  });
}

for (const shard of [0, 1]) {
  test(`insertMany() pauses on shard ${shard}, and the client's later calls wait`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    await db.run({ create: "b" });
    await db.move("b", shard);
    const begun = t.mock.method(db.all.engine(shard).shardParts.shard, "begin");
    const bucket = db.all.engine(0).bucket("b", new CallGate(db.all.time));
    const inserted = bucket.insertMany(Array.from({ length: COUNT }, () => ({})));
    const [, count] = await db.all.until(Promise.all([inserted, bucket.count()]));
    assert.deepEqual([count, begun.mock.callCount()], [COUNT, 1]);
  });
}

test("a large batch of BUCKET.UPDATE or DELETE on shards plans no query for its ids", async (t) => {
  const db = await BucketShards.divided(t, 2_400);
  const client = db.all.connect(0);
  const planned = t.mock.method(DocumentQueryExecutor.prototype, "documents").mock;
  const change = async (...command: string[]) => {
    planned.resetCalls();
    const reply = await db.all.until(client.call([...command, "LIMIT", "10000"]));
    assert.ok(planned.callCount() <= 3, "Each shard must only run the query that finds the batch");
    return Array.isArray(reply) ? reply[1]?.length : reply;
  };
  assert.equal(
    await change("BUCKET.UPDATE", "b", '{"k": {"$lt": 5}}', '{"$inc": {"n": 1}}'),
    1_200,
  );
  await db.run(updateCommand({ _id: 2_399 }, { $set: { n: "text" } }));
  assert.match(String(await change("BUCKET.UPDATE", "b", "{}", '{"$inc": {"n": 1}}')), /\$inc/);
  assert.equal(await change("BUCKET.DELETE", "b", '{"n": 1}'), 1_200);
  assert.equal((await db.find("b", { filter: { n: { $exists: false } } })).length, 1_199);
});

test("a large routed insert pauses while it assigns shards, and begins with few documents", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const joined = t.mock.method(Scheduler.prototype, "join").mock;
  let pausesBefore: number | undefined;
  const { begin } = CrossShardCoordinator.prototype;
  t.mock.method(
    CrossShardCoordinator.prototype,
    "begin",
    function (this: CrossShardCoordinator, ...args: Parameters<typeof begin>) {
      pausesBefore ??= joined.callCount();
      return begin.apply(this, args);
    },
  );
  const written = t.mock.method(db.all.engine(1).documents.shardParts.parts.buckets, "write").mock;
  const { documents: service } = db.all.engine(0);
  const documents = keyedDocuments(COUNT).map(encodeObject);
  const request = { bucket: "b", documents, isAtomic: true, mayPause: true };
  const inserted = service.insert(db.all.engine(0).openSession().context, request);
  assert.equal((await db.all.until(Promise.resolve(inserted))).inserted, COUNT);
  const first = written.calls.find((call) => Array.isArray(call.result))?.result as unknown[];
  assert.deepEqual([pausesBefore, first.length], [1, 16]);
});

const insertCommand = (documents: readonly object[]): string[] => [
  "BUCKET.INSERT",
  "b",
  "DOCS",
  ...documents.map((it) => JSON.stringify(it)),
];

test("one write on a divided bucket may use more memory than a client's transaction", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const { addWrite } = TransactionSizeTracker.prototype;
  const inflated = new WeakSet<TransactionSizeTracker>();
  function addLargeWrite(this: TransactionSizeTracker, bytes: number): void {
    addWrite.call(this, bytes, inflated.has(this) ? 0 : 65 * 1024 * 1024);
    inflated.add(this);
  }
  t.mock.method(TransactionSizeTracker.prototype, "addWrite", addLargeWrite);
  const client = db.all.connect(0);
  const update = ["BUCKET.UPDATE", "b", "{}", '{"$set": {"n": 1}}'];
  await db.all.until(client.pipeline(insertCommand(keyedDocuments(30)), update));
  assert.equal((await db.find("b", { filter: { n: 1 } })).length, 30);
  const replies = client.pipeline("BEGIN", insertCommand(keyedDocuments(1, 30)));
  assert.match(String((await db.all.until(replies))[1]), /must stay within 67108864 bytes/);
});

test("another shard's lookup of ids does not make an insert run in one step", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const { get } = InteractiveTransaction.prototype;
  let interrupted = 0;
  t.mock.method(
    InteractiveTransaction.prototype,
    "get",
    function (this: InteractiveTransaction, ...args: Parameters<typeof get>) {
      if (this.completePausedWrite !== undefined) interrupted++;
      return get.apply(this, args);
    },
  );
  // Shard 0 begins to write while shard 1 still looks up its ids.
  t.mock.method(Scheduler.prototype, "join", () => () => sleep(db.all.time, 1));
  const documents = Array.from({ length: 20_000 }, (_, _id) => {
    return { _id, k: shardKeyValueFor(_id < 9_000 ? 0 : 1) };
  });
  await db.all.until(db.all.connect(0).call(insertCommand(documents)));
  assert.deepEqual([interrupted, db.stored()], [0, [9_000, 11_000, 0]]);
});

test("an update of a large document pauses on its shard, and is applied once despite a retry and a move", async (t) => {
  const db = await BucketShards.start(t, { count: 2 });
  await db.run({
    insert: "b",
    documents: [{ _id: 1, a: Array.from({ length: 15_000 }, () => 0) }],
  });
  await db.move("b", 1);
  const { join } = TurnQueues.prototype;
  let moved: Promise<void> | undefined;
  t.mock.method(TurnQueues.prototype, "join", function (this: TurnQueues, row: string) {
    moved ??= db.beginMove("b", 0);
    return join.call(this, row);
  });
  const command = {
    ...updateCommand({ _id: 1 }, { $inc: { "a.$[]": 1 } }),
    ...retryableWriteFields(1, 1),
  };
  const replies = await db.all.until(Promise.all([db.send(command), db.send(command, 1)]));
  await db.all.until(moved ?? assert.fail("It did not pause"));
  assert.deepEqual(
    replies.map((reply) => reply["nModified"]),
    [1, 1],
  );
  assert.deepEqual(await db.find("b", { projection: { sum: { $sum: "$a" } } }), [
    { _id: 1, sum: 15_000 },
  ]);
  assert.deepEqual(db.stored(), [1, 0]);
});

for (const shard of [0, 1]) {
  test(`BUCKET commands on large documents of shard ${shard} pause, and are atomic`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    const pad = "x".repeat(600_000);
    await db.run({ createIndexes: "b", indexes: [{ key: { n: 1 }, name: "n", unique: true }] });
    await db.move("b", shard);
    await db.run({ insert: "b", documents: [1, 2].map((n) => ({ _id: n, n, pad })) });
    const unpaused = t.mock.method(IndexKeyExtractor.prototype, "keysOf").mock;
    const client = db.all.connect(0);
    const ask = (...command: string[]) => db.all.until(client.call(command));
    const add = '{"$inc": {"n": 10}}';
    assert.match(String(await ask("BUCKET.UPDATE", "b", "{}", '{"$set": {"n": 9}}')), /DUPLICATE/);
    await ask("BUCKET.UPDATE", "b", "{}", add);
    await ask("BEGIN");
    await ask("BUCKET.UPDATE", "b", "{}", add);
    await ask("COMMIT");
    const modify = ["BUCKET.FINDANDMODIFY", "b", '{"_id": 2}', add, "PROJECTION", '{"n": 1}'];
    await ask(...modify);
    assert.equal(unpaused.callCount(), 0);
    await db.all.until(Promise.all([0, 1, 0, 1, 0].map((at) => db.all.connect(at).call(modify))));
    assert.deepEqual(await db.find("b", { projection: { n: 1, _id: 0 } }), [{ n: 21 }, { n: 82 }]);
  });
}

test("the library's writes of a large document pause on another shard", async (t) => {
  const db = await BucketShards.start(t, { count: 2 });
  await db.run({ createIndexes: "b", indexes: [{ key: { a: 1 }, name: "a", unique: true }] });
  await db.move("b", 1);
  const unpaused = t.mock.method(IndexKeyExtractor.prototype, "keysOf").mock;
  const bucket = db.all.engine(0).bucket("b", new CallGate(db.all.time));
  await db.all.until(bucket.insertMany([{ _id: 1, pad: "x".repeat(600_000) }]));
  const a = Array.from({ length: COUNT }, (_, at) => at);
  await db.all.until(bucket.updateOne({ _id: 1 }, { $set: { a } }));
  assert.equal(unpaused.callCount(), 0);
  db.all.kill(1);
  await db.all.restart(1);
  assert.deepEqual(await db.find("b", { filter: { a: 7 }, projection: { _id: 1 } }), [{ _id: 1 }]);
});

for (const kind of ["insert", "upsert"]) {
  test(`a large ${kind} creates its bucket again if that is dropped during its pause`, async (t) => {
    const db = await BucketShards.start(t, { count: 2 });
    await db.run({ createIndexes: "b", indexes: [{ key: { a: 1 }, name: "a", unique: true }] });
    const document = {
      _id: 1,
      a: Array.from({ length: COUNT }, (_, at) => at),
      pad: "x".repeat(200_000),
    };
    if (kind === "upsert") await db.run({ insert: "b", documents: [{ ...document, a: -1 }] });
    await db.move("b", 1);
    const { drafts } = db.all.engine(1).shardParts.shard;
    const build = drafts.build.bind(drafts);
    const { mock } = t.mock.method(drafts, "build", (...args: Parameters<typeof build>) =>
      build(...args).finally(() => db.send({ drop: "b" })),
    );
    const bucket = db.all.engine(0).bucket("b", new CallGate(db.all.time));
    await db.all.until<unknown>(
      kind === "insert"
        ? bucket.insert(document)
        : bucket.replaceOne({ _id: 1 }, document, { upsert: true }),
    );
    assert.deepEqual(
      [await db.find("b", { projection: { _id: 1 } }), mock.callCount()],
      [[{ _id: 1 }], 1],
    );
  });
}
