import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, documentOf } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { SingleRangeCursor } from "./single-range-cursor.ts";

test("all batches of a direct plan read one snapshot, despite writes in between", async () => {
  const { engine, documents, session, insert, cursor, remove } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert(...numberedDocuments(700, (id) => ({ a: id })));
  await session.settled();
  const idsOf = (found: readonly unknown[]): unknown[] => found.map((each) => Object(each)._id);
  for (const sort of [{ a: 1 }, { a: -1 }]) {
    const reading = cursor({ filter: documentOf({ a: { $gte: 100 } }), sort: documentOf(sort) });
    const first = await reading.next(10, 1_000_000);
    assert.equal(first.length, 10);
    await remove({ a: { $gte: 650 } });
    await session.settled();
    const rest = idsOf(await drainCursor(reading, 1_000));
    const expected = Array.from({ length: 590 }, (_, at) => (sort.a === 1 ? 110 + at : 689 - at));
    assert.deepEqual(rest, expected);
    await insert(...numberedDocuments(700, (id) => ({ a: id })).slice(650));
    await session.settled();
  }
  await engine.close();
});

test("a batch of a direct plan respects its byte limit, its count and the query's limit", async () => {
  const { engine, documents, session, insert, cursor } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert(...numberedDocuments(10, () => ({ a: 1, text: "x".repeat(1_000) })));
  await session.settled();
  const reading = cursor({ filter: documentOf({ a: 1 }), limit: 7 });
  assert.equal((await reading.next(2, 1_000_000)).length, 2);
  assert.equal((await reading.next(5, 3_500)).length, 3);
  assert.equal((await reading.next(5, 1)).length, 1);
  assert.equal(reading.isExhausted, false);
  assert.equal((await reading.next(5, 1_000_000)).length, 1);
  assert.equal(reading.isExhausted, true);
  const byId = cursor({ filter: documentOf({ _id: 3 }) });
  assert.equal((await byId.next(5, 1_000_000)).length, 1);
  assert.equal(byId.isExhausted, true);
  await engine.close();
});

test("an evicted direct cursor does not appear exhausted", async () => {
  const { engine, session, insert, cursor } = await documentsDatabase();
  await insert(...numberedDocuments(10));
  await session.settled();
  const reading = cursor({ filter: documentOf({ _id: { $gte: 1 } }) });
  assert.ok(reading instanceof SingleRangeCursor);
  await reading.next(2, 1_000);
  reading.endWith(new Error("Ended for others"));
  assert.equal(reading.isExhausted, false);
  assert.throws(() => void reading.next(2, 1_000), /Ended for others/);
  await engine.close();
});
