import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { must } from "../../base/assert.ts";

const many = Array.from({ length: 3_000 }, (_, _id) => ({ _id }));

async function pausingDatabase(t: TestContext) {
  const db = await documentsDatabase(new TickingClock());
  t.after(() => db.engine.close());
  return db;
}

test("a paused statement fails when its transaction is rolled back", async (t) => {
  const { session, insert, find } = await pausingDatabase(t);
  await session.begin();
  const inserted = insert(...many);
  session.rollback(must(session.transaction));
  await assert.rejects(inserted, /Transaction was rolled back/);
  assert.deepEqual(await find(), []);
});

test("a paused statement does not join the session's next transaction", async (t) => {
  const { session, insert, find } = await pausingDatabase(t);
  await session.begin();
  const inserted = insert(...many);
  session.reset();
  await session.begin();
  await assert.rejects(inserted, /Transaction was rolled back/);
  await session.commit(must(session.transaction));
  assert.deepEqual(await find(), []);
});

test("a paused autocommit statement does not join a later transaction", async (t) => {
  const { session, insert, find } = await pausingDatabase(t);
  const inserted = insert(...many);
  await session.begin();
  await inserted;
  session.rollback(must(session.transaction));
  assert.deepEqual(await find(), many);
});

test("a call stays in its namespace when its client disconnects", async (t) => {
  const { session, documents, engine } = await pausingDatabase(t);
  session.enterNamespace("shop");
  const { context } = session;
  session.close();
  documents.createBucket(context, "orders");
  await context.settled();
  assert.deepEqual(documents.listNamespaces(engine.openSession().context), ["shop"]);
});

test("a call that starts after its session was closed cannot write", async (t) => {
  const { session, insert } = await pausingDatabase(t);
  await session.begin();
  session.close();
  await assert.rejects(insert({ _id: 1 }), { code: "CLOSED" });
});
