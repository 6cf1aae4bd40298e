/** Limits and a full disk refuse new runs, but never repeat a step or refuse a cancellation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startLimitsTestServer } from "../support/limited-server.ts";
import { until } from "../support/until.ts";
import { connect } from "../../src/client/connect.ts";
import { defineJob } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { defineWorkflow } from "../../src/jobs/workflows/define-workflow.ts";

const refused = { code: "LIMIT_EXCEEDED" };
const large = "x".repeat(50_000);
const idle = defineWorkflow("w", async (_flow, input: string) => input);
const space = "namespaces/global";

async function start(t: TestContext, isEmbedded = false) {
  const server = await startLimitsTestServer(t);
  const remote = await connect(String(server.ready.grpc));
  server.atEnd(() => remote.close());
  const local = createLibraryDatabase(server.engine);
  const ended = (id: string) => {
    return until(async () => (await local.events.getRun({ topic: "workflow.w", id }))?.result);
  };
  return { ...server, local, ended, db: isEmbedded ? local : remote };
}

const cases = [
  ["embedded", { storageBytes: 1 }],
  ["remote", { storageBytes: 1 }],
  ["remote", { pendingEvents: 1 }],
  ["remote", { requestsPerSecond: 1 }],
  ["remote", { bytesPerSecond: 1 }],
  ["remote", { eventsPerSecond: 1 }],
] as const;

for (const [access, limits] of cases) {
  test(`${access} runs finish and can be cancelled at ${JSON.stringify(limits)}`, async (t) => {
    const { db, limit, ended } = await start(t, access === "embedded");
    let isLimited = false;
    const charge = t.mock.fn(() => until(() => isLimited && large));
    const child = defineWorkflow("child", async () => 7);
    const workflow = defineWorkflow("w", async (flow) => {
      await flow.step("charge", charge);
      await flow.sleep("pause", 5);
      await flow.transact("nothing", async () => {});
      return flow.child("child", child, undefined);
    });
    db.workflows.work(child);
    await (await db.workflows.start(child, "first", undefined)).result();
    db.workflows.work(workflow);
    await db.workflows.start(workflow, "later", undefined, { in: 1e6 });
    await db.workflows.start(workflow, "a", undefined);
    await until(() => charge.mock.callCount());
    await limit(space, limits);
    const add = (id: string) =>
      db.events.startRun({ topic: "workflow.w", id, input: "1", in: 1e6 });
    await assert.rejects(
      add("b").then(() => add("c")),
      refused,
    );
    isLimited = true;
    assert.deepEqual([await ended("a"), charge.mock.callCount()], ["7", 1]);
    assert.equal(await db.workflows.cancel(workflow, "later"), true);
  });
}

test("runs count as storage until their topic is deleted", async (t) => {
  const { db, limit, report } = await start(t);
  await db.workflows.start(idle, "before", large);
  await limit(space, { storageBytes: 170_000 });
  await db.workflows.start(idle, "after", large);
  assert.equal(Math.round(report("storageBytes").used / large.length), 2);
  const two = db.transact(async (tx) => {
    for (const name of "ab") await tx.workflows.signal("w", "after", name, large);
  });
  await assert.rejects(two, refused);
  await db.workflows.signal("w", "after", "a", large);
  await assert.rejects(db.workflows.start(idle, "third", large), refused);
  await limit(space, { storageBytes: 100_000 });
  await assert.rejects(db.workflows.fork("w", "after", { id: "fork" }), refused);
  await db.events.deleteTopic("workflow.w");
  await db.keys.set("k", large);
});

test("a step's transaction commits although it uses up the request rate", async (t) => {
  const { db, local, limit, engine, time, ended } = await start(t);
  const workflow = defineWorkflow("w", (flow) => {
    return flow.transact("charge", async (tx) => {
      await limit(space, { requestsPerSecond: 1 });
      for (const key of "abc") await tx.keys().set(key, 1);
      await tx.workflows.start(
        defineWorkflow("other", async () => {}),
        "b",
        undefined,
      );
      return 1;
    });
  });
  await local.workflows.start(workflow, "a", undefined);
  db.workflows.work(workflow);
  await until(() => engine.limits.list()[0]?.refused);
  time.ms += 10_000;
  assert.equal(await ended("a"), "1");
});

test("a job writes output in a full namespace, up to a ceiling", async (t) => {
  const { db, limit, report } = await start(t, true);
  const job = defineJob<number, void>("j");
  const [short] = [await db.jobs.add(job, 3, { priority: 1 }), await db.jobs.add(job, 10_000)];
  await limit(space, { storageBytes: 1 });
  const worker = db.jobs.work(job, { onFailure() {} }, async (chunks, run) => {
    await Promise.all(Array.from({ length: Math.min(chunks, 3) }, () => run.write(1)));
    for (let at = 3; at < chunks; at += 100)
      await Promise.all(Array.from({ length: 100 }, () => run.write(1)));
  });
  await short.result();
  await until(() => report("storageBytes").refused > 0);
  assert.ok(report("storageBytes").used < 140_000);
  await assert.rejects(db.jobs.add(job, 1), refused);
  await limit(space, { storageBytes: 1e8 });
  await worker.close();
});

test("output beyond the ceiling waits for a quota, without a timeout of its step", async (t) => {
  const { db, limit, report, ended } = await start(t, true);
  const workflow = defineWorkflow("w", (flow) => {
    return flow.step(
      "charge",
      async (run) => {
        for (let chunks = 0; chunks < 4; chunks++) await run.write(large);
        return run.attempt;
      },
      { timeoutMs: 400 },
    );
  });
  await limit(space, { storageBytes: 10_000 });
  await db.workflows.start(workflow, "a", undefined);
  db.workflows.work(workflow);
  await until(() => report("storageBytes").refused >= 3);
  await limit(space, { storageBytes: 1e6 });
  assert.equal(await ended("a"), "1");
});

test("on a full disk, a step's result waits and cancel() works", async (t) => {
  const disk = { freeBytes: 1e12, totalBytes: 1e12 };
  const { engine } = await startLimitsTestServer(t, {
    disk: { reserveBytes: 1e8, measure: async () => ({ ...disk }) },
  });
  const db = createLibraryDatabase(engine);
  const saves = t.mock.method(db.events, "saveRun");
  const charge = t.mock.fn(async () => {
    disk.freeBytes = 1e7;
    await until(() => engine.notWritable());
    return large;
  });
  const workflow = defineWorkflow("w", (flow) => flow.step("charge", charge));
  await db.workflows.start(workflow, "later", undefined, { in: 1e6 });
  const handle = await db.workflows.start(workflow, "a", undefined);
  db.workflows.work(workflow);
  await until(() => engine.notWritable());
  const tried = saves.mock.callCount();
  await until(() => saves.mock.callCount() > tried + 1);
  await assert.rejects(db.workflows.start(workflow, "b", undefined), { code: "DISK_FULL" });
  assert.equal(await db.workflows.cancel(workflow, "later"), true);
  disk.freeBytes = 1e12;
  assert.deepEqual([await handle.result(), charge.mock.callCount()], [large, 1]);
});
