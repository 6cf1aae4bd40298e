import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../test/support/library-database.ts";
import { open } from "../engine/open/open.ts";
import type { MemoryDatabase } from "../engine/library/database-api.ts";
import { eventResultKey } from "../models/events/topics/rows.ts";
import { defineJob } from "./define-job.ts";
import { createLibraryDatabase } from "./with-jobs.ts";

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

for (const result of ["paid", undefined]) {
  test(`a job that ran after a long pause keeps its result ${result} from its end`, async (t) => {
    const db = await openLibrary(t);
    const late = defineJob<string, string | undefined>(topic);
    db.jobs.work(late, {}, () => result);
    const handle = await db.jobs.add(late, "x", { id: "a", in: 1000 });
    await db.events.pauseTopic(topic, true);
    await db.clock.advance(10 * dayMs);
    await db.events.pauseTopic(topic, false);
    await db.clock.advance(6 * dayMs);
    assert.equal(await handle.result(), result);
    assert.equal(await db.events.eventState(topic, "a"), "acknowledged");
    await db.clock.advance(2 * dayMs);
    assert.equal(await db.events.result(topic, "a"), undefined);
    assert.equal(await db.events.eventState(topic, "a"), undefined);
  });
}

for (const days of [6.5, 10]) {
  test(`a job that succeeds on a retry after ${days} days has a state and a result`, async (t) => {
    const db = await openLibrary(t);
    const retried = defineJob<string, string>(topic, { retry: { backoffMs: [days * dayMs] } });
    db.jobs.work(retried, ignoreFailures, (data, { attempt }) => {
      if (attempt === 1) throw new Error("Declined");
      return data;
    });
    const handle = await db.jobs.add(retried, "paid", { id: "a" });
    await db.clock.advance((days + 4) * dayMs);
    assert.equal(await db.events.eventState(topic, "a"), "acknowledged");
    assert.equal(await handle.result(), "paid");
  });
}

test("eventState() reports a dead letter that has outlived its event", async (t) => {
  const { db, handle } = await withObserver(t, "bad");
  await db.clock.advance(20 * dayMs);
  assert.equal(await db.events.eventState(topic, "a"), "dead");
  await assert.rejects(handle.result(), { state: "failed" });
});

for (const cause of ["its id is remembered", "a job of its block is pending"]) {
  test(`a late result expires although ${cause}`, async (t) => {
    const db = await openLibrary(t);
    const isRemembered = cause === "its id is remembered";
    const dedupTtlMs = (isRemembered ? 100 : 7) * dayMs;
    await db.events.configureTopic(topic, { partitions: 1, dedupTtlMs });
    await db.events.createGroup("workers", topic);
    const events = [{ topic, id: "a", payload: "1", in: 1000 }];
    if (!isRemembered) events.push({ topic, id: "b", payload: "1", in: 100 * dayMs });
    await db.events.publishBatch(events);
    await db.clock.advance(dayMs);
    db.jobs.work(defineJob<number, string>(topic), {}, () => "paid");
    await db.clock.advance(6.9 * dayMs);
    assert.equal((await db.events.result(topic, "a"))?.result, '"paid"');
    await db.clock.advance(0.2 * dayMs);
    assert.equal(await db.events.result(topic, "a"), undefined);
  });
}

/** Finishes events a day after they were due. Only "paid" has a result, and "bad" fails. */
async function withLateJobs(t: TestContext, ids: readonly string[]) {
  const engine = await open(":memory:");
  const db = createLibraryDatabase(engine) as MemoryDatabase;
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.events.configureTopic(topic, { partitions: 1, dedupTtlMs: 100 * dayMs });
  await db.events.createGroup("workers", topic);
  await db.events.publishBatch(ids.map((id) => ({ topic, id, payload: JSON.stringify(id) })));
  await db.clock.advance(dayMs);
  const late = defineJob<string, string | undefined>(topic, { retry: { attempts: 1 } });
  db.jobs.work(late, ignoreFailures, (id) => {
    if (id === "bad") throw new Error("Declined");
    return id === "paid" ? id : undefined;
  });
  await db.clock.advance(1000);
  const outcomeOf = async (id: string) => {
    const { state, result } = (await db.events.result(topic, id)) ?? {};
    return [await db.events.eventState(topic, id), state, result];
  };
  return { db, shard: engine.shardParts.shard, outcomeOf };
}

const unknownOutcome = [undefined, undefined, undefined];

test("retention writes no row for a late job without a result", async (t) => {
  const { db, shard, outcomeOf } = await withLateJobs(t, ["a", "paid", "b"]);
  await db.clock.advance(6.5 * dayMs);
  const rows = shard.tip.range(eventResultKey(0, 0, 0), eventResultKey(1000, 0, 0));
  assert.equal([...rows].length, 1);
  for (const id of ["a", "b"])
    assert.deepEqual(await outcomeOf(id), ["acknowledged", "acknowledged", undefined]);
  assert.deepEqual(await outcomeOf("paid"), ["acknowledged", "acknowledged", '"paid"']);
  await db.clock.advance(dayMs);
  for (const id of ["a", "paid"]) assert.deepEqual(await outcomeOf(id), unknownOutcome);
});

test("a longer retention does not turn an expired late outcome into a success", async (t) => {
  const { db, outcomeOf } = await withLateJobs(t, ["paid", "bad"]);
  await db.clock.advance(6.5 * dayMs);
  await db.events.purgeDeadLetters({ topic, group: "workers" });
  assert.equal((await db.events.result(topic, "bad"))?.state, "dead");
  await db.clock.advance(dayMs);
  await db.events.configureTopic(topic, { retentionMs: 50 * dayMs });
  for (const id of ["paid", "bad"]) assert.deepEqual(await outcomeOf(id), unknownOutcome);
});
