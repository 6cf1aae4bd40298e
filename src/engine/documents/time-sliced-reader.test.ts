import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";

test("a cursor shows one state, whatever its session does meanwhile", async () => {
  const { engine, session, insert, remove, cursor: cursorOf } = await documentsDatabase();
  await insert(...numberedDocuments(300));
  await session.settled();
  const cursor = cursorOf();
  assert.equal((await cursor.next(10, 1_000_000)).length, 10);
  await session.begin();
  await remove({ _id: { $lt: 200 } });
  assert.equal((await cursor.next(10, 1_000_000)).length, 10);
  session.rollback(session.transaction ?? assert.fail());
  await remove();
  assert.equal((await drainCursor(cursor)).length, 280);
  await engine.close();
});

test("a cursor sees the state at the time of its first read", async () => {
  const { engine, session, insert, remove, cursor: cursorOf } = await documentsDatabase();
  await insert(...numberedDocuments(300));
  await session.settled();
  const cursor = cursorOf();
  await remove({ _id: { $lt: 100 } });
  await session.settled();
  assert.equal((await drainCursor(cursor)).length, 200);
  await engine.close();
});

test("a cursor that begins with writes in flight shows them once", async () => {
  const { engine, session, insert, cursor: cursorOf } = await documentsDatabase();
  void insert(...numberedDocuments(50));
  assert.ok(session.pending);
  const cursor = cursorOf();
  const first = await cursor.next(10, 1_000_000);
  assert.equal(first.length + (await drainCursor(cursor)).length, 50);
  await engine.close();
});

test("a cursor that is closed while it reads holds nothing", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, insert, cursor: cursorOf } = database;
  void insert(...numberedDocuments(50));
  const cursor = cursorOf();
  const reading = cursor.next(10, 1_000_000);
  cursor.close();
  await reading;
  assert.equal((await engine.stats()).snapshotAgeMsMax, 0);
  await engine.close();
});

test("a read fails at its time limit", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, insert, cursor: cursorOf } = database;
  await insert(...numberedDocuments(2_000));
  const cursor = cursorOf({ maxTimeMs: 5 });
  await assert.rejects(async () => drainCursor(cursor), hasMongoCode(50));
  assert.equal((await engine.stats()).snapshotAgeMsMax, 0);
  await engine.close();
});

test("a read ends when its client disconnects, but a write continues", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, session, insert, update, cursor: cursorOf } = database;
  await insert(...numberedDocuments(2_000));
  await session.settled();
  const cursor = cursorOf();
  const reading = drainCursor(cursor, 2_000);
  session.reset();
  await assert.rejects(reading, { code: "CLOSED" });
  assert.equal((await engine.stats()).snapshotAgeMsMax, 0);
  const writing = update({}, { $set: { a: 1 } });
  session.reset();
  assert.equal((await writing).modified, 2_000);
  await engine.close();
});

test("a query fails at its deadline while it waits for a slice", async (t) => {
  const clock = new TickingClock();
  const { engine, session, insert, cursor } = await documentsDatabase(clock);
  await insert(...numberedDocuments(2_000));
  await session.settled();
  const { mock } = t.mock.method(schedulerOf(clock), "nextSlice", () => new Promise(() => {}));
  const errors: unknown[] = [];
  drainCursor(cursor({ maxTimeMs: 1_000, sort: new Map([["n", 1]]) })).catch((error: unknown) =>
    errors.push(error),
  );
  await clock.advance(1_000);
  assert.deepEqual(errors.map(hasMongoCode(50)), [true]);
  mock.restore();
  await engine.close();
});
