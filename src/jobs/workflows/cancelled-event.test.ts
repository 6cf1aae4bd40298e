/** Tests cancels of a run's event while a worker executes a step that has an undo function. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { busyFor, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { PREPARED_RUNS_MIN } from "../../models/events/changes/prepared-change.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

const selector = { topic: "workflow.order", meta: { customer: "ann" } };
const tagged = { meta: selector.meta };
const once = ["begin", "reserved", "undo", "released"];

async function openShop(t: TestContext) {
  const db = await openLibrary(t);
  const log: string[] = [];
  const work = async (first: string, last: string) => {
    log.push(first);
    await busyFor(db, 5000);
    log.push(last);
  };
  const order = defineWorkflow("order", async (flow) => {
    await flow.step("reserve", () => work("begin", "reserved"), {
      undo: () => work("undo", "released"),
    });
    await flow.step("ship", () => void log.push("shipped"));
  });
  db.workflows.work(order, { concurrency: 4, ...ignoreFailures });
  return { db, log, order };
}

type Database = Awaited<ReturnType<typeof openLibrary>>;

const cancels: Record<string, (db: Database) => Promise<unknown>> = {
  "by tag": (db) => db.events.cancel(selector),
  "by id": (db) => db.events.cancel({ topic: selector.topic, ids: ["a"] }),
  "in a transaction": (db) => db.transact(async (tx) => void (await tx.events.cancel(selector))),
};

for (const [name, cancel] of Object.entries(cancels)) {
  // With many runs, a transaction drafts its cancel.
  for (const others of [0, 2 * PREPARED_RUNS_MIN]) {
    test(`a cancel ${name} beside ${others} runs lets a running step end before its undo`, async (t) => {
      const { db, log, order } = await openShop(t);
      await db.workflows.start(order, "a", undefined, tagged);
      await db.clock.advance(100);
      await db.events.pauseTopic(selector.topic, true);
      for (let at = 0; at < others; at++)
        await db.workflows.start(order, `other${at}`, undefined, tagged);
      await cancel(db);
      await db.events.cancel({ topic: selector.topic, prefix: "other" });
      await db.events.pauseTopic(selector.topic, false);
      await db.clock.advance(20_000);
      assert.deepEqual(log, once);
      assert.equal((await db.workflows.get(order, "a"))?.state, "cancelled");
    });
  }
}

test("a second cancel does not repeat a running undo, and retry() continues the run", async (t) => {
  const { db, log, order } = await openShop(t);
  const handle = await db.workflows.start(order, "a", undefined, tagged);
  await db.clock.advance(100);
  assert.equal(await db.events.cancel(selector), 1);
  await db.clock.advance(6000);
  await db.events.cancel(selector);
  await db.clock.advance(20_000);
  assert.deepEqual(log, once);
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.equal(await db.workflows.retry(order, "a"), true);
  await db.clock.advance(20_000);
  assert.deepEqual(log, [...once, "begin", "reserved", "shipped"]);
});

test("a cancel that is rolled back leaves the run alone", async (t) => {
  const { db, log, order } = await openShop(t);
  await db.workflows.start(order, "a", undefined, tagged);
  await db.clock.advance(100);
  const failing = db.transact((tx) => {
    tx.events.cancel(selector);
    throw new Error("Rolled back");
  });
  await assert.rejects(failing, /Rolled back/);
  await db.clock.advance(20_000);
  assert.deepEqual(log, ["begin", "reserved", "shipped"]);
});

test("a batch that cancels the rest lets a running step end before its undo", async (t) => {
  const { db, log, order } = await openShop(t);
  const [failing, join] = [defineJob("failing"), defineJob("join")];
  await db.jobs.batch("b", [order.call(undefined), failing.call(undefined)], {
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    then: join.call(undefined),
    onFailure: "cancel-rest",
  });
  db.jobs.work(join, {}, () => void log.push("joined"));
  await db.clock.advance(100);
  db.jobs.work(failing, ignoreFailures, () => Promise.reject(new PermanentError("No")));
  await db.clock.advance(20_000);
  assert.deepEqual(log, [...once, "joined"]);
});
