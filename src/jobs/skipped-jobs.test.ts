/** Tests what waits for the jobs that a seek skips, or a first worker that starts at the end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLibrary } from "../../test/support/library-database.ts";
import { REPORTED_EVENTS_MAX } from "../models/events/results/skipped-event-reporter.ts";
import { defineJob } from "./define-job.ts";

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

for (const count of [1, 20, 10 * REPORTED_EVENTS_MAX]) {
  test(`${count} children that move to a time that a seek has skipped count as cancelled when due`, async (t) => {
    const db = await openLibrary(t);
    const { events, clock } = db;
    const at = clock.now() + 60_000;
    const children = Array.from({ length: count }, (_, n) => {
      return { topic: "t", id: `c${n}`, payload: "x", at };
    });
    const join = { topic: "joins", id: "b", payload: "x" };
    await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
    await events.createGroup("workers", "t");
    await events.seekGroup("workers", "t", { position: { time: clock.now() + 5000 } });
    await clock.advance(100);
    assert.equal((await events.getBatch("b"))?.cancelled, 0);
    await db.transact(async (tx) => {
      await tx.events.reschedule({ topic: "t", prefix: "c" }, clock.now() + 1000);
    });
    await clock.advance(900);
    assert.equal((await events.getBatch("b"))?.cancelled, 0);
    await clock.advance(1000);
    assert.equal((await events.getBatch("b"))?.cancelled, count);
  });
}

for (const revival of ["a reschedule", "another seek"]) {
  test(`a skipped job that ${revival} revives before its time runs as usual`, async (t) => {
    const db = await openLibrary(t);
    const { events, jobs, clock } = db;
    const job = defineJob<undefined, string>("t");
    jobs.work(job, {}, () => "ran");
    const handle = await jobs.add(job, undefined, { id: "a", in: 1000 });
    const result = handle.result();
    await events.seekGroup("workers", "t", { position: { time: clock.now() + 5000 } });
    await clock.advance(500);
    if (revival === "another seek") await events.seekGroup("workers", "t", { position: "latest" });
    else await events.reschedule({ topic: "t", ids: ["a"] }, clock.now() + 6000);
    await clock.advance(10_000);
    assert.equal(await result, "ran");
  });
}
