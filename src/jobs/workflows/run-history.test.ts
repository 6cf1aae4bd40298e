import assert from "node:assert/strict";
import { test } from "node:test";
import { latch, openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

test("a worker that has lost its run cannot commit a step", async (t) => {
  const db = await openLibrary(t);
  const stalled = latch();
  const entered = latch();
  let calls = 0;
  const workflow = defineWorkflow("w", (flow) => {
    return flow.transact("pay", async (tx) => {
      entered.open();
      if (calls++ === 0) await stalled.opened;
      await tx.keys().increment("paid", 1n);
    });
  });
  const worker = db.workflows.work(workflow, { concurrency: 2, ...ignoreFailures });
  const handle = await db.workflows.start(workflow, "a", undefined);
  await entered.opened;
  await db.events.reschedule({ topic: "workflow.w", ids: ["a"] }, db.clock.now());
  await handle.result();
  stalled.open();
  await worker.close();
  assert.equal(String(await db.keys.get("paid")), "1");
});

test("a history of several pages is stored, replayed, read and forked", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  let calls = 0;
  const sizes = Array.from({ length: 1100 }, (_, n) => (n < 6 ? 900_000 : 1));
  const workflow = defineWorkflow("w", async (flow) => {
    const steps = sizes.map((size, n) => flow.step(`${n}`, () => `${calls++ % 10}`.repeat(size)));
    const { length } = (await Promise.all(steps)).join("");
    await flow.sleep("nap", 10);
    return length;
  });
  const first = workflows.work(workflow);
  const handle = await workflows.start(workflow, "a", undefined);
  await clock.advance(0, { patienceMs: 60_000 });
  await first.close();
  const fork = await workflows.fork(workflow, "a", { id: "b", from: "1099" });
  workflows.work(workflow);
  await clock.advance(1000, { patienceMs: 60_000 });
  assert.deepEqual(
    [await handle.result(), await fork.result(), calls],
    [5_401_094, 5_401_094, 1101],
  );
  assert.equal((await workflows.get(workflow, "b"))?.steps.length, 1101);
});

test("workers that share a long run continue their executions instead of replaying", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  let replays = 0;
  const workflow = defineWorkflow("w", async (flow) => {
    replays++;
    const stop = flow.waitFor<number>("stop");
    let sum = 0;
    for (let n = 1; n <= 60; n++) {
      sum += await flow.step(`add ${n}`, () => n);
      await flow.sleep(`nap ${n}`, 10);
    }
    return [sum, await stop];
  });
  for (let n = 0; n < 3; n++) workflows.work(workflow);
  const handle = await workflows.start(workflow, "a", undefined);
  await clock.advance(305);
  await workflows.signal(workflow, "a", "stop", 7);
  await clock.advance(305);
  assert.deepEqual(await handle.result(), [1830, 7]);
  assert.ok(replays <= 11, `${replays} replays`);
});
