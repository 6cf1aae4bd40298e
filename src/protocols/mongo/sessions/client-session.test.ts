import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase } from "../../../../test/support/documents-database.ts";
import { TickingClock } from "../../../../test/support/ticking-clock.ts";
import { ClientSession } from "./client-session.ts";

const many = Array.from({ length: 3_000 }, (_, _id) => ({ _id }));

async function duringInsert(t: TestContext) {
  const db = await documentsDatabase(new TickingClock());
  t.after(() => db.engine.close());
  const client = new ClientSession("client", () => db.session);
  await client.begin(1n);
  return { db, client, inserted: Promise.resolve(client.run(() => db.insert(...many))) };
}

test("commit() waits for a running statement", async (t) => {
  const { db, client, inserted } = await duringInsert(t);
  await Promise.all([client.commit(1n), client.commit(1n), inserted]);
  assert.deepEqual(await db.find(), many);
});

test("a statement of an aborted transaction does not affect the next one", async (t) => {
  const { db, client, inserted } = await duringInsert(t);
  await Promise.all([client.begin(2n), assert.rejects(inserted, /rolled back/)]);
  client.abort(1n);
  await client.run(() => db.insert({ _id: "next" }));
  await client.commit(2n);
  assert.deepEqual(await db.find(), [{ _id: "next" }]);
});
