import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../test/support/engine-fixture.ts";
import { busyFor, ignoreFailures, openLibrary } from "../../test/support/library-database.ts";
import { PermanentError } from "../base/permanent-error.ts";
import { defineJob } from "./define-job.ts";

const topic = "t";
const job = defineJob<number>(topic);
const debounced = { id: "k", replace: "unless-running" } as const;

/** Makes a dead letter for each id, with its index as data. Later jobs succeed after a second. */
async function withDeadLetters(t: TestContext, ids: readonly string[]) {
  const db = await openLibrary(t);
  const started: number[] = [];
  let isDown = true;
  db.jobs.work(job, { ...ignoreFailures, concurrency: 8 }, async (data) => {
    if (isDown) throw new PermanentError("Down");
    started.push(data);
    await busyFor(db, 1000);
  });
  for (const [index, id] of ids.entries()) {
    await db.jobs.add(job, index, { ...debounced, id });
    await db.clock.advance(1);
  }
  isDown = false;
  const redrive = async (): Promise<number> => {
    const count = await db.events.redriveDeadLetters({ topic });
    await db.clock.advance(1);
    return count;
  };
  const kept = async () => (await db.events.listDeadLetters({ topic, limit: 10_000 })).items.length;
  return { db, started, redrive, kept };
}

for (const delay of [0, 500]) {
  test(`a redrive waits for a newer job that is due in ${delay} ms`, async (t) => {
    const { db, started, redrive, kept } = await withDeadLetters(t, ["k"]);
    await db.jobs.add(job, 1, { ...debounced, in: delay });
    await db.clock.advance(1);
    assert.deepEqual([await redrive(), await kept()], [0, 1]);
    await db.clock.advance(2000);
    assert.deepEqual([await redrive(), await kept(), started], [1, 0, [1, 0]]);
  });
}

for (const count of [3, 100]) {
  test(`a redrive runs the newest of ${count} dead letters, which replaces the others`, async (t) => {
    const ids = [...Array.from({ length: count }, () => "k"), "other"];
    const { db, started, redrive, kept } = await withDeadLetters(t, ids);
    assert.deepEqual([await redrive(), await kept()], [2, 0]);
    await db.clock.advance(2000);
    assert.equal(await redrive(), 0);
    assert.deepEqual(new Set(started), new Set([count - 1, count]));
  });
}

for (const [error, redriven, kept] of [
  ["new", ["c"], 0],
  ["old", [], 3],
] as const) {
  test(`a retry task for the ${error} error purges older dead letters only if it runs the newest`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
    const { events, monitors } = db.engine;
    const started: string[] = [];
    events.work({ topic, ...ignoreFailures }, async (event) => {
      const count = started.push(String(event.payload));
      if (count <= 3) await event.nack(count === 3 ? "new" : "old");
    });
    for (const payload of ["a", "b", "c"]) {
      await events.publish({ topic, id: "k", payload }, { replace: "unless-running" });
      await db.advance(100);
    }
    await monitors.of("global").startTask({ action: "retry", filter: { topic, error } });
    await db.advance(1000);
    assert.deepEqual(started.slice(3), redriven);
    assert.equal((await events.listDeadLetters({ topic })).items.length, kept);
  });
}

test("a group that has yet to handle the newer job does not hold back a redrive", async (t) => {
  const { db, redrive } = await withDeadLetters(t, ["k"]);
  await db.events.createGroup("audit", topic);
  await db.jobs.add(job, 1, debounced);
  await db.clock.advance(2000);
  assert.equal(await redrive(), 1);
});

test("dead letters with one id are all redriven if they are not debounced", async (t) => {
  const db = await openLibrary(t);
  db.jobs.work(job, ignoreFailures, () => Promise.reject(new PermanentError("Down")));
  for (const data of [0, 1]) {
    await db.jobs.add(job, data, { id: "k", replace: true });
    await db.clock.advance(1);
  }
  assert.equal(await db.events.redriveDeadLetters({ topic }), 2);
});

for (const way of ["call", "task"]) {
  test(`a ${way} passes more skipped dead letters than fit in a step`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
    const { events, monitors } = db.engine;
    const publish = (count: number, delay: number) =>
      events.publishBatch(
        Array.from({ length: count }, (_, n) => ({ topic, id: `e${n}`, payload: "x", in: delay })),
        { replace: "unless-running" },
      );
    const worker = events.work({ topic, concurrency: 500, ...ignoreFailures }, (it) => it.nack());
    await publish(1110, 0);
    await db.advance(100);
    await worker.close();
    await publish(1100, 60_000);
    if (way === "call") assert.equal(await events.redriveDeadLetters({ topic }), 10);
    for (const dryRun of way === "task" ? [true, false] : []) {
      const monitor = monitors.of("global");
      const started = await monitor.startTask({ action: "retry", filter: { topic }, dryRun });
      await db.advance(1000);
      const { state, matched } = dryRun ? started : await monitor.task(started.id);
      assert.deepEqual([state, matched], ["done", 10]);
    }
    assert.equal((await events.listDeadLetters({ topic, limit: 10_000 })).items.length, 1100);
  });
}

test("a redrive does not wait for a newer job that its dead letter blocks", async (t) => {
  const db = await openLibrary(t);
  const started: string[] = [];
  await db.events.createGroup("workers", topic);
  await db.events.limitGroup("workers", topic, { perKey: { tag: "user", ordered: true } });
  db.events.work({ topic, ...ignoreFailures }, ({ payload }) => {
    if (started.push(String(payload)) === 1) throw new PermanentError("Down");
  });
  for (const payload of ["old", "new"]) {
    const event = { topic, id: "k", payload, meta: { user: "ann" } };
    await db.events.publish(event, { replace: "unless-running" });
    await db.clock.advance(100);
  }
  assert.equal(await db.events.redriveDeadLetters({ topic }), 1);
  await db.clock.advance(100);
  assert.deepEqual(started, ["old", "old", "new"]);
});

for (const meta of [{ user: "bob" }, {}] as Record<string, string>[]) {
  test(`a redrive skips a blocking letter whose newer job has the tags ${JSON.stringify(meta)}`, async (t) => {
    const db = await openLibrary(t);
    await db.events.createGroup("workers", topic);
    await db.events.limitGroup("workers", topic, { perKey: { tag: "user", ordered: true } });
    let calls = 0;
    db.events.work({ topic, concurrency: 4, ...ignoreFailures }, async () => {
      if (++calls === 1) throw new PermanentError("Down");
      await busyFor(db, 1000);
    });
    for (const tags of [{ user: "ann" }, meta]) {
      const event = { topic, id: "k", payload: "x", meta: tags };
      await db.events.publish(event, { replace: "unless-running" });
      await db.clock.advance(100);
    }
    assert.equal(await db.events.redriveDeadLetters({ topic }), 0);
    await db.clock.advance(1000);
    assert.equal(await db.events.redriveDeadLetters({ topic }), 1);
  });
}
