/** Scenarios for jobs, batches and workflows that run in real time on every kind of deployment. */
import assert from "node:assert/strict";
import { defineJob, defineWorkflow, JobError, PermanentError } from "../../src/index.ts";
import type { ChildResult, Database, Json } from "../../src/index.ts";
import { collectItems, latch, ignoreFailures } from "../support/library-database.ts";
import { until } from "../support/until.ts";

const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);

/** The scenarios share a database, so each has topics of its own. */
export const jobScenarios: Readonly<Record<string, (db: Database) => Promise<void>>> = {
  "a job is added with its transaction, or not at all": async (db) => {
    const job = defineJob<number, number>("atomic");
    const add = (n: number) => {
      return db.transact(async (tx) => {
        const count = Number((await tx.keys().get("added")) ?? 0);
        await tx.keys().set("added", count + 1);
        await tx.jobs.add(job, n, { id: `${n}` });
        if (n % 2 === 1) throw new Error("Odd");
      });
    };
    await Promise.allSettled(numbers(10).map(add));
    db.jobs.work(job, {}, (n) => n);
    const results = numbers(4).map((n) =>
      db.jobs
        .handle(job, `${n}`)
        .result()
        .catch(() => "none"),
    );
    assert.deepEqual(await Promise.all(results), [0, "none", 2, "none"]);
    assert.equal(String(await db.keys.get("added")), "5");
  },

  "a handle does not cancel a job that only an observer has not finished": async (db) => {
    const job = defineJob<number, number>("observed");
    await db.events.createGroup("audit", job.topic);
    db.jobs.work(job, {}, (n) => n);
    const handle = await db.jobs.add(job, 1);
    assert.equal(await handle.result(), 1);
    assert.deepEqual([await handle.cancel(), await handle.result()], [false, 1]);
  },

  "points are written with their transaction, once or not at all": async (db) => {
    const meter = db.series("meter");
    await meter.createDatabase();
    const before = db.clock.now();
    let attempts = 0;
    const time = await db.transact(async (tx) => {
      await tx.keys().get("meter");
      if (++attempts === 1) await db.keys.set("meter", "conflict");
      const lines = Buffer.from(`usage n=${attempts} ${attempts}`);
      await tx.series("meter").write(lines, { precision: "s" });
      lines.fill(0);
      await tx.series("meter").write([{ measurement: "usage", fields: { n: 7 }, time: tx.now }]);
      await assert.rejects(async () => tx.series("none").write("a n=1"), { code: "NOT_FOUND" });
      return tx.now;
    });
    assert.ok(time >= before && time <= db.clock.now());

    const keys = numbers(8).map((n) => `meter:${n}`);
    const refused = db.transact(async (tx) => {
      for (const key of keys) await tx.keys().set(key, "written");
      await tx.series("meter").write("usage,new=tag n=3");
      await tx.series("meter").write('usage n="text"');
    });
    await assert.rejects(refused, { code: "INVALID_ARGUMENT", message: /field type conflict/ });
    for (const key of keys) assert.equal(await db.keys.get(key), undefined);
    const rows = await collectItems(meter.rows("SELECT * FROM usage"));
    assert.deepEqual(rows, [
      { time: 2000, n: 2 },
      { time, n: 7 },
    ]);
  },

  "the producer gets progress and the result": async (db) => {
    const job = defineJob<{ user: string }, { url: string }>("export");
    const seen = latch();
    db.jobs.work(job, {}, async ({ user }, { progress }) => {
      await progress({ percent: 50 });
      await seen.opened;
      await progress({ percent: 100 });
      return { url: `/${user}.csv` };
    });
    const handle = await db.jobs.add(job, { user: "änn" });
    const reports: Json[] = [];
    for await (const report of handle.progress()) {
      reports.push(report);
      seen.open();
    }
    assert.deepEqual(reports, [{ percent: 50 }, { percent: 100 }]);
    assert.deepEqual(await handle.result(), { url: "/änn.csv" });
    assert.equal(await handle.cancel(), false);
  },

  "a wait ends with its signal, or when the job is cancelled": async (db) => {
    const handle = await db.jobs.add(defineJob("never"), undefined, { in: 3_600_000 });
    const waiting = assert.rejects(handle.result(), { name: "JobError", state: "cancelled" });
    const signal = AbortSignal.timeout(20);
    await assert.rejects(handle.result({ signal }), { name: "TimeoutError" });
    assert.equal(await handle.cancel(), true);
    await waiting;
  },

  "a job that fails for good reaches its producer and its dead-letter topic": async (db) => {
    const retry = { attempts: 3, backoffMs: 1, jitter: 0.5 };
    const job = defineJob<string>("charge", { retry, deadLetterTopic: "uncharged" });
    const attempts: Record<string, string | undefined> = {};
    db.jobs.work(job, ignoreFailures, (kind) => {
      throw kind === "permanent" ? new PermanentError("Declined") : new Error("Declined");
    });
    db.jobs.work(defineJob<string>("uncharged"), {}, (kind, { event }) => {
      attempts[kind] = event.meta["cronos.attempts"];
    });
    for (const kind of ["permanent", "passing"]) {
      const error: unknown = await (await db.jobs.add(job, kind)).result().catch((e: unknown) => e);
      assert.ok(error instanceof JobError);
      assert.match(`${error.message} ${error.cause}`, /failed: \w*Error: Declined.*jobs-contract/s);
      await until(() => attempts[kind]);
    }
    assert.deepEqual(attempts, { permanent: "1", passing: "3" });
  },

  "a handler takes several jobs at once": async (db) => {
    const job = defineJob<number, number>("many");
    db.jobs.workMany(job, { size: 10, waitMs: 60_000 }, (jobs) => jobs.map(() => jobs.length));
    const handles = await Promise.all(numbers(20).map((n) => db.jobs.add(job, n)));
    assert.deepEqual(await Promise.all(handles.map((each) => each.result())), Array(20).fill(10));
  },

  "a debounced job waits for the running one": async (db) => {
    const job = defineJob<number, number>("reindex");
    const options = { id: "a", in: 3_600_000, replace: "unless-running", maxWaitMs: 1 } as const;
    const log: string[] = [];
    const edited = latch();
    db.jobs.work(job, { concurrency: 4 }, async (n, { signal }) => {
      log.push(`start ${n}`);
      await edited.opened;
      log.push(`end ${n}${signal.aborted ? " aborted" : ""}`);
      return n;
    });
    const handle = await db.jobs.add(job, 1, options);
    await until(() => log.length > 0);
    await db.jobs.add(job, 2, options);
    await db.transact(async (tx) => tx.jobs.add(job, 3, options));
    edited.open();
    assert.equal(await handle.result(), 3);
    assert.deepEqual(log, ["start 1", "end 1", "start 3", "end 3"]);
  },

  "a batch joins once, with done, dead and cancelled children": async (db) => {
    const usage = defineJob<number, number>("usage");
    const report = defineJob<void, ChildResult[]>("report");
    const children = numbers(200).map((n) => usage.call(n, { id: `${n}` }));
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    const start = () => db.jobs.batch("night", children, { then: report.call() });
    const [join] = await Promise.all([start(), start()]);
    await db.jobs.handle(usage, "0").cancel();
    db.jobs.work(report, {}, (_, run) => collectItems(run.children()));
    db.jobs.work(usage, { concurrency: 8, ...ignoreFailures }, (n) => {
      if (n === 1) throw new PermanentError("No");
      return n;
    });
    const ends = (await join.result()).map(({ result, error }) => result ?? error);
    assert.deepEqual(ends, ["Job was cancelled", "PermanentError: No", ...numbers(200).slice(2)]);
    const counts = { total: 200, done: 198, dead: 1, cancelled: 1 };
    assert.deepEqual(await db.jobs.batchState("night"), counts);
  },

  "a workflow gets every signal once, and commits every transaction once": async (db) => {
    const workflow = defineWorkflow("sum", async (flow, count: number) => {
      await flow.sleep("pause", 1);
      for (const n of numbers(count)) {
        const amount = BigInt((await flow.waitFor<number>("add", { name: `add ${n}` })) ?? 0);
        await flow.transact(`store ${n}`, async (tx) => {
          await tx.keys().increment(`sum:${flow.id}`, amount);
        });
      }
    });
    db.workflows.work(workflow, { concurrency: 4 });
    const sums = ["a", "b", "c"].map(async (id) => {
      await Promise.all([1, 2].map(() => db.workflows.start(workflow, id, 10)));
      await Promise.all(numbers(5).map((n) => db.workflows.signal(workflow, id, "add", 2 ** n)));
      for (const n of numbers(5)) await db.workflows.signal(workflow, id, "add", 2 ** (n + 5));
      await db.workflows.handle(workflow, id).result();
      return String(await db.keys.get(`sum:${id}`));
    });
    assert.deepEqual(await Promise.all(sums), ["1023", "1023", "1023"]);
  },

  "a retry continues a parent at the failed step of its child": async (db) => {
    const ran: number[] = [];
    let isBroken = true;
    const child = defineWorkflow("square", async (flow, n: number) => {
      await flow.step("note", () => ran.push(n));
      const square = () => (isBroken && n === 7 ? Promise.reject(new Error("Broken")) : n * n);
      return flow.step("square", square, { attempts: 2, backoffMs: 1 });
    });
    const parent = defineWorkflow("squares", (flow) => {
      return Promise.all(numbers(25).map((n) => flow.child(`${n}`, child, n)));
    });
    db.workflows.work(child, { concurrency: 8, ...ignoreFailures });
    db.workflows.work(parent, ignoreFailures);
    const handle = await db.workflows.start(parent, "a", undefined);
    await assert.rejects(handle.result(), /Step "7" failed: Step "square" failed: Error: Broken/);
    isBroken = false;
    assert.equal(await db.workflows.retry(parent, "a"), true);
    assert.deepEqual(
      await handle.result(),
      numbers(25).map((n) => n * n),
    );
    assert.equal(ran.length, 25);
  },

  "cancelling a run aborts its step": async (db) => {
    const signals: AbortSignal[] = [];
    const workflow = defineWorkflow("hanging", (flow) => {
      return flow.step("hang", ({ signal }) => new Promise(() => signals.push(signal)));
    });
    db.workflows.work(workflow, ignoreFailures);
    const handle = await db.workflows.start(workflow, "a", undefined);
    const signal = await until(() => signals[0]);
    assert.equal(await handle.cancel(), true);
    await assert.rejects(handle.result(), { state: "cancelled" });
    await until(() => signal.aborted);
  },

  "workers store their limits and retry policy again after their topics are deleted": async (
    db,
  ) => {
    const perKey = { concurrency: 1 };
    const workflow = defineWorkflow("wiped", async () => "done", { key: () => "k", perKey });
    const job = defineJob("wiped", { retry: { attempts: 1 } });
    let attempts = 0;
    db.workflows.work(workflow);
    db.jobs.work(job, ignoreFailures, () => assert.fail(`Attempt ${++attempts}`));
    for (const round of [1, 2]) {
      assert.equal(await (await db.workflows.start(workflow, "a", undefined)).result(), "done");
      const [group] = await db.events.listGroups("workflow.wiped");
      assert.equal(group?.limits?.perKey?.concurrency, 1);
      await assert.rejects((await db.jobs.add(job, undefined)).result(), JobError);
      assert.equal(attempts, round);
      for (const topic of ["workflow.wiped", "wiped"]) await db.events.deleteTopic(topic);
    }
  },
};
