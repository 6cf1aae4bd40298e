/** Tests what waits for the jobs that a first worker skips because it starts at the end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLibrary } from "../../test/support/library-database.ts";

async function startAtEnd(t: TestContext, group: string) {
  const db = await openLibrary(t);
  const { events } = db;
  const children = ["a", "b"].map((id) => ({ topic: "t", id, payload: "x" }));
  const join = { topic: "joins", id: "b", payload: "x" };
  await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
  await db.clock.advance(100);
  const results: unknown[] = [];
  events.result("t", "a", { waitMs: 60_000 }).then(
    (found) => results.push(found?.result),
    (error) => results.push(error),
  );
  events.work({ topic: "t", group, from: "latest" }, () => {});
  await db.clock.advance(100);
  return { db, events, results };
}

test("a first worker at the end counts the children that it skips as cancelled", async (t) => {
  const { events, results } = await startAtEnd(t, "workers");
  assert.equal((await events.getBatch("b"))?.cancelled, 2);
  assert.deepEqual(results, [undefined]);
});

test("an observer at the end leaves the jobs to the first worker", async (t) => {
  const { db, events, results } = await startAtEnd(t, "audit");
  events.work({ topic: "t", storeResults: true }, ({ id }) => `ran ${id}`);
  await db.clock.advance(100);
  const batch = await events.getBatch("b");
  assert.deepEqual([batch?.done, batch?.cancelled], [2, 0]);
  assert.deepEqual(results, ["ran a"]);
});
