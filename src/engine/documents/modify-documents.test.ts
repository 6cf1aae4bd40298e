import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

test("many documents are changed in parts, each once", async () => {
  const { engine, insert, find, update, remove } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(2_000, () => ({ a: 1 })));
  const { matched, modified } = await update({ a: { $gte: 1 } }, { $inc: { a: 1 } });
  assert.deepEqual([matched, modified], [2_000, 2_000]);
  assert.equal((await find({ a: 2 })).length, 2_000);
  const one = await update({ _id: { $gte: 1_999 }, a: 2 }, { $inc: { a: 1 } }, false);
  assert.deepEqual(one.changedIds, [1_999]);
  assert.equal((await remove({ a: 2 })).length, 1_999);
  await engine.close();
});

test("documents that are changed concurrently are checked again", async () => {
  const { engine, documents, insert, find, update } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(1_000, () => ({ a: 1 })));
  const updating = update({ a: 1 }, { $set: { b: 1 } });
  const other = engine.openSession();
  const change = { filter: documentOf({ _id: 999 }), update: documentOf({ $set: { a: 2 } }) };
  await documents.update(other.context, { bucket: "b", ...change, isMulti: false });
  assert.equal((await updating).matched, 999);
  assert.deepEqual(await find({ a: 2 }), [{ _id: 999, a: 2 }]);
  await engine.close();
});

test("in a transaction many documents are changed together", async () => {
  const { engine, session, insert, find, update } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(1_000, () => ({ a: 1 })));
  await session.begin();
  assert.equal((await update({}, { $inc: { a: 1 } })).modified, 1_000);
  assert.equal((await find({ a: 2 })).length, 1_000);
  session.rollback(session.transaction ?? assert.fail());
  assert.equal((await find({ a: 1 })).length, 1_000);
  await engine.close();
});

test("a transaction commits nothing of a statement that fails after its first steps", async () => {
  const { engine, documents, session, insert, find, update } = await documentsDatabase(
    new TickingClock(),
  );
  await insert(...numberedDocuments(1_000, (id) => ({ a: id })));
  await documents.changeBucket(session.context, "b", {
    validator: documentOf({ a: { $lt: 1_000 } }),
  });
  await session.begin();
  const transaction = session.transaction ?? assert.fail();
  await assert.rejects(update({}, { $inc: { a: 1 } }), hasMongoCode(121));
  await session.commit(transaction);
  assert.deepEqual(await find({ _id: 0 }), [{ _id: 0, a: 0 }]);
  await engine.close();
});

test("documents that are too large for one operation together are changed in parts", async () => {
  const { engine, insert, update, remove } = await documentsDatabase();
  const text = "x".repeat(9_000_000);
  for (let id = 0; id < 8; id++) await insert({ _id: id, text });
  assert.equal((await update({}, { $set: { a: 1 } })).modified, 8);
  assert.equal((await remove()).length, 8);
  await engine.close();
});

test("an update continues with smaller parts if a part is too large for a record", async () => {
  const { engine, insert, update } = await documentsDatabase(new TickingClock(undefined, 10));
  await insert(...numberedDocuments(16));
  assert.equal((await update({}, { $set: { text: "x".repeat(2_200_000) } })).modified, 16);
  await engine.close();
});
