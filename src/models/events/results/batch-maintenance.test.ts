import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary } from "../../../../test/support/library-database.ts";

const join = { topic: "joins", id: "j", payload: "x" };

function childrenIn(topic: string, length: number) {
  return Array.from({ length }, (_, n) => ({ topic, id: `${n}`, payload: "x" }));
}

test("cancel-rest cancels the children of all chunks after a failure", async (t) => {
  const db = await openLibrary(t);
  const children = [...childrenIn("waiting", 1200), ...childrenIn("failing", 1)];
  const batch = { id: "b", children, join, onFailure: "cancel-rest" } as const;
  await db.transact((tx) => tx.events.startBatch(batch));
  db.events.work({ topic: "failing" }, (event) => event.nack("No", { final: true }));
  await db.clock.advance(0);
  const counts = { total: 1201, done: 0, dead: 1, cancelled: 1200 };
  assert.deepEqual(await db.jobs.batchState("b"), counts);
  assert.equal(await db.events.eventState("joins", "j"), "ready");
});

test("skipped and deleted children count, and a batch expires only after its join", async (t) => {
  const db = await openLibrary(t);
  const { events, clock } = db;
  const children = [...childrenIn("deleted", 2), ...childrenIn("skipped", 3)];
  await events.createGroup("workers", "skipped");
  await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
  await events.deleteTopic("deleted");
  await events.seekGroup("workers", "skipped", { position: "latest" });
  await clock.advance(30 * dayMs);
  assert.equal((await events.getBatch("b"))?.cancelled, 5);
  events.work({ topic: "joins" }, () => {});
  await clock.advance(9 * dayMs);
  assert.equal(await events.getBatch("b"), undefined);
});
