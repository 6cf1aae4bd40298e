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
import { defineWorkflow } from "./define-workflow.ts";

async function startSaga(t: TestContext, ...failing: string[]) {
  const db = await openLibrary(t);
  const broken = new Set(failing);
  const log: string[] = [];
  const act = (name: string, detail = ""): string => {
    if (broken.has(name)) throw new PermanentError(`No ${name}`);
    log.push(name + detail);
    return detail;
  };
  const saga = defineWorkflow(
    "saga",
    async (flow) => {
      await flow.step(
        "charge",
        ({ key }) => busyFor(db, 100).then(() => act("charge", ` ${key}`)),
        {
          undo: (charge) => act("refund", charge),
        },
      );
      await flow.transact("reserve", async () => act("reserve"), { undo: () => act("release") });
      await flow.waitFor("go");
      await flow.step("ship", () => act("ship"));
    },
    { timeoutMs: dayMs },
  );
  const worker = db.workflows.work(saga, ignoreFailures);
  return { db, log, broken, saga, worker, handle: await db.workflows.start(saga, "a", undefined) };
}

const undone = ["charge saga/a/charge", "reserve", "release", "refund saga/a/charge"];

test("a failure undoes the steps in reverse, and a redrive repeats them with new keys", async (t) => {
  const { db, log, broken, handle } = await startSaga(t, "ship");
  await db.workflows.signal("saga", "a", "go");
  await db.clock.advance(1000);
  await assert.rejects(handle.result(), /No ship/);
  broken.clear();
  await db.events.redriveDeadLetters({ topic: "workflow.saga" });
  await db.clock.advance(1000);
  await handle.result();
  assert.deepEqual(log, [...undone, "charge saga/a/charge/0.1", "reserve", "ship"]);
});

test("a cancellation waits for the running step, and undoes it", async (t) => {
  const { db, log, handle } = await startSaga(t);
  await db.clock.advance(50);
  assert.deepEqual([await handle.cancel(), await handle.cancel()], [true, false]);
  assert.equal((await db.workflows.get("saga", "a"))?.undoing, "cancelled");
  await db.clock.advance(1000);
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.deepEqual(log, [undone[0], undone[3]]);
});

test("a timeout undoes the steps, and a failed undo is reported and can be retried", async (t) => {
  const { db, log, broken, handle } = await startSaga(t, "release");
  await db.clock.advance(dayMs);
  await assert.rejects(handle.result(), /took longer.*"reserve" was not undone.*No release/);
  broken.clear();
  await db.workflows.retry("saga", "a");
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.deepEqual(log.slice(2), [undone[3], "release"]);
});

test("neither a fork nor a cancellation without undo reverses the steps", async (t) => {
  const { db, log, saga, handle } = await startSaga(t, "ship");
  await db.clock.advance(1000);
  const fork = await db.workflows.fork(saga, "a", { id: "b", from: "go" });
  await db.workflows.signal(saga, "b", "go");
  await assert.rejects(fork.result(), /No ship/);
  assert.ok(await fork.cancel());
  await db.workflows.cancel(saga, "a", { undo: false });
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.deepEqual(log, undone.slice(0, 2));
  assert.deepEqual((await db.events.listDeadLetters({ topic: "workflow.saga" })).items, []);
});

test("a run whose catch block ran steps is retried only with force", async (t) => {
  const { workflows, events } = await openLibrary(t);
  const topic = "workflow.w";
  let attempts = 0;
  const workflow = defineWorkflow("w", async (flow) => {
    try {
      await flow.step("ship", () => assert.ok(attempts++ > 0), { attempts: 1 });
    } catch (error) {
      await flow.step("refund", () => {});
      throw error;
    }
  });
  workflows.work(workflow, ignoreFailures);
  const handle = await workflows.start(workflow, "a", undefined);
  await assert.rejects(handle.result());
  await events.redriveDeadLetters({ topic });
  await assert.rejects(handle.result(), { state: "failed" });
  assert.match(String((await events.result(topic, "a"))?.error), /ran steps after its failure/);
  await assert.rejects(workflows.retry(workflow, "a"), /with force/);
  await workflows.retry(workflow, "a", { force: true });
  await handle.result();
  assert.equal(attempts, 2);
});

test("a step that was interrupted runs again with its key, so that it can be undone", async (t) => {
  const { db, log, saga, worker, handle } = await startSaga(t);
  await db.clock.advance(50);
  await worker.close({ timeoutMs: 0 });
  await db.events.cancel({ topic: "workflow.saga", ids: ["a"] });
  db.workflows.work(saga, ignoreFailures);
  await db.clock.advance(1000);
  await assert.rejects(handle.result(), { state: "cancelled" });
  assert.deepEqual(log, [undone[0], undone[0], undone[3]]);
});

test("corrected code does not continue after the catch block of a plain error", async (t) => {
  const { workflows } = await openLibrary(t);
  const shipped: string[] = [];
  let isFixed = false;
  const workflow = defineWorkflow("w", async (flow) => {
    try {
      await flow.step("charge", () => {});
      assert.ok(isFixed);
      await flow.step("ship", () => shipped.push(flow.id));
    } catch (error) {
      if (flow.id === "refunded") await flow.step("refund", () => {});
      throw error;
    }
  });
  workflows.work(workflow, ignoreFailures);
  const refunded = await workflows.start(workflow, "refunded", undefined);
  const charged = await workflows.start(workflow, "charged", undefined);
  await Promise.allSettled([refunded.result(), charged.result()]);
  isFixed = true;
  for (const { id } of [refunded, charged]) await workflows.retry(workflow, id);
  await assert.rejects(refunded.result(), /with force.*skips step "refund"/);
  await charged.result();
  await workflows.retry(workflow, "refunded", { force: true });
  await refunded.result();
  assert.deepEqual(shipped, ["charged", "refunded"]);
});

test("an undo stops parallel children and steps, and a retry continues them", async (t) => {
  const db = await openLibrary(t);
  let isFixed = false;
  const ship = defineWorkflow("ship", (flow) => flow.sleep("drive", 500));
  const workflow = defineWorkflow("w", async (flow) => {
    await flow.step("charge", () => {}, { undo: () => {} });
    await Promise.all([
      flow.child("ship", ship, undefined),
      flow.step("mail", () => busyFor(db, 500), { attempts: 1 }),
      flow.sleep("check", 100).then(() => assert.ok(isFixed)),
    ]);
  });
  db.workflows.work(ship);
  db.workflows.work(workflow, ignoreFailures);
  await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(1000);
  assert.equal((await db.workflows.get(ship, "w/a/ship"))?.state, "cancelled");
  isFixed = true;
  await db.workflows.retry(workflow, "a");
  await db.clock.advance(1000);
  assert.equal((await db.workflows.get(workflow, "a"))?.state, "completed");
});

test("a step is undone although a deployment has added another before it", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const refunded: string[] = [];
  const define = (version: number) => {
    return defineWorkflow(
      "w",
      async (flow) => {
        if (version > 0) await flow.step("fraud", () => assert.fail("Fraud"), { attempts: 1 });
        await flow.step("charge", () => flow.id, { undo: (id) => refunded.push(id) });
        await flow.waitFor("go");
      },
      { version },
    );
  };
  const old = workflows.work(define(0));
  for (const id of ["cancelled", "failed"]) await workflows.start(define(0), id, undefined);
  await clock.advance(0);
  await old.close();
  workflows.work(define(1), ignoreFailures);
  await workflows.cancel("w", "cancelled");
  await workflows.signal("w", "failed", "go");
  await clock.advance(0);
  assert.deepEqual(refunded.sort(), ["cancelled", "failed"]);
});

test("an undone step wins its race again in a late retry", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  let attempts = 0;
  const workflow = defineWorkflow("w", async (flow) => {
    const reserve = flow.transact("reserve", async () => "reserved", { undo: () => {} });
    const winner = await Promise.race([reserve, flow.sleep("limit", 5000)]);
    await flow.step("ship", () => assert.ok(attempts++ > 0), { attempts: 1 });
    await flow.sleep("replay", 10);
    return winner;
  });
  workflows.work(workflow, ignoreFailures);
  const handle = await workflows.start(workflow, "a", undefined);
  await clock.advance(20_000);
  await workflows.retry(workflow, "a");
  await clock.advance(10);
  assert.equal(await handle.result(), "reserved");
});

test("a run cannot be forked from a step while it is being undone", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const log: string[] = [];
  const order = defineWorkflow("order", async (flow) => {
    await flow.step("charge", () => log.push("charge"), { undo: () => log.push("refund") });
    await flow.sleep("pause", 1000);
  });
  const worker = workflows.work(order);
  await workflows.start(order, "1", undefined);
  await clock.advance(10);
  await worker.close();
  await workflows.cancel(order, "1");
  const fork = () => workflows.fork(order, "1", { id: "2", from: "pause" });
  await assert.rejects(fork(), /Run 1 of workflow order is being undone/);
  workflows.work(order);
  await clock.advance(10);
  await fork();
  await clock.advance(10);
  assert.deepEqual(log, ["charge", "refund", "charge"]);
});

for (const retry of ["fails at an undone step", "is cancelled before it begins"]) {
  test(`a failed refund can be repeated after a retry that ${retry}`, async (t) => {
    const { workflows, clock } = await openLibrary(t);
    const log: string[] = [];
    let isDown = true;
    const warn = t.mock.method(process, "emitWarning", () => {});
    const trip = defineWorkflow("trip", async (flow) => {
      const reserve = () => (isDown ? { seat: "B1" } : assert.fail("Sold out"));
      const { seat } = await flow.step("reserve", reserve, { undo: () => {}, attempts: 1 });
      const undo = () => (isDown ? assert.fail("Down") : log.push(`refund ${seat}`));
      await flow.step("charge", () => log.push(`charge ${seat}`), { undo, attempts: 1 });
      void flow.waitFor("go");
      await flow.step("ticket", () => assert.fail("Down"), { attempts: 1 });
    });
    const worker = workflows.work(trip, ignoreFailures);
    await workflows.start(trip, "1", undefined);
    await clock.advance(10);
    isDown = false;
    if (retry !== "fails at an undone step") await worker.close();
    await workflows.retry(trip, "1");
    await clock.advance(10);
    await workflows.cancel(trip, "1");
    workflows.work(trip, ignoreFailures);
    await clock.advance(60_000);
    assert.deepEqual(log, ["charge B1", "refund B1"]);
    assert.deepEqual(
      [(await workflows.get(trip, "1"))?.state, warn.mock.callCount()],
      ["cancelled", 0],
    );
  });
}

test("the undo of an atomic step writes to the run's namespace, like the step", async (t) => {
  const db = await openLibrary(t);
  await db.namespaces.create("acme");
  const acme = db.namespace("acme");
  const workflow = defineWorkflow("w", async (flow) => {
    await flow.atomic("fee", (tx) => [tx.keys().increment("balance", -5n)], {
      undo: (_, tx) => tx.keys().increment("balance", 7n),
    });
    await flow.waitFor("never");
  });
  acme.workflows.work(workflow);
  const handle = await acme.workflows.start(workflow, "a", undefined);
  await db.clock.advance(0);
  await handle.cancel();
  await db.clock.advance(1000);
  const balances = [await acme.keys.get("balance"), await db.keys.get("balance")];
  assert.deepEqual(balances.map(String), ["2", "undefined"]);
});
