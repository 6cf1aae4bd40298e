/** Tests opening and resuming change streams with the official driver. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ChangeStream, ChangeStreamDocument, Timestamp } from "mongodb";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";

interface Item {
  _id: number;
  a?: number;
}

const database = await MongoDatabase.start();
const client = await database.connect();

/** Opens the stream on the server before anything is changed. */
async function opened<T extends ChangeStream<Item>>(stream: T): Promise<T> {
  assert.equal(await stream.tryNext(), null);
  return stream;
}

test("a stream reports changes with their documents", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const stream = await opened(items.watch([], { fullDocument: "updateLookup" }));
  await items.insertOne({ _id: 1, a: 1 });
  await items.replaceOne({ _id: 1 }, { a: 2 });
  await items.updateOne({ _id: 1 }, { $set: { a: 3 } });
  await items.deleteOne({ _id: 1 });
  const events: ChangeStreamDocument<Item>[] = [];
  while (events.length < 4) events.push(await stream.next());
  await stream.close();
  assert.deepEqual(
    events.map((event) => {
      assert.ok("documentKey" in event);
      const { operationType, documentKey } = event;
      return [operationType, documentKey._id, "fullDocument" in event ? event.fullDocument : null];
    }),
    [
      ["insert", 1, { _id: 1, a: 1 }],
      ["replace", 1, { _id: 1, a: 2 }],
      ["update", 1, { _id: 1, a: 3 }],
      ["delete", 1, null],
    ],
  );
  const [, , update] = events;
  assert.ok(update?.operationType === "update");
  assert.deepEqual(update.updateDescription.updatedFields, { a: 3 });
});

test("a stream resumes after the last event seen", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const first = await opened(items.watch());
  await items.insertMany([{ _id: 1 }, { _id: 2 }, { _id: 3 }]);
  const { _id: token } = await first.next();
  await first.close();
  const second = items.watch([], { resumeAfter: token });
  const next = await second.next();
  assert.ok(next.operationType === "insert");
  assert.equal(next.documentKey._id, 2);
  await second.close();
});

test("pipeline stages filter and transform change events", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const pipeline = [{ $match: { "fullDocument.a": 2 } }];
  const stream = await opened(items.watch(pipeline));
  await items.insertMany([
    { _id: 1, a: 1 },
    { _id: 2, a: 2 },
  ]);
  const event = await stream.next();
  assert.ok(event.operationType === "insert");
  assert.equal(event.documentKey._id, 2);
  await stream.close();
  const wrong = items.watch([{ $group: { _id: 1 } }]);
  await assert.rejects(wrong.next(), { code: 20 });
});

test("a database is watched as a whole; a stream ends with its collection", async () => {
  const db = freshDatabase(client);
  await db.createCollection("a");
  const all = db.watch();
  const one = db.collection<Item>("a").watch();
  assert.deepEqual([await all.tryNext(), await one.tryNext()], [null, null]);
  await db.collection<Item>("b").insertOne({ _id: 1 });
  await db.collection("a").drop();
  const seen = [await all.next(), await all.next()].map(({ operationType }) => operationType);
  assert.deepEqual(seen, ["insert", "drop"]);
  const last = [await one.next(), await one.next()].map(({ operationType }) => operationType);
  assert.deepEqual(last, ["drop", "invalidate"]);
  await all.close();
  await one.close();
});

test("pre- and post-images are available for collections that enable them", async () => {
  const db = freshDatabase(client);
  const options = { changeStreamPreAndPostImages: { enabled: true } };
  const withImages = await db.createCollection<Item>("with", options);
  const without = await db.createCollection<Item>("without");
  const before = async (items: typeof without, mode: "required" | "whenAvailable") => {
    const stream = await opened(items.watch([], { fullDocumentBeforeChange: mode }));
    await items.updateOne({ _id: 1 }, { $inc: { a: 1 } }, { upsert: true });
    await items.updateOne({ _id: 1 }, { $inc: { a: 1 } });
    await stream.next();
    const event = await stream.next().finally(() => stream.close());
    return event.operationType === "update" ? event.fullDocumentBeforeChange : undefined;
  };
  assert.deepEqual(await before(withImages, "required"), { _id: 1, a: 1 });
  assert.equal(await before(without, "whenAvailable"), null);
  await assert.rejects(before(without, "required"), { code: 47 });
  await db.command({ collMod: "without", ...options });
  assert.deepEqual(await before(without, "required"), { _id: 1, a: 5 });
});

test("a pipeline may not change the token of an event", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const stream = items.watch([{ $project: { _id: 0 } }]);
  assert.equal(await stream.tryNext(), null);
  await items.insertOne({ _id: 1 });
  await assert.rejects(stream.next(), { code: 280, codeName: "ChangeStreamFatalError" });
  await assert.rejects(items.watch([{ $nope: 1 }]).next(), { code: 40324 });
});

test("a stream that starts at the time of a write includes that write", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  await client.withSession(async (session) => {
    await items.insertOne({ _id: 1 }, { session });
    const { operationTime } = session;
    assert.ok(operationTime !== undefined);
    const stream = items.watch([], { startAtOperationTime: operationTime });
    const event = await stream.next();
    assert.ok(event.operationType === "insert");
    assert.equal(event.documentKey._id, 1);
    await stream.close();
  });
});

test("a stream that starts in the past returns the unwatched changes or fails", async () => {
  const db = freshDatabase(client);
  const startAtOperationTime = (await db.command({ ping: 1 }))["operationTime"] as Timestamp;
  const items = db.collection<Item>("items");
  const large = db.collection("large");
  for (const _id of [1, 2, 3]) await items.insertOne({ _id });
  await large.insertOne({ text: "x".repeat(3_000_000) });
  const stream = items.watch([], { startAtOperationTime });
  for (const _id of [1, 2, 3]) {
    const event = await stream.next();
    assert.deepEqual(event.operationType === "insert" && event.fullDocument, { _id });
  }
  await stream.close();
  for (const watched of [large, db, client]) {
    await assert.rejects(watched.watch([], { startAtOperationTime }).next(), { code: 286 });
  }
});

test("a stream with stages loses no events when they exceed one batch", async () => {
  const items = freshDatabase(client).collection<Item>("items");
  const stages = [{ $set: { text: "x".repeat(1_000_000) } }];
  const stream = await opened(items.watch(stages));
  const ids = Array.from({ length: 20 }, (_, at) => at);
  await items.insertMany(ids.map((_id) => ({ _id })));
  await items.drop();
  const seen: unknown[] = [];
  let resumeAfter: unknown;
  for await (const event of stream) {
    if (event.operationType !== "insert") break;
    seen.push(event.documentKey._id);
    // Once the first batch is consumed, the resume token is the one sent with that batch.
    if (stream.bufferedCount() === 0) resumeAfter ??= stream.resumeToken;
  }
  assert.deepEqual(seen, ids);
  const resumed = items.watch([], { resumeAfter });
  const next = await resumed.next();
  await resumed.close();
  assert.equal(next.operationType === "insert" && next.documentKey._id, 16);
});
