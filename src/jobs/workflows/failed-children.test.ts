/** A child run or job that has failed has a dead letter, which somebody may redrive. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

const kinds = ["job", "child", "job of a child"] as const;

/** Starts an order whose shipment fails once. */
async function failOrder(t: TestContext, kind: (typeof kinds)[number], hasUndo: boolean) {
  const db = await openLibrary(t);
  const log: string[] = [];
  let attempts = 0;
  const ship = (): void => {
    if (attempts++ === 0) throw new PermanentError("Down");
    log.push("ship");
  };
  const job = defineJob("ship");
  const child = defineWorkflow(
    "ship",
    (flow) => {
      return kind === "child" ? flow.step("ship", ship) : flow.job("ship", job, 1);
    },
    { retentionMs: 30 * dayMs },
  );
  const options = hasUndo ? { undo: () => log.push("refund") } : {};
  const order = defineWorkflow(
    "order",
    async (flow) => {
      await flow.step("charge", () => log.push("charge"), options);
      await (kind === "job" ? flow.job("ship", job, 1) : flow.child("ship", child, undefined));
    },
    { retentionMs: 30 * dayMs },
  );
  db.jobs.work(job, ignoreFailures, ship);
  db.workflows.work(child, ignoreFailures);
  db.workflows.work(order, ignoreFailures);
  const settled = (change: Promise<unknown>) => change.then(() => db.clock.advance(1000));
  await settled(db.workflows.start(order, "1", undefined));
  const topic = kind === "child" ? "workflow.ship" : "ship";
  return { db, log, settled, redrive: () => settled(db.events.redriveDeadLetters({ topic })) };
}

for (const kind of kinds) {
  test(`the failed ${kind} of an undone run continues only with its run`, async (t) => {
    const { db, log, settled, redrive } = await failOrder(t, kind, true);
    await redrive();
    await settled(db.workflows.retry("order", "1"));
    assert.deepEqual(log, ["charge", "refund", "charge", "ship"]);
  });

  test(`the failed ${kind} of a cancelled run cannot be redriven`, async (t) => {
    const { db, log, settled, redrive } = await failOrder(t, kind, false);
    await settled(db.workflows.cancel("order", "1"));
    await redrive();
    assert.deepEqual(log, ["charge"]);
  });
}

for (const kind of ["job", "job of a child"] as const) {
  test(`a retry needs force to repeat a redriven ${kind} whose result has expired`, async (t) => {
    const { db, log, settled, redrive } = await failOrder(t, kind, false);
    await redrive();
    await db.clock.advance(8 * dayMs);
    await settled(db.workflows.retry("order", "1"));
    assert.match(String((await db.workflows.get("order", "1"))?.error), /may have succeeded/);
    assert.deepEqual(log, ["charge", "ship"]);
    await settled(db.workflows.retry("order", "1", { force: true }));
    assert.deepEqual(log, ["charge", "ship", "ship"]);
  });
}

for (const isAwaited of [true, false]) {
  test(`a retry continues a redriven job that the undo has cancelled, awaited: ${isAwaited}`, async (t) => {
    const db = await openLibrary(t);
    const { jobs, workflows, events, clock } = db;
    const job = defineJob("ship");
    let isBroken = true;
    let shipped = 0;
    const order = defineWorkflow("order", async (flow) => {
      await flow.step("charge", () => 1, { undo: () => {} });
      const shipment = flow.job("ship", job, 1);
      if (!isAwaited) await flow.step("mail", () => mail(), { attempts: 1 });
      return shipment;
    });
    const mail = () => busyFor(db, 2500).then(() => assert.ok(!isBroken));
    workflows.work(order, ignoreFailures);
    const settled = (change: Promise<unknown>) => change.then(() => clock.advance(1000));
    await settled(workflows.start(order, "1", undefined));
    await events.pauseTopic("workflow.order", true);
    jobs.work(job, ignoreFailures, () => {
      if (isBroken) throw new PermanentError("Down");
      shipped++;
    });
    await settled(Promise.resolve());
    await events.pauseTopic("ship", true);
    assert.equal(await events.redriveDeadLetters({ topic: "ship" }), 1);
    await settled(events.pauseTopic("workflow.order", false));
    assert.equal((await workflows.get(order, "1"))?.state, "failed");
    isBroken = false;
    await settled(events.pauseTopic("ship", false));
    assert.equal(shipped, 0);
    await workflows.retry(order, "1");
    await clock.advance(5000);
    assert.equal((await workflows.get(order, "1"))?.state, "completed");
    assert.equal(shipped, 1);
  });
}

test("a failed job that its run has caught cannot be redriven after a cancellation", async (t) => {
  const { jobs, workflows, events, clock } = await openLibrary(t);
  const job = defineJob("ship");
  const order = defineWorkflow("order", (flow) => {
    return flow.job("ship", job, 1).catch(() => flow.waitFor("help"));
  });
  jobs.work(job, ignoreFailures, () => Promise.reject(new PermanentError("Down")));
  workflows.work(order);
  await workflows.start(order, "1", undefined);
  await clock.advance(1000);
  await workflows.cancel(order, "1");
  assert.equal(await events.redriveDeadLetters({ topic: "ship" }), 0);
});

for (const [state, then] of [
  ["goes on", "nothing"],
  ["goes on", "a cancellation"],
  ["has failed", "nothing"],
  ["was repeated", "nothing"],
]) {
  test(`a retry, followed by ${then}, meets a child whose undo ${state}`, async (t) => {
    const { workflows, clock } = await openLibrary(t);
    const log: string[] = [];
    let isBroken = true;
    const release = () => (isBroken ? assert.fail("Down") : log.push("release"));
    const seat = defineWorkflow("seat", async (flow) => {
      await flow.step("reserve", () => log.push("reserve"), { undo: release });
      await flow.sleep("provision", 2000);
    });
    const order = defineWorkflow("order", async (flow) => {
      await flow.step("charge", () => log.push("charge"), { undo: () => log.push("refund") });
      const child = flow.child("seat", seat, undefined);
      await flow.sleep("pause", 100);
      await flow.step("mail", () => assert.ok(!isBroken), { attempts: 1 });
      await child;
    });
    for (const workflow of [seat, order]) workflows.work(workflow, ignoreFailures);
    await workflows.start(order, "1", undefined);
    await clock.advance(state === "goes on" ? 200 : 60_000);
    isBroken = false;
    if (state === "was repeated") await workflows.cancel(seat, "order/1/seat");
    await workflows.retry(order, "1");
    await clock.advance(10);
    if (then !== "nothing") await workflows.cancel(order, "1");
    await clock.advance(60_000);
    const rest = then === "nothing" ? "release reserve completed" : "refund release cancelled";
    const run = await workflows.get(order, "1");
    const after = state === "was repeated" ? "release charge reserve completed" : `charge ${rest}`;
    assert.equal([...log, run?.state].join(" "), `charge reserve refund ${after}`);
  });
}

test("a redriven run and its child do not expire while they wait for a worker", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  const log: string[] = [];
  let isBroken = true;
  const ship = defineWorkflow("ship", async (flow) => {
    await flow.step("pack", () => log.push("pack"));
    await flow.step("send", () => assert.ok(!isBroken), { attempts: 1 });
  });
  const order = defineWorkflow("order", (flow) => flow.child("ship", ship, undefined));
  workflows.work(ship, ignoreFailures);
  const stopped = workflows.work(order, ignoreFailures);
  await workflows.start(order, "1", undefined);
  await clock.advance(6 * dayMs);
  await stopped.close();
  isBroken = false;
  assert.equal(await events.redriveDeadLetters({ topic: "workflow.order" }), 1);
  await clock.advance(20 * dayMs);
  workflows.work(order);
  await clock.advance(1000);
  assert.deepEqual([log, (await workflows.get(order, "1"))?.state], [["pack"], "completed"]);
});

test("cancel() reaches the children and jobs from before a restart", async (t) => {
  const { workflows, jobs, clock } = await openLibrary(t);
  const log: string[] = [];
  const fee = defineJob("fee");
  const dunning = defineWorkflow("dunning", async (flow) => {
    await flow.sleep("grace", 10 * dayMs);
    await flow.step("charge", () => log.push("charge"));
  });
  const plan = defineWorkflow<number, void>("plan", async (flow, month) => {
    void flow.child("dunning", dunning, undefined);
    // More than one operation cancels.
    for (let n = 0; n < 60; n++) void flow.job(`fee-${n}`, fee, n, { in: 10 * dayMs });
    await flow.sleep("month", dayMs);
    return flow.restart(month + 1);
  });
  jobs.work(fee, {}, () => void log.push("fee"));
  workflows.work(dunning);
  workflows.work(plan);
  await workflows.start(plan, "1", 0);
  await clock.advance(2.5 * dayMs);
  await workflows.cancel(plan, "1");
  await clock.advance(12 * dayMs);
  assert.deepEqual(log, []);
});

test("a failed child of a refunded order is retried alone only with force", async (t) => {
  const { db, log, settled } = await failOrder(t, "child", true);
  const retry = (force: boolean) => db.workflows.retry("ship", "order/1/ship", { force });
  await assert.rejects(retry(false), /its parent was undone or cancelled/);
  await settled(retry(true));
  assert.deepEqual(log, ["charge", "refund", "ship"]);
});

for (const others of [0, 1000]) {
  test(`a batch with ${others} other children refuses the id of a stored run`, async (t) => {
    const { workflows, jobs } = await openLibrary(t);
    const bill = defineWorkflow<number, void>("bill", async () => {});
    await workflows.start(bill, "ann", 1);
    await workflows.cancel(bill, "ann");
    const calls = [
      ...Array.from({ length: others }, () => bill.call(0)),
      bill.call(2, { id: "ann" }),
    ];
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    const batch = jobs.batch("b", calls, { then: defineJob("join").call(1) });
    await assert.rejects(batch, { code: "ALREADY_EXISTS" });
  });
}
