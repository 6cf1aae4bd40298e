import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { TimeSlicedCursor } from "./document-cursor.ts";

test("a document that does not fit into a batch begins the next batch", async () => {
  const { engine, session, insert, cursor: cursorOf } = await documentsDatabase();
  await insert(...numberedDocuments(5, () => ({ text: "x".repeat(100) })));
  await session.settled();
  const cursor = cursorOf({ sort: documentOf({ text: 1 }), limit: 4 });
  const sizes: number[] = [];
  while (!cursor.isExhausted) sizes.push((await cursor.next(10, 300)).length);
  assert.deepEqual(sizes, [2, 2]);
  await engine.close();
});

test("reading an evicted cursor throws the reason", async () => {
  const { engine, session, insert, cursor: cursorOf } = await documentsDatabase();
  await insert(...numberedDocuments(10));
  await session.settled();
  const cursor = cursorOf({ sort: documentOf({ a: 1 }) });
  assert.ok(cursor instanceof TimeSlicedCursor);
  await cursor.next(5, 1_000);
  cursor.endWith(mqlError("CursorKilled", "Cursor was ended for other queries"));
  assert.equal(cursor.isExhausted, false);
  assert.throws(() => void cursor.next(5, 1_000), hasMongoCode(237));
  assert.equal((await engine.stats()).snapshotAgeMsMax, 0);
  await engine.close();
});

test("a failed cursor keeps failing, and does not appear exhausted", async () => {
  const { engine, session, insert, cursor: cursorOf } = await documentsDatabase();
  await insert({ a: 1 }, { a: 0 }, { a: 1 });
  await session.settled();
  const cursor = cursorOf({ filter: documentOf({ $expr: { $divide: [1, "$a"] } }) });
  assert.equal((await cursor.next(1, 1_000)).length, 1);
  for (let attempts = 0; attempts < 2; attempts++) {
    await assert.rejects(async () => cursor.next(5, 1_000), /divide by zero/);
    assert.equal(cursor.isExhausted, false);
  }
  await engine.close();
});
