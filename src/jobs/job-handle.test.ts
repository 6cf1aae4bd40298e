import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";

const topic = "t";
const job = defineJob<string, string>(topic, { retry: { attempts: 1 } });

/** Adds a job that ends after a second, while the group "audit" takes 20. */
async function withObserver(t: TestContext, data: string) {
  const db = await openLibrary(t);
  const runs: string[] = [];
  const observed: boolean[] = [];
  db.events.work({ topic, group: "audit" }, async ({ signal }) => {
    await busyFor(db, 20_000);
    observed.push(!signal.aborted);
  });
  db.jobs.work(job, ignoreFailures, async (given) => {
    runs.push(given);
    await busyFor(db, 1000);
    if (given === "bad") throw new Error("Declined");
    return given;
  });
  const handle = await db.jobs.add(job, data, { id: "a" });
  await db.clock.advance(1);
  return { db, handle, runs, observed };
}

test("cancel() leaves a completed job its result and id, and to its observer", async (t) => {
  const { db, handle, runs, observed } = await withObserver(t, "first");
  await db.clock.advance(1000);
  assert.deepEqual([await handle.cancel(), await handle.result()], [false, "first"]);
  await db.jobs.add(job, "second", { id: "a" });
  await db.clock.advance(60_000);
  assert.deepEqual([runs, observed], [["first"], [true]]);
});

test("cancel() leaves a failed job that an observer has not finished", async (t) => {
  const { db, handle } = await withObserver(t, "bad");
  await db.clock.advance(1000);
  assert.equal(await handle.cancel(), false);
  await assert.rejects(handle.result(), { state: "failed" });
});

test("cancel() leaves a completed job that was rescheduled for its observer", async (t) => {
  const { db, handle } = await withObserver(t, "first");
  await db.clock.advance(1000);
  assert.equal(await db.events.reschedule({ topic, ids: ["a"] }, db.clock.now() + dayMs), 1);
  assert.equal(await handle.cancel(), false);
});

test("cancel() removes a running job from every group", async (t) => {
  const { db, handle, observed } = await withObserver(t, "first");
  assert.equal(await handle.cancel(), true);
  await db.clock.advance(60_000);
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.deepEqual(observed, [false]);
});

test("events.cancel() still withdraws a completed job from its observer", async (t) => {
  const { db, observed } = await withObserver(t, "first");
  await db.clock.advance(1000);
  assert.equal(await db.events.cancel({ topic, ids: ["a"] }), 1);
  await db.clock.advance(60_000);
  assert.deepEqual(observed, [false]);
});
