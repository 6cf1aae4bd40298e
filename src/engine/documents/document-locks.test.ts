import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { Session } from "../sessions/session.ts";

type Plain = Readonly<Record<string, unknown>>;

async function fixture(t: TestContext, count = 3, clock?: SimulatedClock) {
  const database = await documentsDatabase(clock);
  const { engine, documents, session, insert } = database;
  t.after(() => engine.close());
  await documents.createIndexes(session.context, "b", [
    { key: documentOf({ key: 1 }), isUnique: true },
  ]);
  await insert(...numberedDocuments(count, (id) => ({ key: id, n: 0 })));
  await session.settled();
  return {
    ...database,
    async begin() {
      const own = engine.openSession();
      await own.begin();
      documents.useSnapshotIsolation(own.context);
      const transaction = own.transaction ?? assert.fail();
      const commit = () => own.commit(transaction);
      return { own, commit, rollback: () => own.rollback(transaction) };
    },
    add(writer: Session, filter: Plain, more: Plain = {}) {
      const request = { filter: documentOf(filter), update: documentOf({ $inc: { n: 1 } }) };
      return documents.update(writer.context, { bucket: "b", ...request, isMulti: false, ...more });
    },
    put(writer: Session, ...rows: readonly Plain[]) {
      return documents.insert(writer.context, { bucket: "b", documents: rows.map(encodeObject) });
    },
    async counters() {
      const all = await drainCursor(await documents.find(session.context, { bucket: "b" }));
      return all.map((each) => (each as Plain)["n"]);
    },
  };
}

const conflict = { code: "CONFLICT" };

test("with snapshot isolation, changes to documents that were only read do not conflict", async (t) => {
  const { documents, session, begin, add, put, counters } = await fixture(t);
  const { own, commit } = await begin();
  await put(own, { _id: 3, key: 3, n: 5 });
  assert.equal(await documents.count(own.context, { bucket: "b" }), 4);
  assert.equal(
    await documents.count(own.context, { bucket: "b", filter: documentOf({ n: 0 }) }),
    3,
  );
  await add(session, { _id: 0 });
  await put(session, { _id: 4, key: 4, n: 0 });
  assert.equal(await documents.count(own.context, { bucket: "b" }), 4);
  await commit();
  assert.deepEqual(await counters(), [1, 0, 0, 5, 0]);
  assert.equal(await documents.count(session.context, { bucket: "b" }), 5);
});

test("the second transaction that writes a document or a unique key fails at once", async (t) => {
  const { session, begin, add, put, counters } = await fixture(t);
  const first = await begin();
  const second = await begin();
  const third = await begin();
  await add(first.own, { _id: 0 });
  await put(first.own, { _id: 3, key: "new", n: 1 });
  await add(session, { _id: 1 });
  await assert.rejects(async () => add(second.own, { _id: 0 }), conflict);
  await assert.rejects(async () => put(second.own, { _id: 4, key: "new" }), conflict);
  await assert.rejects(async () => add(second.own, { _id: 1 }), conflict);
  await add(third.own, { _id: 2 });
  await Promise.all([first.commit(), third.commit()]);
  assert.deepEqual(await counters(), [1, 1, 1, 1]);
});

test("writes outside a transaction wait for it to end, and see its outcome", async (t) => {
  for (const end of ["commit", "rollback"] as const) {
    const { engine, session, begin, add, put, counters } = await fixture(t);
    const holder = await begin();
    await add(holder.own, { _id: 0 });
    await put(holder.own, { _id: 3, key: 3, n: 10 }, { _id: 4, key: "taken", n: 10 });
    const updated = add(engine.openSession(), { _id: 0 });
    const upserted = add(engine.openSession(), { _id: 3 }, { isUpsert: true });
    const inserted = put(engine.openSession(), { _id: 5, key: "taken", n: 20 });
    for (const each of [updated, upserted, inserted]) assert.ok(each instanceof Promise);
    assert.deepEqual(await counters(), [0, 0, 0]);
    await holder[end]();
    await Promise.all([updated, upserted]);
    assert.equal((await inserted).failed.length, end === "commit" ? 1 : 0);
    session.seeNewest();
    assert.deepEqual(await counters(), end === "commit" ? [2, 0, 0, 11, 10] : [1, 0, 0, 1, 20]);
  }
});

test("a long update waits in the middle, and changes each document once", async (t) => {
  const { engine, session, begin, add, counters } = await fixture(t, 1_200);
  const holder = await begin();
  await add(holder.own, { _id: 900 });
  const all = add(engine.openSession(), {}, { isMulti: true });
  await until(async () => (await counters())[499] === 1);
  assert.equal((await counters())[900], 0);
  await holder.commit();
  assert.equal((await all).modified, 1_200);
  session.seeNewest();
  const expected = Array.from({ length: 1_200 }, (_, id) => (id === 900 ? 2 : 1));
  assert.deepEqual(await counters(), expected);
});

test("maxTimeMs ends the wait, and a writer that cannot wait fails the holder", async (t) => {
  const clock = new SimulatedClock();
  const { session, begin, add, counters } = await fixture(t, 3, clock);
  const holder = await begin();
  await add(holder.own, { _id: 0 });
  const late = assert.rejects(
    async () => add(session, { _id: 0 }, { maxTimeMs: 50 }),
    hasMongoCode(50),
  );
  await clock.advance(50);
  await late;
  session.atomically(() => add(session, { _id: 0 }));
  await assert.rejects(holder.commit(), conflict);
  assert.deepEqual(await counters(), [1, 0, 0]);
});
