import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { keyTypeCodes } from "../../models/keys/header.ts";
import { popElements, pushElements } from "../../models/keys/lists/lists.ts";
import { allKeysReadWriteSet } from "../../shard/retry-priorities.ts";
import { KeyWaiterRegistry } from "./key-waiter-registry.ts";

async function start() {
  const db = await keysFixture();
  const waiters = new KeyWaiterRegistry(db.shard, db.clock);
  const { space } = db.context();
  const awaited = { space: () => space, keys: ["a", "b"], type: keyTypeCodes.list, timeoutMs: 100 };
  const values = [Buffer.from("x")];
  const push = () => db.run((tx, at) => pushElements(tx, at, { key: "b", end: "left", values }));
  return { db, waiters, awaited, push };
}

test("one element costs one attempt, after an exclusive transaction has ended", async () => {
  const { db, waiters, awaited, push } = await start();
  let attempts = 0;
  const attempt = (key: string) => {
    attempts++;
    return db.run((tx, at) => popElements(tx, at, { key, end: "left", count: 1 }))?.length;
  };
  const results = Array.from({ length: 3 }, () => waiters.wait({ ...awaited, attempt }).result);
  const turn = db.shard.retryPriorities.take(allKeysReadWriteSet);
  await turn?.begun;
  push();
  await db.pass(1);
  assert.equal(attempts, 0);
  turn?.end();
  await results[0];
  await db.pass(100);
  assert.deepEqual([attempts, await Promise.all(results)], [1, [1, undefined, undefined]]);
  assert.equal(db.shard.watched.active, false);
});

test("watch() offers a key once for each write, and close() ends waits", async () => {
  const { db, waiters, awaited, push } = await start();
  const offers: string[] = [];
  push();
  const never = waiters.watch({ ...awaited, isWrite: true }, async (key) => offers.push(key));
  await db.pass(1);
  push();
  await db.pass(1);
  assert.deepEqual(offers, ["b", "b"]);
  waiters.close();
  await assert.rejects(never.result, { code: "CLOSED" });
});
