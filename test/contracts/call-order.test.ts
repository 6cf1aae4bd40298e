/** Calls that are not awaited take effect in order, although large writes run in time slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import type { RemoteTransaction } from "../../src/engine/library/async-transaction-api.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { hiddenCollectionPrefixes } from "../../src/models/keys/hidden-collections.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { collectItems, latch } from "../support/library-database.ts";

/** More than one slice handles. */
const SIZE = 10_100;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
const entries = numbers.map((member, score) => ({ member, score }));
const documents = numbers.map((_, _id) => ({ _id }));

async function start(t: TestContext, mode: string) {
  const { database: engine, remote, address } = await serveDatabase(t);
  const db: Database = mode === "connect()" ? remote : createLibraryDatabase(engine);
  const { shard, clock } = engine.shardParts;
  /** Resolves between two slices of a write that has stored a part of its result. */
  const untilHidden = async (): Promise<void> => {
    while (hiddenCollectionPrefixes(shard.tip).length === 0)
      await new Promise<void>((resolve) => clock.soon(resolve));
  };
  return { db, engine, address, untilHidden };
}

for (const mode of ["open()", "connect()"]) {
  test(`no call on keys or transaction overtakes a sliced write, with ${mode}`, async (t) => {
    const { db, untilHidden } = await start(t, mode);
    const { sorted, list } = db.keys;
    // This opens a stream for transactions in advance.
    await db.transact(async (tx) => tx.keys().get("z"));
    const results = await Promise.all([
      untilHidden(),
      sorted.addMany("z", entries),
      sorted.size("z"),
      collectItems(db.keys.scan()).then((keys) => keys.map(String).includes("z")),
      sorted.deleteByScore("z", { gte: 1000 }),
      sorted.add("z", { member: "late", score: SIZE }),
      list.unshift("l", ...numbers),
      list.remove("l", "0"),
      list.trim("l", 0, 9),
      db.keys.exists(...numbers, "l"),
      db.transact(async (tx) => [
        await tx.keys().sorted.size("z"),
        await tx.keys().list.length("l"),
      ]),
    ]);
    const expected = [SIZE, SIZE, true, SIZE - 1000, true, SIZE, 1, undefined, 1, [1001, 10]];
    assert.deepEqual(results.slice(1), expected);
  });

  test(`reads of documents see an earlier write that is not awaited, with ${mode}`, async (t) => {
    const bucket = (await start(t, mode)).db.bucket("orders");
    const reads = () => [
      bucket.findOne({ _id: 1 }),
      bucket.count({}),
      collectItems(bucket.find({})),
    ];
    const [, ...seen] = await Promise.all([bucket.insertOne({ _id: 1 }), ...reads()]);
    assert.deepEqual(seen, [{ _id: 1 }, 1, [{ _id: 1 }]]);
  });

  test(`the arguments of a transaction's call may be reused at once, with ${mode}`, async (t) => {
    const { db } = await start(t, mode);
    await db.transact(async (tx) => {
      const bytes = Buffer.from("good");
      const calls = [
        tx.keys().set("k", bytes),
        tx.events.publish({ topic: "t", id: "a", payload: bytes }),
      ];
      bytes.fill("x");
      await Promise.all(calls);
    });
    const stored = [await db.keys.get("k"), (await db.events.get("t", "a"))?.payload];
    assert.deepEqual(stored.map(String), ["good", "good"]);
  });

  test(`calls on other data wait for a sliced write, in order, with ${mode}`, async (t) => {
    const { db, engine, untilHidden } = await start(t, mode);
    await db.namespaces.create("shop");
    await db.series("metrics").createDatabase();
    const bucket = db.bucket("orders");
    const payload = Buffer.from("x");
    const added = db.namespace("shop").keys.sorted.addMany("z", entries);
    const later = Promise.all([
      db.namespaces.remove("shop"),
      db.zmap().set("k", payload),
      db.zmap().get("k").then(String),
      bucket.insertOne({ _id: 1 }),
      bucket.deleteMany({}),
      db.events.publish({ topic: "jobs", id: "a", payload }).then(() => "published"),
      db.series("metrics").write("cpu value=1 1"),
    ]);
    if (mode === "open()") payload.fill("y");
    await untilHidden();
    const seen = [
      engine.zmap().get("k"),
      engine.bucket("orders").count(),
      engine.events.listTopics(),
    ];
    assert.deepEqual(await Promise.all(seen), [undefined, 0, []]);
    assert.equal(await added, SIZE);
    assert.deepEqual(await later, [undefined, undefined, "x", 1, 1, "published", undefined]);
    assert.equal(String((await db.events.get("jobs", "a"))?.payload), "x");
  });

  test(`acknowledgements and other clients do not wait for a sliced write, with ${mode}`, async (t) => {
    const { db, engine, address } = await start(t, mode);
    const other = await connect(address);
    t.after(() => other.close());
    await engine.events.publish({ topic: "jobs", id: "a", payload: "x" });
    const subscription = db.events.subscribe({ topic: "jobs", group: "g", from: "earliest" });
    const { value: delivery } = await subscription[Symbol.asyncIterator]().next();
    // Keep the write between its first two slices.
    const { longWrites } = engine.shardParts.shard;
    const run = longWrites.run.bind(longWrites);
    const [paused, resumed] = [latch(), latch()];
    t.mock.method(longWrites, "run", (write: () => Promise<unknown>) => {
      paused.open();
      return run(() => resumed.opened.then(write));
    });
    const added = db.keys.sorted.addMany("z", entries);
    await paused.opened;
    const { sorted } = other.keys;
    assert.deepEqual(await Promise.all([delivery.ack(), sorted.size("z")]), [undefined, 0]);
    resumed.open();
    // A write on the same key waits, and so does what follows it.
    const calls = [added, sorted.add("z", { member: "late", score: 0 }), sorted.size("z")];
    assert.deepEqual(await Promise.all(calls), [SIZE, true, SIZE + 1]);
    await subscription.close();
  });

  test(`the calls of a transaction stay in order around sliced writes, with ${mode}`, async (t) => {
    const { db } = await start(t, mode);
    const results = await db.transact(async (tx: RemoteTransaction) => {
      const { sorted } = tx.keys();
      return Promise.all([
        sorted.addMany("z", entries),
        sorted.size("z"),
        sorted.deleteByRank("z", 10, -1),
        tx
          .keys()
          .sets.add("z", ...numbers)
          .catch(({ code }) => code),
        sorted.size("z"),
      ]);
    });
    assert.deepEqual(results, [SIZE, SIZE, SIZE - 10, "INVALID_ARGUMENT", 10]);
    assert.equal(await db.keys.sorted.size("z"), 10);
  });

  test(`a sliced insertMany() stores all or nothing, in order, with ${mode}`, async (t) => {
    const { db, engine } = await start(t, mode);
    const bucket = db.bucket("orders");
    const pauses = t.mock.method(engine.shardParts.shard, "begin");
    const [failed, none, ids, deleted] = await Promise.all([
      bucket.insertMany([...documents, { _id: 0 }]).catch(({ code }) => code),
      bucket.deleteOne({}),
      bucket.insertMany(documents),
      bucket.deleteOne({ _id: SIZE - 1 }),
    ]);
    assert.deepEqual([failed, none, ids, deleted], ["ALREADY_EXISTS", 0, numbers.map(Number), 1]);
    assert.equal(pauses.mock.callCount(), 2);
    assert.equal(await bucket.count(), SIZE - 1);
  });

  test(`close() waits for a sliced write and the calls behind it, with ${mode}`, async (t) => {
    const { db } = await start(t, mode);
    const { sorted } = db.keys;
    const calls = Promise.all([
      sorted.addMany("z", entries),
      db
        .bucket("orders")
        .insertMany(documents)
        .then(({ length }) => length),
      sorted.delete("z", 1),
    ]);
    await db.close();
    assert.deepEqual(await calls, [SIZE, SIZE, 1]);
  });
}

test("cursors, consumers and synchronous transactions wait for a sliced write", async (t) => {
  const { db } = await start(t, "open()");
  const bucket = db.bucket("orders");
  const added = db.keys.sets.add("s", ...numbers);
  const removed = db.transact((tx) => tx.keys().delete("s"));
  const inserted = bucket.insertOne({ _id: 1 });
  const found = bucket.find().toArray();
  const changes = bucket.watch();
  const created = db.events.createGroup("g", "jobs");
  const worker = db.events.work({ topic: "jobs", group: "g" }, () => {});
  const results = await Promise.all([added, removed, inserted, found]);
  assert.deepEqual(results, [SIZE, 1, 1, [{ _id: 1 }]]);
  await Promise.all([created, changes.opened]);
  await bucket.insertOne({ _id: 2 });
  assert.equal((await changes.next()).value?.id, 2);
  await Promise.all([changes.return?.(), worker.close()]);
});

test("transactions that wait for a sliced write start one by one, in order", async (t) => {
  const { db } = await start(t, "open()");
  await db.keys.set("k", "");
  const append = (text: string) =>
    db.transact(async (tx) => tx.keys().set("k", `${String(await tx.keys().get("k"))}${text}`), {
      tries: 1,
    });
  const written = db.keys.sets.add("s", ...numbers);
  await Promise.all([append("a"), append("b"), append("c"), written.then(() => append("d"))]);
  assert.equal(String(await db.keys.get("k")), "abcd");
});

test("a large write inside a transaction function fails it, and delays no later call", async (t) => {
  const { db } = await start(t, "open()");
  const { keys } = db;
  const nested = db.transact(() => void keys.sets.add("s", ...numbers));
  await assert.rejects(nested, { code: "INVALID_ARGUMENT" });
  assert.equal(await keys.sets.size("s"), 0);
});

test("a sliced insertMany() starts again if another client inserts one of its ids", async (t) => {
  const { db, engine } = await start(t, "open()");
  const { shard, clock } = engine.shardParts;
  await db.bucket("orders").insertOne({ _id: -1 });
  const begun = t.mock.method(shard, "begin");
  const failed = assert.rejects(db.bucket("orders").insertMany(documents), {
    code: "ALREADY_EXISTS",
  });
  while (begun.mock.callCount() === 0) await new Promise<void>((resolve) => clock.soon(resolve));
  await engine.bucket("orders").insertOne({ _id: 0 });
  await failed;
  assert.equal(await db.bucket("orders").count(), 2);
});

test("a sliced insertMany() checks unique indexes, and reports every change in order", async (t) => {
  const { db } = await start(t, "open()");
  const bucket = db.bucket("orders");
  await bucket.createIndex({ code: 1 }, { unique: true });
  const changes = bucket.watch();
  await changes.opened;
  const coded = numbers.map((code) => ({ code }));
  await assert.rejects(bucket.insertMany([...coded, { code: "0" }]), { code: "ALREADY_EXISTS" });
  const ids = await bucket.insertMany(coded);
  const changed: unknown[] = [];
  for await (const { id } of changes) if (changed.push(id) === SIZE) break;
  assert.deepEqual(changed, ids);
});
