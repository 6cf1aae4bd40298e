/** A bulk task cancels runs although their events are replaced while it runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { ignoreFailures } from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import type { BulkTaskRequest } from "../../engine/monitor/bulk-task.ts";
import { createLibraryDatabase } from "../with-jobs.ts";
import { defineWorkflow } from "./define-workflow.ts";

const topic = "workflow.poll";
const ids = Array.from({ length: 20 }, (_, n) => `run-${n}`);

async function setUp(t: TestContext) {
  const fixture = await EngineFixture.start(t);
  const undone: string[] = [];
  const failing = new Set<string>();
  const poll = defineWorkflow("poll", async (flow, id: string) => {
    const fail = () => (failing.has(id) ? Promise.reject(new PermanentError("No")) : undefined);
    await flow.step("check", fail);
    if (id.startsWith("run"))
      await flow.step("hold", () => {}, { undo: () => void undone.push(id) });
    for (let n = 0; ; n++) await flow.sleep(`pause ${n}`, 70);
  });
  const library = () => createLibraryDatabase(fixture.engine);
  const work = () => {
    const worker = library().workflows.work(poll, ignoreFailures);
    return () => worker.close({ timeoutMs: 0 });
  };
  const monitor = () => fixture.engine.monitors.of("global");
  /** The task begins after half a second, and then cancels a run every 100 ms. */
  const startTask = async (more: Partial<BulkTaskRequest> = {}) => {
    await fixture.advance(1);
    const paced = { at: fixture.now + 500, perSecond: 10 };
    const { id } = await monitor().startTask({
      action: "cancel",
      filter: { topic },
      ...paced,
      ...more,
    });
    await fixture.advance(1);
    return async () => {
      for (let steps = 0; steps < 30; steps++) await fixture.advance(100);
      const { state, matched } = await monitor().task(id);
      return `${state} ${matched}`;
    };
  };
  const start = (id: string, meta = {}) => library().workflows.start(poll, id, id, { meta });
  const statesOf = async (some: readonly string[]) => {
    const runs = await Promise.all(some.map((id) => library().workflows.get("poll", id)));
    return [...new Set(runs.map((run) => run?.state))];
  };
  return { fixture, library, undone, failing, work, start, startTask, statesOf };
}

test("a task cancels runs that keep waking up, and each is undone once", async (t) => {
  const { fixture, undone, work, start, startTask, statesOf } = await setUp(t);
  const stop = work();
  for (const id of ids) await start(id);
  await fixture.advance(100);
  const finish = await startTask();
  assert.equal(await finish(), "done 20");
  assert.deepEqual([await statesOf(ids), undone.toSorted()], [["cancelled"], ids.toSorted()]);
  await stop();
});

test("a task cancels runs that were only events when it was created", async (t) => {
  const { fixture, work, startTask, statesOf } = await setUp(t);
  await fixture.events.publishBatch(ids.map((id) => ({ topic, id, payload: JSON.stringify(id) })));
  const finish = await startTask();
  const stop = work();
  assert.deepEqual([await finish(), await statesOf(ids)], ["done 20", ["cancelled"]]);
  await stop();
});

test("a task spares runs that do not match, or were started or retried after it", async (t) => {
  const { fixture, library, failing, work, start, startTask, statesOf } = await setUp(t);
  const stop = work();
  const meta = { tenant: "a" };
  failing.add("retried");
  await Promise.all([start("old", meta), start("retried", meta), start("other", { tenant: "b" })]);
  await fixture.advance(100);
  const finish = await startTask({ filter: { topic, meta } });
  failing.clear();
  assert.equal(await library().workflows.retry("poll", "retried"), true);
  await start("later", meta);
  assert.deepEqual([await finish(), await statesOf(["old"])], ["done 1", ["cancelled"]]);
  assert.deepEqual(await statesOf(["retried", "other", "later"]), ["waiting"]);
  await stop();
});

test("a task keeps its place among the runs across a restart, and stops at its limit", async (t) => {
  const { fixture, work, start, startTask, statesOf } = await setUp(t);
  const stopFirst = work();
  for (const id of ids) await start(id);
  await fixture.advance(100);
  const finish = await startTask({ limit: 19 });
  for (let steps = 0; steps < 10; steps++) await fixture.advance(100);
  await stopFirst();
  await fixture.restart();
  const stop = work();
  assert.equal(await finish(), "done 19");
  const sorted = ids.toSorted();
  assert.deepEqual(await statesOf(sorted.slice(0, -1)), ["cancelled"]);
  assert.deepEqual(await statesOf(sorted.slice(-1)), ["waiting"]);
  await stop();
});

test("a task counts a rescheduled run once while its worker keeps the event", async (t) => {
  const { fixture, library, startTask, statesOf } = await setUp(t);
  const { workflows, events, clock } = library();
  const slow = defineWorkflow("poll", async (flow) => {
    const busy = () => new Promise<void>((resolve) => clock.after(10_000, resolve));
    await flow.step("hold", busy, { undo: () => {} });
  });
  const worker = workflows.work(slow, ignoreFailures);
  for (const id of ids) await workflows.start(slow, id, undefined, { in: 60_000 });
  const finish = await startTask({ at: fixture.now });
  const last = ids.slice(-1);
  await events.reschedule({ topic, ids: last }, fixture.now);
  const outcome = await finish();
  for (let steps = 0; steps < 10; steps++) await fixture.advance(1000);
  await worker.close({ timeoutMs: 0 });
  assert.deepEqual([outcome, await statesOf(ids)], ["done 20", ["cancelled"]]);
});
