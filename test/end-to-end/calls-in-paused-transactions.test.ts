/** A call that is made in time wins against due work, even if a paused transaction delays it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Redis } from "ioredis";
import type { Database, TransactionScope } from "../../src/engine/library/database-api.ts";
import { connect, defineJob, defineWorkflow, open } from "../../src/index.ts";
import { EventsModel } from "../../src/models/events/events-model.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { ignoreFailures, latch } from "../support/library-database.ts";
import { sliceCommits } from "../support/sliced-commits.ts";
import { until } from "../support/until.ts";
import { RealClock } from "../../src/ports/real-clock.ts";

const DUE_MS = 2_000;
const job = defineJob<string>("job", { retry: { attempts: 2, backoffMs: DUE_MS } });
const flow = defineWorkflow("flow", async (run, _: null) => {
  return (await run.waitFor("go", { timeoutMs: DUE_MS })) ?? "timeout";
});

async function start(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close({ timeoutMs: 0 }));
  const { monotonic } = SimulatedClock.prototype;
  const clocks = new Set<SimulatedClock>();
  let workedMs = 0;
  t.mock.method(SimulatedClock.prototype, "monotonic", function (this: SimulatedClock) {
    clocks.add(this);
    return monotonic.call(this) + workedMs;
  });
  const ran: string[] = [];
  db.jobs.work(job, ignoreFailures, (name) => {
    ran.push(name);
    if (name === "failing") throw new Error("failed");
  });
  db.workflows.work(flow, {});
  await db.workflows.start(flow, "r", null);
  await db.jobs.add(job, "x", { id: "x", in: DUE_MS });
  await db.clock.advance(0);
  /** Unlike advance(), this does not wait for the transaction. */
  const passDueTime = async (): Promise<void> => {
    for (const clock of clocks) clock.step(2 * DUE_MS);
    for (let n = 0; n < 30; n++) await nextTurn();
  };
  /** Runs `during` while a transaction delays all writers, and then awaits the calls that it returns. */
  const inHold = async (
    during: () => Promise<Promise<unknown>[]>,
    beforeCommit?: (tx: TransactionScope) => unknown,
  ): Promise<void> => {
    const begun = latch();
    const state = { isDone: false };
    const calls = begun.opened
      .then(() => nextTurn())
      .then(during)
      .finally(() => (state.isDone = true));
    await db.transact(
      async (tx) => {
        for (begun.open(); !state.isDone; workedMs++) await tx.keys().increment("k");
        await beforeCommit?.(tx);
      },
      { tries: 1 },
    );
    await Promise.all(await calls);
    await db.clock.advance(1);
  };
  const inTime = (call: () => Promise<unknown>) =>
    inHold(async () => {
      const result = call();
      await passDueTime();
      return [result];
    });
  return {
    db,
    ran,
    inHold,
    inTime,
    passDueTime,
    result: () => db.workflows.handle(flow, "r").result(),
  };
}

const cancel = (db: Database) => db.jobs.handle(job, "x").cancel();
const changes: Record<string, (db: Database) => Promise<unknown>> = {
  cancel,
  reschedule: (db) =>
    db.events.reschedule({ topic: job.topic, ids: ["x"] }, db.clock.now() + 60_000),
  debounce: (db) => db.jobs.add(job, "x", { id: "x", in: 60_000, replace: "unless-running" }),
  "cancel behind a publish": (db) =>
    Promise.all([db.events.publish({ topic: "other", id: "a", payload: "1" }), cancel(db)]),
  "cancel at a closed gate": (db) => {
    const documents = Array.from({ length: 2_000 }, (_, _id) => ({ _id }));
    return Promise.all([db.bucket("b").insertMany(documents), cancel(db)]);
  },
};

for (const [name, change] of Object.entries(changes)) {
  test(`a job does not overtake a delayed ${name}, and its topic continues`, async (t) => {
    const { db, ran, inTime } = await start(t);
    await db.jobs.add(job, "y", { in: DUE_MS });
    await inTime(() => change(db));
    assert.deepEqual(ran, ["y"]);
  });
}

for (const ordered of [false, true]) {
  test(`a delayed cancel keeps the order of its topic (ordered group: ${ordered})`, async (t) => {
    const { db, inHold, passDueTime } = await start(t);
    const event = { topic: "t", payload: "1", meta: { key: "k" } };
    const ids: string[] = [];
    await db.events.configureTopic("t", { partitions: 1 });
    if (ordered) await db.events.limitGroup("g", "t", { perKey: { tag: "key", ordered } });
    db.events.work({ topic: "t", group: "g" }, ({ id }) => void ids.push(id));
    for (const id of ["cancelled", "first"]) await db.events.publish({ ...event, id, in: DUE_MS });
    await db.clock.advance(0);
    await inHold(async () => {
      const cancelled = db.events.cancel({ topic: "t", ids: ["cancelled"] });
      await passDueTime();
      return [cancelled, db.events.publish({ ...event, id: "second" })];
    });
    assert.deepEqual(ids, ["first", "second"]);
  });
}

test("an urgent job does not overtake its delayed cancel", async (t) => {
  const { db, ran, inTime } = await start(t);
  const handle = await db.jobs.add(job, "urgent", { in: DUE_MS, priority: 5 });
  await inTime(() => handle.cancel());
  assert.deepEqual(ran, ["x"]);
});

test("a retry does not overtake a delayed cancel", async (t) => {
  const { db, ran, inTime } = await start(t);
  const handle = await db.jobs.add(job, "failing");
  await db.clock.advance(0);
  await inTime(() => handle.cancel());
  assert.deepEqual(ran, ["failing", "x"]);
});

test("a schedule does not overtake its delayed removal", async (t) => {
  const { db, ran, inTime } = await start(t);
  await db.events.schedule({ topic: job.topic, name: "s", cron: "* * * * * *", payload: '"s"' });
  await inTime(() => db.events.deleteSchedule(job.topic, "s"));
  assert.deepEqual(ran, ["x"]);
});

test("a delayed signal counts from its call, and neither it nor a publish delays jobs", async (t) => {
  const { db, ran, inHold, passDueTime, result } = await start(t);
  await inHold(async () => {
    const calls = [db.jobs.add(job, "y"), db.workflows.signal(flow, "r", "go", "paid")];
    await passDueTime();
    await until(() => ran.includes("x"));
    return calls;
  });
  assert.equal(await result(), "paid");
});

test("a late signal does not benefit from an earlier delayed call", async (t) => {
  const { db, inHold, passDueTime, result } = await start(t);
  await inHold(async () => {
    const other = db.workflows.signal(flow, "r", "other", "");
    await passDueTime();
    return [other, db.workflows.signal(flow, "r", "go", "paid")];
  });
  assert.equal(await result(), "timeout");
});

for (const isQueued of [false, true]) {
  test(`delayed signals of one name keep their own times (behind a publish: ${isQueued})`, async (t) => {
    const { db, inHold, passDueTime } = await start(t);
    const twice = defineWorkflow("twice", async (run, _: null) => {
      const wait = async (name: string) =>
        (await run.waitFor("go", { name, timeoutMs: DUE_MS })) ?? "timeout";
      return Promise.all([wait("first"), wait("second")]);
    });
    db.workflows.work(twice, {});
    await db.workflows.start(twice, "r", null);
    await db.clock.advance(0);
    await inHold(async () => {
      const before = isQueued ? [db.jobs.add(job, "y")] : [];
      const timely = db.workflows.signal(twice, "r", "go", "paid");
      await passDueTime();
      return [...before, timely, db.workflows.signal(twice, "r", "go", "paid")];
    });
    assert.deepEqual(await db.workflows.handle(twice, "r").result(), ["paid", "timeout"]);
  });
}

test("a late signal of the paused transaction does not hide a delayed one", async (t) => {
  const { db, inHold, passDueTime, result } = await start(t);
  await inHold(
    async () => {
      const timely = db.workflows.signal(flow, "r", "go", "paid");
      await passDueTime();
      return [timely];
    },
    (tx) => tx.workflows.signal(flow, "r", "go", "late"),
  );
  assert.equal(await result(), "paid");
});

test("the timeout of a run does not overtake a delayed cancel", async (t) => {
  const { db, inTime } = await start(t);
  const limited = defineWorkflow("limited", async (run, _: null) => run.waitFor("go"), {
    timeoutMs: DUE_MS,
  });
  db.workflows.work(limited, {});
  await db.workflows.start(limited, "r", null);
  await db.clock.advance(0);
  await inTime(() => db.workflows.cancel(limited, "r"));
  await assert.rejects(db.workflows.handle(limited, "r").result(), /cancelled/);
});

for (const reads of [true, false]) {
  test(`calls during a sliced commit ${reads ? "with" : "without"} reads count from their start`, async (t) => {
    const { db, ran, passDueTime, result } = await start(t);
    const calls = sliceCommits(t).afterSlice(8, async () => {
      const waiting = [cancel(db), db.workflows.signal(flow, "r", "go", "paid")];
      await passDueTime();
      return waiting;
    });
    await db.transact(
      async (tx) => {
        if (reads) await tx.keys().increment("k");
        for (let n = 0; n < 10; n++) {
          await tx.workflows.start(flow, `r${n}`, null);
          await tx.jobs.add(job, "later", { in: 60_000 });
        }
      },
      { tries: 1 },
    );
    await Promise.all(await calls);
    await db.clock.advance(1);
    assert.deepEqual([ran, await result()], [[], "paid"]);
  });
}

test("the delayed calls of clients of listen count from their arrival", async (t) => {
  const hourMs = 3_600_000;
  const listen = { grpc: "127.0.0.1:0", resp: "127.0.0.1:0" };
  const db = await open(":memory:", { clock: "real", listen });
  const remote = await connect(db.addresses.grpc);
  const redis = new Redis(`redis://${db.addresses.resp}`);
  t.after(async () => {
    redis.disconnect();
    await remote.close();
    await db.close({ timeoutMs: 0 });
  });
  const slow = defineWorkflow("slow", async (run, _: null) =>
    run.waitFor("go", { timeoutMs: hourMs }),
  );
  db.workflows.work(slow, {});
  await db.workflows.start(slow, "r", null);
  await until(async () => (await db.workflows.get(slow, "r"))?.state === "waiting");
  const add = () => remote.jobs.add(job, "x", { id: "x", in: hourMs, replace: true });
  await Promise.all([add(), redis.ping()]);
  const { mock } = t.mock.method(EventsModel.prototype, "delayDueWork");
  const begun = latch();
  const calls = begun.opened.then(() =>
    Promise.all([add(), redis.call("WORKFLOW.SIGNAL", "slow", "r", "go", '"paid"')]),
  );
  await db.transact(
    async (tx) => {
      for (begun.open(); mock.callCount() < 2;) await tx.keys().get("k");
      t.mock.method(RealClock.prototype, "now", () => Date.now() + 2 * hourMs);
    },
    { tries: 1 },
  );
  await calls;
  assert.deepEqual(mock.calls.map((call) => call.arguments[0]).toSorted(), [
    job.topic,
    "workflow.slow",
  ]);
  assert.equal(await db.workflows.handle(slow, "r").result(), "paid");
});
