import assert from "node:assert/strict";
import { test } from "node:test";
import {
  busyFor,
  dayMs,
  openLibrary,
  ignoreFailures,
} from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineWorkflow } from "./define-workflow.ts";
import { defineJob } from "../define-job.ts";

test("a redrive repeats the failed steps, but not handled failures or sibling steps", async (t) => {
  const db = await openLibrary(t);
  const ran: string[] = [];
  let isBroken = true;
  const workflow = defineWorkflow("w", async (flow) => {
    const step = (name: string, ms: number) => {
      return flow.step(name, async () => {
        await busyFor(db, ms);
        ran.push(name);
        if (isBroken && name !== "sibling") throw new PermanentError("No");
      });
    };
    await step("handled", 1).catch(() => {});
    await Promise.all([step("a", 1), step("b", 2), step("sibling", 3)]);
  });
  db.workflows.work(workflow, ignoreFailures);
  const handle = await db.workflows.start(workflow, "r", undefined);
  await db.clock.advance(10);
  await assert.rejects(handle.result(), { state: "failed" });
  isBroken = false;
  assert.equal(await db.events.redriveDeadLetters({ topic: "workflow.w" }), 1);
  await db.clock.advance(10);
  await handle.result();
  assert.deepEqual(ran, ["handled", "a", "b", "sibling", "a", "b"]);
});

test("each event of a schedule starts a run", async (t) => {
  const db = await openLibrary(t);
  const inputs: unknown[] = [];
  const workflow = defineWorkflow("w", async (flow, input: unknown) => {
    await flow.sleep("pause", 1000);
    await flow.step("note", () => inputs.push(input));
  });
  db.workflows.work(workflow);
  await db.events.schedule({ topic: "workflow.w", name: "n", cron: "@every 1h", payload: "[1]" });
  await db.clock.advance(2 * 3_600_000 + 1000);
  assert.deepEqual(inputs.slice(0, 2), [[1], [1]]);
});

test("a run that is interrupted again and again fails", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", (flow) => flow.step("hang", () => busyFor(db, dayMs)));
  db.workflows.work(workflow, ignoreFailures);
  const handle = await db.workflows.start(workflow, "a", undefined);
  for (let n = 0; n < 20; n++) {
    await db.clock.advance(1000);
    await db.events.reschedule({ topic: "workflow.w", ids: ["a"] }, db.clock.now());
  }
  await assert.rejects(handle.result(), /interrupted 20 times/);
});

function payment(paid: string[], { version = 0, asks = false }) {
  return defineWorkflow(
    "pay",
    async (flow) => {
      if (asks && !(await flow.waitFor("approved", { timeoutMs: dayMs }))) return flow.version;
      await flow.step("pay", () => paid.push(flow.id));
      return flow.version;
    },
    { version },
  );
}

test("an older worker leaves the runs of a newer version to others", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const paid: string[] = [];
  const current = payment(paid, { version: 1, asks: true });
  const worker = workflows.work(current);
  const ids = ["a", "b", "c"];
  for (const id of ids) await workflows.start(payment(paid, {}), id, undefined);
  await clock.advance(0);
  await worker.close();
  workflows.work(payment(paid, {}));
  for (const id of ids) await workflows.signal(current, id, "approved", false);
  await (await workflows.start(payment(paid, {}), "old", undefined, { in: dayMs })).cancel();
  await workflows.fork(current, "old", { id: "fork" });
  await clock.advance(60_000);
  assert.equal((await workflows.list(current, { blocked: true })).items.length, 4);
  workflows.work(payment(paid, { version: 2, asks: true }));
  await clock.advance(60_000);
  for (const id of ids) assert.equal((await workflows.get(current, id))?.result, 1);
  assert.deepEqual(paid, []);
});

test("without versions, a worker warns when it skips a wait", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const warn = t.mock.method(process, "emitWarning", () => {});
  const worker = workflows.work(payment([], { asks: true }));
  await workflows.start(payment([], {}), "a", undefined);
  await clock.advance(0);
  await worker.close();
  workflows.work(payment([], {}));
  await clock.advance(dayMs);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /waiting in step "approved".*version/);
});

test("a failed run expires together with its dead letter", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  const topic = "workflow.w";
  const workflow = defineWorkflow("w", () => Promise.reject(new Error("Down")));
  workflows.work(workflow, ignoreFailures);
  await workflows.start(workflow, "started", undefined);
  await events.publish({ topic, id: "scheduled", payload: "null" });
  await clock.advance(6 * dayMs);
  assert.equal((await events.listDeadLetters({ topic })).items.length, 2);
  await clock.advance(2 * dayMs);
  assert.deepEqual(
    [await events.redriveDeadLetters({ topic }), await workflows.list("w")],
    [0, { items: [] }],
  );
});

test("limits apply to the tags and keys of runs, also after a sleep", async (t) => {
  const db = await openLibrary(t);
  const cases = [
    { perKey: undefined, starts: [0, 0, 0], works: [10, 110, 210] },
    { perKey: { concurrency: 1 }, starts: [0, 0, 0], works: [10, 110, 210] },
    { perKey: { runs: 1 }, starts: [0, 110, 220], works: [10, 120, 230] },
    {
      perKey: { rate: { events: 1, perMs: 1000 } },
      // A rate's window is rounded up by a hundredth of its period.
      starts: [0, 1010, 2020],
      works: [10, 1020, 2030],
    },
  ];
  await db.events.limitGroup("workers", "workflow.0", {
    perKey: { tag: "tenant", concurrency: 1 },
  });
  for (const [n, { perKey, ...expected }] of cases.entries()) {
    const start = db.clock.now();
    const times = { starts: [] as number[], works: [] as number[] };
    const workflow = defineWorkflow(
      `${n}`,
      async (flow, _tenant: string) => {
        await flow.step("start", () => times.starts.push(db.clock.now() - start));
        await flow.sleep("nap", 10);
        await flow.step("work", async () => {
          times.works.push(db.clock.now() - start);
          await busyFor(db, 100);
        });
      },
      { key: (tenant) => tenant, perKey },
    );
    const meta = { tenant: "x" };
    for (const id of "ab") await db.workflows.start(workflow, id, "x", { meta });
    await db.events.publish({ topic: `workflow.${n}`, id: "c", payload: '"x"', meta });
    db.workflows.work(workflow, { concurrency: 8 });
    await db.clock.advance(5000);
    assert.deepEqual(times, expected);
  }
});

test("a batch of runs joins when the runs have ended", async (t) => {
  const { workflows, jobs, clock } = await openLibrary(t);
  const join = defineJob<null, unknown[]>("join");
  const nap = defineWorkflow("nap", async (flow, ms: number) => {
    await flow.sleep("nap", ms);
    assert.notEqual(ms, 20);
    return ms;
  });
  workflows.work(nap, ignoreFailures);
  jobs.work(join, {}, async (_, run) => {
    const ends = [];
    for await (const { state, result } of run.children()) ends.push(result ?? state);
    return ends;
  });
  const calls = [10, 20, dayMs].map((ms) => nap.call(ms, { id: `${ms}` }));
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  const handle = await jobs.batch("b", calls, { then: join.call(null) });
  await clock.advance(1000);
  await workflows.cancel(nap, `${dayMs}`);
  assert.deepEqual(await handle.result(), [10, "dead", "cancelled"]);
});

test("the runs of a batch wait for a worker of their version", async (t) => {
  const { workflows, jobs, events, clock } = await openLibrary(t);
  const paid: string[] = [];
  const current = payment(paid, { version: 1, asks: true });
  // The first worker acknowledges the event, as 0.2.0 does.
  const olderWorkers = [
    () => events.work({ topic: "workflow.pay" }, () => {}),
    () => workflows.work(payment(paid, {})),
  ];
  for (const [n, work] of olderWorkers.entries()) {
    const worker = work();
    await jobs.batch(`${n}`, [current.call(undefined, { id: `${n}` })], {
      // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
      then: defineJob("j").call(0),
    });
    await clock.advance(100);
    await worker.close();
    const { blocked, version } = (await workflows.get(current, `${n}`)) ?? {};
    assert.deepEqual(
      [blocked, version, (await jobs.batchState(`${n}`)).done, paid],
      [true, 1, 0, []],
    );
  }
});
