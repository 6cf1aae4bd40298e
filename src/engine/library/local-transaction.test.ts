import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../../test/support/library-database.ts";
import type { RemoteTransaction } from "./async-transaction-api.ts";

async function addOne(tx: RemoteTransaction): Promise<number> {
  const count = Number((await tx.keys().get("count")) ?? 0) + 1;
  await tx.keys().set("count", count);
  await tx.bucket("counts").insert({ _id: count });
  await tx.events.publish({ topic: "counted", id: `${count}`, in: 1000, payload: "x" });
  return count;
}

test("async transactions are retried after conflicts without advancing simulated time", async (t) => {
  const db = await openLibrary(t);
  const counts = await Promise.all(Array.from({ length: 100 }, () => db.transact(addOne)));
  assert.equal(new Set(counts).size, 100);
  assert.equal(await db.bucket("counts").count(), 100);
  assert.equal((await db.events.schedulerStatus()).pending, 100);
});

test("a plain function that returns a promise commits only when that resolves", async (t) => {
  const db = await openLibrary(t);
  assert.equal(await db.transact((tx) => addOne(tx)), 1);
  const failing = db.transact((tx) => {
    void tx.keys().set("count", 7);
    return Promise.resolve().then(() => Promise.reject(new Error("Too late")));
  });
  await assert.rejects(failing, /Too late/);
  assert.equal(String(await db.keys.get("count")), "1");
});

test("a failed call fails its transaction even without await", async (t) => {
  const db = await openLibrary(t);
  let leaked: RemoteTransaction | undefined;
  const careless = async (tx: RemoteTransaction): Promise<void> => {
    leaked = tx;
    await addOne(tx);
    void tx.bucket("counts").insert({ _id: 1 });
  };
  await assert.rejects(db.transact(careless), { code: "ALREADY_EXISTS" });
  assert.equal(await db.keys.get("count"), undefined);
  await assert.rejects(async () => leaked?.keys().set("count", 1), { code: "CLOSED" });
  await assert.rejects(
    db.transact(async () => void db.transact(addOne)),
    /cannot be nested/,
  );
});

test("concurrent calls of a transaction stay in their namespaces", async (t) => {
  const db = await openLibrary(t);
  await db.namespaces.create("other");
  const seen = await db.transact(async (tx: RemoteTransaction) => {
    const own = tx.bucket("b");
    const other = tx.bucket("b", "other");
    await Promise.all([own.insert({ _id: 1 }), other.insert({ _id: 2 }), tx.keys().set("k", 1)]);
    for await (const key of tx.keys().scan()) await tx.zmap("other").set(key, "copied");
    return Promise.all([own.find().toArray(), other.find().toArray()]);
  });
  assert.deepEqual(seen, [[{ _id: 1 }], [{ _id: 2 }]]);
  assert.equal(String(await db.zmap("other").get("k")), "copied");
});

test("close() lets transactions and handlers in progress use documents", async (t) => {
  const db = await openLibrary(t);
  const handled = new Promise((resolve) => {
    db.events.work({ topic: "t" }, () => {
      const done = db.transact(addOne).then(() => db.bucket("counts").count());
      void db.close();
      resolve(done);
      return done;
    });
  });
  await db.events.publish({ topic: "t", id: "a", payload: "x" });
  assert.equal(await handled, 1);
});
