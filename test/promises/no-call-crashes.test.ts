/** No order of calls and no thrown value ends the application, embedded or over the network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";

async function embedded(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close());
  return db;
}

test("a transaction that nobody awaits fails the one around it, embedded", async (t) => {
  const db = await embedded(t);
  const outer = db.transact((tx) => {
    tx.keys().set("a", "1");
    void db.transact((inner) => inner.keys().set("b", "1"));
  });
  await assert.rejects(outer, /Transaction function must not call the database/);
  assert.deepEqual([await db.keys.get("a"), await db.keys.get("b")], [undefined, undefined]);
});

test("a transaction that nobody awaits fails the one around it, over the network", async (t) => {
  const { remote: db } = await serveDatabase(t);
  const outer = db.transact(async (tx) => {
    await tx.keys().set("a", "1");
    void db.transact(async (inner) => inner.keys().set("b", "1"));
  });
  await assert.rejects(outer, /Transaction cannot run inside the function of another/);
  assert.deepEqual([await db.keys.get("a"), await db.keys.get("b")], [undefined, undefined]);
});
