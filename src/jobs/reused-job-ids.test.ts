/** Batches and steps whose job has the id of another event, such as a dead letter of weeks ago. */
// oxlint-disable unicorn/no-thenable -- `then` is an option of jobs.batch()
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { dayMs, ignoreFailures, openLibrary } from "../../test/support/library-database.ts";
import { must } from "../base/assert.ts";
import { PermanentError } from "../base/permanent-error.ts";
import { INDEFINITE_DUE_TIME } from "../models/events/messages/schedule-time.ts";
import { defineJob } from "./define-job.ts";
import { defineWorkflow } from "./workflows/define-workflow.ts";

const charge = defineJob<string, string>("charge");
const join = defineJob<null>("join");
const order = defineWorkflow("order", (flow, text: string) =>
  flow.job("charge", charge, text, { id: "17", in: 1000 }),
);
const topic = charge.topic;

async function openShop(t: TestContext) {
  const db = await openLibrary(t);
  const declined = new Set(["old"]);
  const charged: string[] = [];
  const work = () =>
    db.jobs.work(charge, ignoreFailures, (text) => {
      if (declined.has(text)) throw new PermanentError("Declined");
      charged.push(text);
      return text;
    });
  const outcomes = async () => {
    const { items } = await db.events.listBatchChildren({ id: "b" });
    return items.slice(0, 1).map(({ state, result }) => result ?? state);
  };
  const deadLetters = async () => (await db.events.listDeadLetters({ topic })).items.length;
  return { db, declined, charged, work, outcomes, deadLetters };
}

/** Leaves a dead letter whose id is free again, and no worker. */
async function withOldDeadLetter(t: TestContext, id = "17") {
  const shop = await openShop(t);
  const worker = shop.work();
  await shop.db.jobs.add(charge, "old", { id });
  await shop.db.clock.advance(20 * dayMs);
  await worker.close();
  return shop;
}

for (const [oldEnd, others] of [
  ["succeeds", 0],
  ["fails", 0],
  ["succeeds", 1000],
] as const) {
  test(`a batch of ${others + 1} ignores a redriven job with a child's id that ${oldEnd}`, async (t) => {
    const { db, declined, work, outcomes } = await withOldDeadLetter(t);
    const rest = Array.from({ length: others }, () => charge.call("other", { in: dayMs }));
    const children = [charge.call("new", { id: "17", in: 1000 }), ...rest];
    await db.jobs.batch("b", children, { then: join.call(null), onFailure: "cancel-rest" });
    if (oldEnd === "succeeds") declined.clear();
    await db.events.redriveDeadLetters({ topic });
    work();
    await db.clock.advance(999);
    assert.deepEqual(await outcomes(), ["unfinished"]);
    await db.clock.advance(1);
    assert.deepEqual(await outcomes(), ['"new"']);
  });
}

test("a batch follows its child when that and the redriven job are rescheduled", async (t) => {
  const { db, declined, work, outcomes, charged } = await withOldDeadLetter(t);
  await db.jobs.batch("b", [charge.call("new", { id: "17" })], { then: join.call(null) });
  declined.clear();
  await db.events.redriveDeadLetters({ topic });
  assert.equal(await db.events.reschedule({ topic, ids: ["17"] }, db.clock.now() + 1000), 2);
  work();
  await db.clock.advance(1000);
  assert.deepEqual([charged, await outcomes()], [["old", "new"], ['"new"']]);
});

for (const others of [0, 2000]) {
  test(`cancelling ${others + 1} events ends no child that only shares an id`, async (t) => {
    const { db, work, outcomes } = await openShop(t);
    await db.jobs.batch("b", [charge.call("new", { id: "0" })], { then: join.call(null) });
    const meta = { kind: "duplicate" };
    const events = Array.from({ length: others + 1 }, (_, n) => {
      return { topic, id: `${n}`, payload: "0", meta, in: dayMs };
    });
    await db.events.publishBatch(events, { allowDuplicate: true });
    await db.transact(async (tx) => tx.events.cancel({ topic, meta }));
    assert.deepEqual((await db.events.listPending({ topic })).items, []);
    work();
    await db.clock.advance(0);
    assert.deepEqual(await outcomes(), ['"new"']);
  });
}

test("cancel-rest spares a redriven job with a child's id", async (t) => {
  const { db, declined, work, outcomes, charged } = await withOldDeadLetter(t);
  const children = [charge.call("new", { id: "17" }), join.call(null)];
  await db.jobs.batch("b", children, { then: charge.call("join"), onFailure: "cancel-rest" });
  await db.events.redriveDeadLetters({ topic });
  db.jobs.work(join, ignoreFailures, () => Promise.reject(new PermanentError("No")));
  await db.clock.advance(0);
  declined.clear();
  work();
  await db.clock.advance(0);
  assert.deepEqual([charged.sort(), await outcomes()], [["join", "old"], ["cancelled"]]);
});

for (const isCancelled of [false, true]) {
  const rule = isCancelled ? "cancels only its own job" : "gets the result of its own job";
  test(`a step ${rule} if an older one with its id is redriven`, async (t) => {
    const { db, declined, work, charged } = await withOldDeadLetter(t);
    await db.jobs.add(charge, "new", { id: "17", in: 1000 });
    db.workflows.work(order, ignoreFailures);
    const run = await db.workflows.start(order, "run", "unused");
    await db.clock.advance(0);
    await db.events.redriveDeadLetters({ topic });
    if (isCancelled) await db.workflows.cancel(order, "run");
    declined.clear();
    work();
    await db.clock.advance(1000);
    if (isCancelled) assert.deepEqual(charged, ["old"]);
    else assert.equal(await run.result(), "new");
  });
}

for (const isPurged of [false, true]) {
  const own = isPurged ? "has expired" : "is a dead letter";
  test(`a cancelled run spares a later job with the id of its job that ${own}`, async (t) => {
    const { db, work, charged, deadLetters } = await openShop(t);
    const patient = defineWorkflow("patient", async (flow) => {
      await flow.job("c", charge, "old", { id: "17" }).catch(() => {});
      await flow.waitFor("never");
    });
    db.workflows.work(patient, ignoreFailures);
    work();
    await db.workflows.start(patient, "run", undefined);
    await db.clock.advance(0);
    if (isPurged) await db.events.purgeDeadLetters({ topic });
    await db.clock.advance(20 * dayMs);
    await db.jobs.add(charge, "new", { id: "17", in: 1000 });
    await db.workflows.cancel(patient, "run");
    await db.clock.advance(1000);
    assert.deepEqual([charged, await deadLetters()], [["new"], 0]);
  });
}

test("a step adds its job beside a dead letter whose id has expired", async (t) => {
  const { db, work, deadLetters } = await withOldDeadLetter(t);
  db.workflows.work(order, ignoreFailures);
  work();
  const run = await db.workflows.start(order, "run", "new");
  await db.clock.advance(1000);
  assert.deepEqual([await run.result(), await deadLetters()], ["new", 1]);
});

for (const [days, result] of [
  [0.5, "first"],
  [2, "new"],
] as const) {
  test(`a step gets the ${result} result ${days} days after a job whose id is known for one`, async (t) => {
    const { db, work } = await openShop(t);
    await db.events.configureTopic(topic, { dedupTtlMs: dayMs });
    db.workflows.work(order, ignoreFailures);
    work();
    await db.jobs.add(charge, "first", { id: "17" });
    await db.clock.advance(days * dayMs);
    const run = await db.workflows.start(order, "run", "new");
    await db.clock.advance(1000);
    assert.equal(await run.result(), result);
  });
}

test("a step repeats a job whose id is known and whose result has expired only with force", async (t) => {
  const { db, work, charged } = await openShop(t);
  await db.events.configureTopic(topic, { retentionMs: 3_600_000 });
  db.workflows.work(order, ignoreFailures);
  work();
  await db.jobs.add(charge, "first", { id: "17" });
  await db.clock.advance(2 * dayMs);
  const run = await db.workflows.start(order, "run", "new");
  await db.clock.advance(1000);
  await assert.rejects(run.result(), /that job has no stored result: retry with force/);
  await db.workflows.retry(order, "run");
  await db.clock.advance(1000);
  assert.deepEqual(charged, ["first"]);
  await db.workflows.retry(order, "run", { force: true });
  await db.clock.advance(1000);
  assert.deepEqual([await run.result(), charged], ["new", ["first", "new"]]);
});

for (const end of ["was cancelled", "is a dead letter", "was redriven and has expired"]) {
  test(`a late retry spares an older dead letter if the step's job ${end}`, async (t) => {
    const { db, declined, work, charged, deadLetters } = await withOldDeadLetter(t);
    const patient = defineWorkflow(
      "patient",
      (flow) => flow.job("c", charge, "new", { id: "17" }),
      {
        retentionMs: 100 * dayMs,
      },
    );
    declined.add("new");
    db.workflows.work(patient, ignoreFailures);
    await db.workflows.start(patient, "run", undefined);
    await db.clock.advance(0);
    if (end === "was cancelled") await db.events.cancel({ topic, ids: ["17"] });
    work();
    await db.clock.advance(1000);
    declined.delete("new");
    const isRedriven = end.startsWith("was redriven");
    if (isRedriven) await db.events.redriveDeadLetters({ topic });
    await db.clock.advance(20 * dayMs);
    await db.workflows.retry(patient, "run");
    await db.clock.advance(1000);
    // A job that may have succeeded runs again only with force.
    const { state } = must(await db.workflows.get(patient, "run"));
    const expected = [isRedriven ? "failed" : "completed", ["new"], 1];
    assert.deepEqual([state, charged, await deadLetters()], expected);
    if (!isRedriven) return;
    await db.workflows.retry(patient, "run");
    await db.clock.advance(1000);
    await db.workflows.cancel(patient, "run");
    await db.clock.advance(1000);
    assert.deepEqual([charged, await deadLetters()], [["new"], 1]);
  });
}

test("a step follows a job that it has adopted after retention, through a reschedule", async (t) => {
  const { db, declined, work } = await openShop(t);
  await db.jobs.add(charge, "old", { id: "17" });
  await db.clock.advance(1000);
  await db.events.reschedule({ topic, ids: ["17"] }, db.clock.now());
  const worker = work();
  await db.clock.advance(20 * dayMs);
  await worker.close();
  await db.events.redriveDeadLetters({ topic });
  db.workflows.work(order, ignoreFailures);
  await db.workflows.start(order, "run", "unused");
  await db.clock.advance(0);
  await db.events.reschedule({ topic, ids: ["17"] }, db.clock.now() + 1000);
  declined.clear();
  work();
  await db.clock.advance(1000);
  assert.equal(must(await db.workflows.get(order, "run")).result, "old");
});

for (const kind of ["job", "run", "run with a signal"]) {
  test(`a batch does not release the ${kind} that has the id of its cancelled join`, async (t) => {
    const { db, work } = await openShop(t);
    let joins = 0;
    const flow = defineWorkflow("join", (it, _input: null) => it.step("s", () => void joins++));
    const then = (kind === "job" ? join : flow).call(null, { id: "j" });
    db.jobs.work(join, {}, () => void joins++);
    db.workflows.work(flow);
    work();
    const first = await db.jobs.batch("a", [charge.call("a", { in: 30 * dayMs })], { then });
    await first.cancel();
    await db.clock.advance(20 * dayMs);
    await db.jobs.batch("b", [charge.call("b", { in: 20 * dayMs })], { then });
    if (kind === "run with a signal") await db.workflows.signal(flow, "j", "early");
    await db.clock.advance(20 * dayMs - 1);
    assert.equal(joins, 0);
    await db.clock.advance(1);
    assert.equal(joins, 1);
  });
}

test("a batch does not release a program's held event with the id of its cancelled join", async (t) => {
  const { db, work } = await openShop(t);
  await (await db.jobs.batch("b", [charge.call("b")], { then: join.call(null) })).cancel();
  await db.jobs.add(join, null, { id: "b", at: INDEFINITE_DUE_TIME });
  work();
  await db.clock.advance(0);
  assert.equal(await db.events.eventState(join.topic, "b"), "pending");
});

test("a batch's id is a duplicate while its join is known, and free immediately afterwards", async (t) => {
  const { db, work, charged } = await openShop(t);
  const total = defineJob<string, string>("total");
  db.jobs.work(total, {}, (text) => text);
  work();
  const results: unknown[] = [];
  for (const [text, days] of [
    ["a", 6.9],
    ["b", 0.2],
    ["c", 1],
    ["d", 0],
  ] as const) {
    const handle = await db.jobs.batch("weekly", [charge.call(text)], { then: total.call(text) });
    await db.clock.advance(0);
    results.push(await handle.result());
    await db.clock.advance(days * dayMs);
  }
  assert.deepEqual(
    [results, charged],
    [
      ["a", "a", "c", "c"],
      ["a", "c"],
    ],
  );
});

test("a late retry needs no force if the run's undo has purged its job's dead letter", async (t) => {
  const { db, declined, work, charged } = await openShop(t);
  const undoing = defineWorkflow(
    "undoing",
    async (flow) => {
      await flow.step("reserve", () => 1, { undo: () => {} });
      return flow.job("charge", charge, "old");
    },
    { retentionMs: 100 * dayMs },
  );
  db.workflows.work(undoing, ignoreFailures);
  work();
  const run = await db.workflows.start(undoing, "run", undefined);
  await db.clock.advance(20 * dayMs);
  declined.clear();
  await db.workflows.retry(undoing, "run");
  await db.clock.advance(1000);
  assert.deepEqual([await run.result(), charged], ["old", ["old"]]);
});

/** Leaves the failed run "old", whose job's id is free again. */
async function withOldFailedRun(t: TestContext) {
  const shop = await openShop(t);
  const bill = defineWorkflow(
    "bill",
    (flow, text: string) => flow.job("c", charge, text, { id: "17", in: 1000 }),
    { retentionMs: 100 * dayMs },
  );
  shop.db.workflows.work(bill, ignoreFailures);
  const worker = shop.work();
  await shop.db.workflows.start(bill, "old", "old");
  await shop.db.clock.advance(20 * dayMs);
  await worker.close();
  shop.declined.clear();
  return { ...shop, bill };
}

for (const waiter of ["step", "batch"]) {
  for (const isRedriven of [false, true]) {
    const own = isRedriven ? "redriven job" : "dead letter";
    test(`a cancelled run removes its ${own} while a ${waiter} waits for a later job`, async (t) => {
      const { db, bill, work, charged, outcomes } = await withOldFailedRun(t);
      if (waiter === "step") await db.workflows.start(bill, "new", "new");
      else await db.jobs.batch("b", [charge.call("new", { id: "17" })], { then: join.call(null) });
      await db.clock.advance(0);
      if (isRedriven) await db.events.redriveDeadLetters({ topic });
      await db.workflows.cancel(bill, "old");
      assert.equal(await db.events.redriveDeadLetters({ topic }), 0);
      work();
      await db.clock.advance(1000);
      assert.deepEqual(charged, ["new"]);
      if (waiter === "batch") assert.deepEqual(await outcomes(), ['"new"']);
      else assert.equal((await db.workflows.get(bill, "new"))?.result, "new");
    });
  }
}

test("a retry that waits for a later job with its id purges its own dead letter", async (t) => {
  const { db, bill, deadLetters } = await withOldFailedRun(t);
  await db.jobs.add(charge, "new", { id: "17" });
  await db.workflows.retry(bill, "old");
  await db.clock.advance(0);
  await db.workflows.cancel(bill, "old");
  assert.equal(await deadLetters(), 0);
});
