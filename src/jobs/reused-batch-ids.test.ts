/** Starting a batch with the id of one whose join will not run. */
// oxlint-disable unicorn/no-thenable -- `then` is an option of jobs.batch()
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { dayMs, ignoreFailures, latch, openLibrary } from "../../test/support/library-database.ts";
import { KEY_U48_MAX } from "../base/key.ts";
import { PermanentError } from "../base/permanent-error.ts";
import type { Engine } from "../engine/engine.ts";
import { homeBatchTable, readBatchesBefore } from "../models/events/results/batch-rows.ts";
import { defineJob } from "./define-job.ts";
import { defineWorkflow } from "./workflows/define-workflow.ts";

const part = defineJob<string, string>("part");
const join = defineJob<string, string[]>("join");

async function openWithWorkers(t: TestContext) {
  const db = await openLibrary(t);
  const parts: string[] = [];
  db.jobs.work(part, {}, (text) => {
    parts.push(text);
    return text;
  });
  db.jobs.work(join, ignoreFailures, async (text, run) => {
    if (text === "bad") throw new PermanentError("Bad");
    const results = [text];
    for await (const { result } of run.children()) results.push(String(result));
    return results;
  });
  const start = (text: string, delayMs: number) =>
    db.jobs.batch("b", [part.call(text, { in: delayMs })], { then: join.call(text) });
  return { db, parts, start };
}

test("a batch whose join was cancelled is replaced, and its children do not count", async (t) => {
  const { db, parts, start } = await openWithWorkers(t);
  await (await start("old", 1000)).cancel();
  const handle = await start("new", 2000);
  await db.clock.advance(1999);
  assert.deepEqual([parts, await db.events.eventState("join", "b")], [["old"], "pending"]);
  await db.clock.advance(1);
  assert.deepEqual(await handle.result(), ["new", "new"]);
});

for (const isRolledBack of [false, true]) {
  test(`a transaction replaces a batch, or rolls back (${isRolledBack})`, async (t) => {
    const { db, start } = await openWithWorkers(t);
    await start("old", 1000);
    const replacing = db.transact((tx) => {
      tx.events.cancel({ topic: "join", ids: ["b"] });
      tx.jobs.batch("b", [part.call("new")], { then: join.call("new") });
      if (isRolledBack) throw new Error("Stop");
    });
    await (isRolledBack ? assert.rejects(replacing, /Stop/) : replacing);
    await db.clock.advance(1000);
    const text = isRolledBack ? "old" : "new";
    assert.deepEqual(await db.jobs.handle(join, "b").result(), [text, text]);
  });
}

test("a join that is a dead letter keeps its batch, which is an error once its id has expired", async (t) => {
  const { db, parts, start } = await openWithWorkers(t);
  await start("bad", 0);
  await db.clock.advance(dayMs);
  await start("duplicate", 0);
  await db.clock.advance(30 * dayMs);
  const refusal = { code: "ALREADY_EXISTS", message: /its join join\/b is a dead letter/ };
  await assert.rejects(start("refused", 0), refusal);
  await db.events.purgeDeadLetters({ topic: "join" });
  const handle = await start("new", 0);
  await db.clock.advance(0);
  assert.deepEqual([await handle.result(), ...parts], [["new", "new"], "bad", "new"]);
});

test("a replaced batch is not listed, frees its skipped children's ids, and expires alone", async (t) => {
  const db = await openLibrary(t);
  await db.events.createGroup("workers", "part");
  const start = (id: string, child: string) =>
    db.jobs.batch(id, [part.call(child, { id: child })], { then: join.call(child) });
  await (await start("b", "old")).cancel();
  await start("b", "new");
  assert.equal((await db.events.listBatches({})).items.length, 1);
  await db.events.seekGroup("workers", "part", { position: "latest" });
  await db.clock.advance(30 * dayMs);
  const { items } = await db.events.listBatchChildren({ id: "b" });
  assert.deepEqual(
    items.map(({ id }) => id),
    ["new"],
  );
  const { tip } = (db as unknown as Engine).shardParts.shard;
  const stored = readBatchesBefore(tip, homeBatchTable(0), KEY_U48_MAX);
  assert.equal([...stored].length, 1);
  await start("other", "old");
  assert.equal(await db.events.eventState("part", "old"), "ready");
});

test("a batch is refused if another job has taken the id of its cancelled join", async (t) => {
  const { db, start } = await openWithWorkers(t);
  await (await start("old", 1000)).cancel();
  await db.jobs.add(join, "by hand", { id: "b" });
  await assert.rejects(start("new", 0), { code: "ALREADY_EXISTS", message: /another event has/ });
});

test("a cancelled join that is still running does not read the next batch's children", async (t) => {
  const db = await openLibrary(t);
  const [started, replaced, ended] = [latch(), latch(), latch()];
  const seen: unknown[] = [];
  db.jobs.work(join, ignoreFailures, async (_text, run) => {
    started.open();
    await replaced.opened;
    try {
      for await (const { id } of run.children()) seen.push(id);
    } finally {
      ended.open();
    }
    return [];
  });
  const old = await db.jobs.batch("b", [], { then: join.call("old") });
  await started.opened;
  await old.cancel();
  await db.jobs.batch("b", [part.call("new")], { then: join.call("new") });
  replaced.open();
  await ended.opened;
  assert.deepEqual(seen, []);
});

const report = defineWorkflow("report", async (flow, text: string) => {
  await flow.sleep("pause", 1000);
  return text;
});

for (const [how, delayMs] of [
  ["workflows.cancel()", 1000],
  ["workflows.cancel() after its children have ended", 0],
  ["its handle after a signal", 1000],
  ["workflows.cancel() in the same transaction", 1000],
] as const) {
  test(`a batch is replaced if its workflow join was cancelled by ${how}`, async (t) => {
    const { db } = await openWithWorkers(t);
    const then = report.call("old");
    const old = await db.jobs.batch("b", [part.call("old", { in: delayMs })], { then });
    await db.clock.advance(0);
    if (how.endsWith("signal"))
      await db.workflows.signal(report, "b", "early").then(() => old.cancel());
    else if (!how.endsWith("transaction")) await db.workflows.cancel(report, "b");
    await db.transact(async (tx) => {
      if (how.endsWith("transaction")) await tx.workflows.cancel(report, "b");
      await tx.jobs.batch("b", [part.call("new", { in: 5000 })], { then: report.call("new") });
    });
    db.workflows.work(report);
    await db.clock.advance(5999);
    assert.equal((await db.workflows.get(report, "b"))?.state, "waiting");
    await db.clock.advance(1);
    assert.equal((await db.workflows.get(report, "b"))?.result, "new");
  });
}

test("a join does not take the id of a run that has begun, or that was no join", async (t) => {
  const { db } = await openWithWorkers(t);
  db.workflows.work(report);
  await db.jobs.batch("begun", [], { then: report.call("old") });
  await db.workflows.start(report, "plain", "old", { in: 1000 });
  await db.clock.advance(10);
  for (const id of ["begun", "plain"]) {
    await db.workflows.cancel(report, id);
    const batch = db.jobs.batch("other", [], { then: report.call("new", { id }) });
    await assert.rejects(batch, { code: "ALREADY_EXISTS" });
    assert.equal((await db.workflows.get(report, id))?.state, "cancelled");
  }
});

for (const [state, isInTransaction] of [
  ["cancelled", false],
  ["waiting", true],
] as const) {
  test(`a batch is refused if its workflow join has begun and is cancelled (${isInTransaction})`, async (t) => {
    const { db, parts } = await openWithWorkers(t);
    db.workflows.work(report);
    await db.jobs.batch("b", [], { then: report.call("old") });
    await db.clock.advance(10);
    // While the join can still end, a second start is a harmless duplicate.
    await db.jobs.batch("b", [part.call("duplicate")], { then: report.call("old") });
    if (!isInTransaction) await db.workflows.cancel(report, "b");
    const restart = db.transact(async (tx) => {
      if (isInTransaction) await tx.workflows.cancel(report, "b");
      await tx.jobs.batch("b", [part.call("new")], { then: report.call("new") });
    });
    await assert.rejects(restart, { code: "ALREADY_EXISTS", message: /cancelled after it had/ });
    await db.clock.advance(10);
    assert.deepEqual([(await db.workflows.get(report, "b"))?.state, parts], [state, []]);
  });
}
