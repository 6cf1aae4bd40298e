/** Concurrent transactions under both values of --mongo-isolation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Long, MongoServerError } from "mongodb";
import type { ClientSession, MongoClient } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";
import { until } from "../support/until.ts";

const serializable = await (await MongoDatabase.start()).connect();
const snapshot = await (await MongoDatabase.start(["--mongo-isolation", "snapshot"])).connect();

function begin(client: MongoClient): ClientSession {
  const session = client.startSession();
  session.startTransaction();
  return session;
}

function isConflict(text: RegExp) {
  return (error: unknown): boolean => {
    assert.ok(error instanceof MongoServerError);
    assert.match(error.message, text);
    return error.code === 112 && error.hasErrorLabel("TransientTransactionError");
  };
}

for (const [name, client] of Object.entries({ serializable, snapshot })) {
  test(`${name}: transactions on different documents do not abort each other`, async () => {
    for (const keys of [[], [{ latest: 1 }], [{ page: 1 }, { latest: 1 }, { tags: 1 }]] as const) {
      const versions = await freshDatabase(client).createCollection("versions");
      for (const key of keys) await versions.createIndex(key);
      const save = async (page: number): Promise<void> => {
        const session = begin(client);
        const version = { page, latest: true, tags: ["the first array"] };
        const { insertedId } = await versions.insertOne(version, { session });
        const $and = [{ $or: [{ page }] }, { latest: true }, { _id: { $ne: insertedId } }];
        await versions.updateMany({ $and }, { $unset: { latest: 1 } }, { session });
        assert.equal(await versions.countDocuments({ page, latest: true }, { session }), 1);
        await session.commitTransaction();
        await session.endSession();
      };
      await Promise.all(
        [0, 1, 2, 3, 4].map(async (page) => {
          for (let round = 0; round < 4; round++) await save(page);
        }),
      );
      assert.equal(await versions.countDocuments({ latest: true }), 5);
      assert.equal(await versions.countDocuments({ tags: "the first array" }), 20);
    }
  });
}

/** Counts all documents, and commits a write after another client's insert. */
async function countBesideInsert(client: MongoClient): Promise<void> {
  const items = await freshDatabase(client).createCollection("items");
  const session = begin(client);
  await items.insertOne({ count: await items.countDocuments({}, { session }) }, { session });
  await items.insertOne({});
  await session.commitTransaction().finally(() => session.endSession());
}

test("the error of a read conflict names the setting that avoids it", async () => {
  await assert.rejects(countBesideInsert(serializable), isConflict(/--mongo-isolation snapshot/));
  await countBesideInsert(snapshot);
});

test("snapshot: a second transaction fails at its write, and an outside writer waits", async () => {
  const items = freshDatabase(snapshot).collection<{ _id: number; n: number }>("items");
  await items.insertOne({ _id: 1, n: 0 });
  const add = (options: object) => items.updateOne({ _id: 1 }, { $inc: { n: 1 } }, options);
  const first = begin(snapshot);
  const second = begin(snapshot);
  await add({ session: first });
  await assert.rejects(add({ session: second }), isConflict(/^Write conflict/));
  await items.insertOne({ _id: 2, n: 0 }, { session: first });
  const impatient = { maxTimeMS: 20 };
  const ops = [{ delete: 0, filter: { _id: 1 } }];
  const nsInfo = [{ ns: items.namespace }];
  const bulkWrite = { bulkWrite: 1, ops, nsInfo, ...impatient };
  await assert.rejects(add(impatient), { code: 50 });
  await assert.rejects(items.insertOne({ _id: 2, n: 0 }, impatient), { code: 50 });
  await assert.rejects(items.deleteOne({ _id: 1 }, impatient), { code: 50 });
  await assert.rejects(items.findOneAndDelete({ _id: 1 }, impatient), { code: 50 });
  await assert.rejects(snapshot.db("admin").command(bulkWrite), { code: 50 });
  await Promise.all([add({}), first.commitTransaction()]);
  assert.deepEqual(await items.findOne(), { _id: 1, n: 2 });
  await Promise.all([first.endSession(), second.endSession()]);
});

test("after a duplicate key, a read finds the document that has the key", async () => {
  const items = freshDatabase(serializable).collection("items");
  await items.createIndex({ key: 1 }, { unique: true });
  const writes = [
    (key: number) => items.insertOne({ key }),
    (key: number) => items.findOneAndUpdate({ key, n: -1 }, { $inc: { n: 1 } }, { upsert: true }),
  ];
  for (let key = 0; key < 30; key++) {
    await Promise.all(
      [...writes, ...writes].map(async (write) => {
        await write(key).catch((error) => assert.equal(error.code, 11_000));
        assert.notEqual(await items.findOne({ key }), null);
      }),
    );
  }
});

test("snapshot: a write that is waiting at shutdown is executed and acknowledged", async (t) => {
  const database = await MongoDatabase.start(["--mongo-isolation", "snapshot"], t);
  const client = await database.connect({ retryWrites: false });
  const db = freshDatabase(client);
  const items = db.collection<{ _id: number }>("items");
  await items.insertOne({ _id: 1 });
  // If the driver knew of the transaction, close() would wait for a server to abort it on.
  const transaction = { txnNumber: Long.fromNumber(1), startTransaction: true, autocommit: false };
  const command = { delete: "items", deletes: [{ q: { _id: 1 }, limit: 1 }], ...transaction };
  const { n } = await db.command(command, { session: client.startSession() });
  assert.equal(n, 1);
  const waiting = items.deleteOne({ _id: 1 });
  await until(async () => {
    const { opcounters } = await client.db("admin").command({ serverStatus: 1 });
    return opcounters.delete === 2;
  });
  const [{ deletedCount }] = await Promise.all([waiting, database.server.stop()]);
  assert.equal(deletedCount, 1);
});
