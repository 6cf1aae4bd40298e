/** Jobs and workflow steps beside an embedded transaction that pauses while writers wait. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { RemoteTransaction } from "../../src/engine/library/async-transaction-api.ts";
import { defineJob, defineWorkflow, open } from "../../src/index.ts";
import { latch } from "../support/library-database.ts";

const once = { tries: 1 };

async function start(t: TestContext) {
  const db = await open(":memory:", { clock: "real" });
  t.after(() => db.close({ timeoutMs: 0 }));
  return db;
}

/** Makes enough calls to pause several times. */
async function work(tx: RemoteTransaction): Promise<void> {
  for (let n = 0; n < 2_000; n++) await tx.keys().increment("k");
}

for (const options of [once, { exclusive: true }]) {
  test(`result() finds a job whose add() a pause delays: ${JSON.stringify(options)}`, async (t) => {
    const db = await start(t);
    const job = defineJob<number, number>("job");
    db.jobs.work(job, {}, async (n) => n);
    const begun = latch();
    const calls = begun.opened.then(async () => {
      await nextTurn();
      return Promise.all([db.jobs.add(job, 7, { id: "a" }), db.jobs.handle(job, "a").result()]);
    });
    await db.transact(async (tx) => {
      begun.open();
      await work(tx);
    }, options);
    assert.equal((await calls)[1], 7);
  });
}

test("handlers and steps do not time out while writers wait", async (t) => {
  const db = await start(t);
  const limit = { timeoutMs: 1 };
  const timesOutInTransaction = (signal: AbortSignal): Promise<boolean> => {
    return db.transact(async (tx) => {
      await work(tx);
      return signal.aborted;
    }, once);
  };
  const job = defineJob<null>("job");
  const inHandler = await new Promise((resolve) => {
    db.jobs.work(job, { ...limit, onFailure: () => {} }, (_, { signal }) => {
      return timesOutInTransaction(signal).then(resolve);
    });
    void db.jobs.add(job, null, { retry: { attempts: 1 } });
  });
  const inStep = await new Promise((resolve) => {
    const workflow = defineWorkflow("flow", async (flow, _: null) => {
      await flow.step("step", ({ signal }) => timesOutInTransaction(signal).then(resolve), limit);
    });
    db.workflows.work(workflow, {});
    void db.workflows.start(workflow, "a", null);
  });
  assert.deepEqual([inHandler, inStep], [false, false]);
});
