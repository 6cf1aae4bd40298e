import assert from "node:assert/strict";
import { test } from "node:test";
import { ObjectId } from "../../bson/types.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

test("insert() stops at the first failure if it is ordered, and continues otherwise", async () => {
  const { engine, documents, session, find } = await documentsDatabase();
  const rows = [{ _id: 1 }, { _id: 1 }, { _id: 2 }].map(encodeObject);
  const ordered = await documents.insert(session.context, { bucket: "b", documents: rows });
  assert.equal(ordered.inserted, 1);
  assert.deepEqual(
    ordered.failed.map(({ index }) => index),
    [1],
  );
  assert.match(
    ordered.failed[0]?.error.message ?? "",
    /^E11000 duplicate key error collection: global\.b index: _id_ dup key: \{ _id: 1 \}$/,
  );
  const more = { bucket: "b", documents: rows, isOrdered: false };
  assert.deepEqual((await documents.insert(session.context, more)).ids, [2]);
  assert.deepEqual(await find(), [{ _id: 1 }, { _id: 2 }]);
  const all = { bucket: "b", documents: [encodeObject({ _id: 3 }), ...rows], isAtomic: true };
  assert.throws(() => documents.insert(session.context, all), hasMongoCode(11_000));
  assert.equal(await documents.count(session.context, { bucket: "b" }), 2);
  await engine.close();
});

test("insert() makes an ObjectId where there is no _id, and puts it first", async () => {
  const { engine, insert, find } = await documentsDatabase();
  const { ids } = await insert({ a: 1 }, { a: 2, _id: 7 }, { _id: null });
  assert.ok(ids[0] instanceof ObjectId);
  assert.deepEqual(ids.slice(1), [7, null]);
  const [first] = await find({ _id: 7 });
  assert.deepEqual(Object.keys(first ?? {}), ["_id", "a"]);
  const { failed } = await insert({ _id: [1] });
  assert.ok(hasMongoCode(53)(failed[0]?.error));
  await engine.close();
});

test("a large insert runs in time slices, also in a transaction", async () => {
  const { engine, documents, session, find } = await documentsDatabase(new TickingClock());
  const rows = numberedDocuments(9_000).map(encodeObject);
  const inserting = documents.insert(session.context, { bucket: "b", documents: rows });
  assert.ok(inserting instanceof Promise);
  assert.equal((await inserting).inserted, 9_000);
  await session.begin();
  const inside = documents.insert(session.context, { bucket: "c", documents: rows });
  assert.ok(inside instanceof Promise);
  assert.equal((await inside).ids.length, 9_000);
  session.rollback(session.transaction ?? assert.fail());
  assert.deepEqual(await find({}, "c"), []);
  await engine.close();
});

test("an atomic insert in a transaction pauses, and is undone as a whole", async (t) => {
  const { engine, documents, session, insert } = await documentsDatabase(new TickingClock());
  t.after(() => engine.close());
  const rows = Array.from({ length: 3_000 }, (_, _id) => encodeObject({ _id }));
  const atomic = (list: readonly Buffer[]): Promise<unknown> => {
    const request = { bucket: "b", documents: list, isAtomic: true };
    const inserting = documents.insert(session.context, request);
    assert.ok(inserting instanceof Promise);
    return inserting;
  };
  const count = () => documents.count(session.context, { bucket: "b" });
  await session.begin();
  await insert({ _id: "first" });
  const repeating = [...rows, encodeObject({ _id: "first" })];
  await assert.rejects(atomic(repeating), hasMongoCode(11_000));
  assert.equal(await count(), 1);
  // Another call of the transaction completes the paused insert first.
  const failing = assert.rejects(atomic(repeating), hasMongoCode(11_000));
  await insert({ _id: "second" });
  await failing;
  assert.deepEqual((await Promise.all([atomic(rows), count()]))[1], 3_002);
  await session.commit(session.transaction ?? assert.fail());
  assert.equal(await count(), 3_002);
});

test("a transaction's changes have the time and the order of its commit", async (t) => {
  const clock = new TickingClock();
  const { engine, documents, session } = await documentsDatabase(clock);
  t.after(() => engine.close());
  const other = engine.openSession().context;
  documents.createBucket(other, "b");
  const feed = documents.watch(other, { bucket: "b" });
  const rows = Array.from({ length: 600 }, (_, _id) => encodeObject({ _id }));
  await session.begin();
  await documents.insert(session.context, { bucket: "b", documents: rows, isAtomic: true });
  await documents.insert(other, { bucket: "b", documents: [encodeObject({ _id: -1 })] });
  await clock.advance(1_000);
  await session.commit(session.transaction ?? assert.fail());
  const changes = [];
  while (changes.length <= rows.length) changes.push(...(await feed.next(1_000, 60_000)));
  assert.deepEqual(
    changes.map(({ id, time }) => [id, clock.now() - time]),
    [[-1, 1_000], ...rows.map((_, id) => [id, 0])],
  );
});
