/** Tests MongoDB sessions, including retryable writes and transactions. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Long, MongoServerError, Timestamp, UUID } from "mongodb";
import type { ClientSession, MongoClient } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";
import { until } from "../support/until.ts";

interface Item {
  _id: number;
  a?: number;
}

const database = await MongoDatabase.start(["--mongo-fail-points"]);
const client = await database.connect();

const failure = async (promise: Promise<unknown>): Promise<MongoServerError> => {
  const error: unknown = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof MongoServerError, String(error));
  return error;
};

/** Returns a new session id, as a driver would generate it. */
function lsid() {
  return { id: new UUID(randomUUID()) };
}

test("a retried write is executed once and gets the same reply", async () => {
  const db = freshDatabase(client);
  const insert = {
    insert: "items",
    documents: [{ a: 1 }],
    lsid: lsid(),
    txnNumber: Long.fromNumber(1),
  };
  const plain = await database.connect();
  const first = await plain.db(db.databaseName).command(insert);
  const again = await plain.db(db.databaseName).command(insert);
  assert.deepEqual([first["n"], again["n"]], [1, 1]);
  assert.equal(await db.collection("items").countDocuments(), 1);
  await plain.db(db.databaseName).command({ ...insert, txnNumber: Long.fromNumber(2) });
  assert.equal(await db.collection("items").countDocuments(), 2);
  const old = await failure(plain.db(db.databaseName).command(insert));
  assert.equal(old.code, 225);
});

test("each statement of a retried command is executed once", async () => {
  const db = freshDatabase(client);
  const plain = await database.connect();
  const run = (command: object, number: number) => {
    const asked = { ...command, txnNumber: Long.fromNumber(number) };
    return plain.db("bulkWrite" in command ? "admin" : db.databaseName).command(asked);
  };
  const updates = [1, 2, 3].map((_id) => ({ q: { _id }, u: { $inc: { a: 1 } }, upsert: true }));
  const first = await run({ update: "items", updates: updates.slice(0, 2) }, 1);
  const again = await run({ update: "items", updates }, 1);
  assert.deepEqual([first["n"], again["n"], again["nModified"]], [2, 3, 0]);
  assert.deepEqual(
    again["upserted"],
    [0, 1, 2].map((index) => ({ index, _id: index + 1 })),
  );
  assert.deepEqual(again["retriedStmtIds"], [0, 1]);

  const ops = [
    { insert: 0, document: { _id: 4, a: 1 } },
    { update: 0, filter: { _id: 1 }, updateMods: { $inc: { a: 1 } } },
    { delete: 0, filter: { _id: { $gt: 1 } } },
  ];
  const bulkWrite = { bulkWrite: 1, ops, nsInfo: [{ ns: `${db.databaseName}.items` }] };
  for (const retriedStmtIds of [undefined, [0, 1, 2]]) {
    const { nInserted, nModified, nDeleted, ...rest } = await run(bulkWrite, 2);
    assert.deepEqual([nInserted, nModified, nDeleted], [1, 1, 1]);
    assert.deepEqual(rest["retriedStmtIds"], retriedStmtIds);
  }
  const left = await db.collection<Item>("items").find().toArray();
  assert.deepEqual(left, [
    { _id: 1, a: 2 },
    { _id: 3, a: 1 },
    { _id: 4, a: 1 },
  ]);

  const many = await run({ delete: "items", deletes: [{ q: {}, limit: 0 }] }, 3);
  assert.deepEqual([many["n"], many["writeErrors"][0].code], [0, 72]);
});

test("the driver repeats a write whose connection broke", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await client.db("admin").command({
    configureFailPoint: "failCommand",
    mode: { times: 1 },
    data: { failCommands: ["insert"], closeConnection: true },
  });
  await items.insertOne({ _id: 1 });
  assert.equal(await items.countDocuments(), 1);
});

test("a transaction's writes become visible when it commits", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertOne({ _id: 1 });
  await client.withSession(async (session) => {
    session.startTransaction();
    await items.insertOne({ _id: 2 }, { session });
    await items.deleteOne({ _id: 1 }, { session });
    assert.deepEqual(await items.find({}, { session }).toArray(), [{ _id: 2 }]);
    assert.deepEqual(await items.find().toArray(), [{ _id: 1 }]);
    await session.commitTransaction();
    assert.deepEqual(await items.find().toArray(), [{ _id: 2 }]);
    // Committing again must succeed, because the first reply could have been lost.
    await session.commitTransaction();
  });
});

test("an aborted or abandoned transaction leaves no changes", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await client.withSession(async (session) => {
    session.startTransaction();
    await items.insertOne({ _id: 1 }, { session });
    await session.abortTransaction();
    session.startTransaction();
    await items.insertOne({ _id: 2 }, { session });
  });
  assert.equal(await items.countDocuments(), 0);
});

test("one of two transactions on the same document is retried", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertOne({ _id: 1, a: 0 });
  const increase = (each: MongoClient): Promise<void> =>
    each.withSession(async (session) => {
      await session.withTransaction(async () => {
        const found = await items.findOne({ _id: 1 }, { session });
        await items.deleteOne({ _id: 1 }, { session });
        await items.insertOne({ _id: 1, a: (found?.a ?? 0) + 1 }, { session });
      });
    });
  await Promise.all(Array.from({ length: 8 }, () => increase(client)));
  assert.deepEqual(await items.findOne(), { _id: 1, a: 8 });
});

test("a conflict has the error label that makes drivers retry", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertOne({ _id: 1, a: 0 });
  await client.withSession(async (session: ClientSession) => {
    session.startTransaction();
    await items.findOne({ _id: 1 }, { session });
    await items.insertOne({ _id: 2 }, { session });
    await items.deleteOne({ _id: 1 });
    const error = await failure(session.commitTransaction());
    assert.deepEqual([error.code, error.codeName], [112, "WriteConflict"]);
    assert.ok(error.hasErrorLabel("TransientTransactionError"));
  });
});

test("a statement that fails ends its transaction", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertOne({ _id: 1 });
  await client.withSession(async (session) => {
    session.startTransaction();
    const duplicate = await failure(items.insertOne({ _id: 1 }, { session }));
    assert.equal(duplicate.code, 11000);
    const next = await failure(items.insertOne({ _id: 2 }, { session }));
    assert.deepEqual([next.code, next.codeName], [251, "NoSuchTransaction"]);
    assert.ok(next.hasErrorLabel("TransientTransactionError"));
  });
});

test("commands that cannot be part of a transaction are refused in one", async () => {
  const db = freshDatabase(client);
  await client.withSession(async (session) => {
    session.startTransaction();
    const error = await failure(db.command({ count: "items" }, { session }));
    assert.equal(error.code, 263);
  });
});

test("a cursor of a transaction ends with it", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertMany([{ _id: 1 }, { _id: 2 }, { _id: 3 }]);
  await client.withSession(async (session) => {
    session.startTransaction();
    const cursor = items.find({}, { session, batchSize: 1 });
    assert.deepEqual(await cursor.next(), { _id: 1 });
    await session.commitTransaction();
    const rest = await cursor.next().then(
      () => "there",
      () => "gone",
    );
    assert.equal(rest, "gone");
  });
});

test("reads of a snapshot session see one state, whatever is written meanwhile", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await items.insertMany([
    { _id: 1, a: 1 },
    { _id: 2, a: 1 },
  ]);
  const [old, later] = [1, 2].map(() => client.startSession({ snapshot: true }));
  assert.ok(old !== undefined && later !== undefined);
  const sum = async (session: ClientSession) => {
    const pipeline = [{ $group: { _id: 1, sum: { $sum: "$a" } } }];
    const [found] = await items.aggregate<{ sum: number }>(pipeline, { session }).toArray();
    return found?.sum;
  };
  assert.equal(await sum(old), 2);
  await items.updateOne({ _id: 1 }, { $set: { a: 5 } });
  assert.deepEqual([await sum(old), await sum(later)], [2, 6]);
  assert.deepEqual(await items.distinct("a", {}, { session: old }), [1]);
  assert.equal((await items.findOne({ _id: 1 }, { session: later }))?.a, 5);
  const error = await failure(items.insertOne({ _id: 3 }, { session: old }));
  assert.equal(error.code, 72);
  await Promise.all([old.endSession(), later.endSession()]);
  const readConcern = { level: "snapshot", atClusterTime: new Timestamp({ t: 1, i: 1 }) };
  const lost = await failure(client.db("a").command({ find: "items", readConcern }));
  assert.equal(lost.code, 239);
});

test("killOp ends a long expression with Interrupted", async () => {
  const db = freshDatabase(client);
  const items = db.collection("items");
  await items.insertOne({ n: 100_000 });
  const numbers = { $range: [0, "$n"] };
  const endless = { $sum: { $map: { input: numbers, in: { $sum: numbers } } } };
  const pipeline = [{ $set: { endless } }];
  const admin = (await database.connect()).db("admin");
  const runs = {
    aggregate: () => items.aggregate(pipeline).toArray(),
    getMore: async () => {
      const first = { aggregate: "items", pipeline, cursor: { batchSize: 0 } };
      const { cursor } = await db.command(first, { useBigInt64: true });
      // Another connection reads the cursor.
      const other = (await database.connect()).db(db.databaseName);
      return other.command({ getMore: cursor.id, collection: "items" });
    },
    update: () => items.updateOne({}, pipeline),
  };
  for (const [name, run] of Object.entries(runs)) {
    const failed = failure(run());
    let op: number | undefined;
    await until(async () => {
      const { inprog } = await admin.command({ currentOp: 1 });
      const all = inprog as { opid: number; active: boolean; command: object }[];
      op = all.find(({ active, command }) => active && name in command)?.opid;
      return op !== undefined;
    });
    await admin.command({ killOp: 1, op });
    assert.equal((await failed).code, 11601, name);
  }
});
