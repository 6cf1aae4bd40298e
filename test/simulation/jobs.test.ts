/** Runs workflows and batches through kills and disk faults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineJob, defineWorkflow, PermanentError } from "../../src/index.ts";
import type { Database, EventWorker } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { ignoreFailures } from "../support/library-database.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";
import { simulate } from "./faulty-application.ts";
import type { Request } from "./faulty-application.ts";

const RUNS = 6;
const SIGNALS = 3;
const BATCHES = 4;
const retry = { attempts: 1000, backoffMs: 100, maxBackoffMs: 500 };
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);

const ship = defineWorkflow<string>("ship", async (flow, id) => {
  await flow.transact("pack", async (tx) => void (await tx.bucket("effects").insertOne({ id })));
});

const order = defineWorkflow<string, unknown[]>("order", async (flow, id) => {
  const effect = (name: string) => {
    return flow.transact(name, async (tx) => {
      await tx.bucket("effects").insertOne({ id: `${id}/${name}` });
      await waitForIdle(2);
    });
  };
  await effect("first");
  await Promise.all([
    flow.step("call", () => waitForIdle(5)),
    flow.sleep("nap", 700),
    effect("beside"),
  ]);
  const signals: unknown[] = [];
  for (const n of range(SIGNALS)) signals.push(await flow.waitFor("paid", { name: `paid-${n}` }));
  await flow.child("ship", ship, `${id}/child`);
  await effect("last");
  return signals;
});

const part = defineJob<string, number>("part", { retry });
const join = defineJob<string>("join", { retry });
const fates = ["done", "flaky", "dead", "done", "cancelled", "flaky", "dead"];

function startWorkers(db: Database): EventWorker[] {
  const options = { ...ignoreFailures, concurrency: 3 };
  return [
    db.workflows.work(order, options),
    db.workflows.work(ship, options),
    db.jobs.work(part, options, async (fate, { attempt }) => {
      await waitForIdle(3);
      if (fate === "dead") throw new PermanentError("Bad input");
      if (fate === "flaky" && attempt < 3) throw new Error("Try again");
      return 1;
    }),
    db.jobs.work(join, options, async (id, run) => {
      const counts = await db.jobs.batchState(id);
      let sum = 0;
      for await (const { result = 0 } of run.children()) sum += Number(result);
      await db.transact(async (tx) => {
        await tx.bucket("joins").insertOne({ id, sum, ...counts });
        await tx.events.ack(run.event);
      });
    }),
  ];
}

function orderRequests(id: string): Request[] {
  const signal =
    (n: number): Request =>
    (db) => {
      // A request whose reply was lost is repeated, and must not signal twice.
      return db.transact(async (tx) => {
        if (await tx.bucket("sent").findOne({ _id: `${id}/${n}` })) return;
        await tx.bucket("sent").insertOne({ _id: `${id}/${n}` });
        await tx.workflows.signal(order, id, "paid", n);
      });
    };
  const result: Request = (db) => db.workflows.handle(order, id).result();
  return [(db) => db.workflows.start(order, id, id), ...range(SIGNALS).map(signal), result];
}

function batchRequests(id: string): Request[] {
  const children = fates.map((fate) => {
    return part.call(fate, fate === "cancelled" ? { id: `${id}/late`, in: 1e10 } : {});
  });
  return [
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    (db) => db.jobs.batch(id, children, { then: join.call(id) }),
    (db) => db.jobs.handle(part, `${id}/late`).cancel(),
    (db) => db.jobs.handle(join, id).result(),
  ];
}

async function check(db: Database, runIds: string[], batchIds: string[]): Promise<void> {
  const options = { sort: { id: 1 }, projection: { _id: 0 } } as const;
  const stored = (bucket: string) => db.bucket(bucket).find({}, options).toArray();
  const names = ["beside", "child", "first", "last"];
  const effects = runIds.flatMap((id) => names.map((name) => ({ id: `${id}/${name}` })));
  assert.deepEqual(await stored("effects"), effects);
  for (const id of runIds) {
    assert.deepEqual((await db.workflows.get(order, id))?.result, range(SIGNALS));
  }
  const counts = { sum: 4, total: 7, done: 4, dead: 2, cancelled: 1 };
  assert.deepEqual(
    await stored("joins"),
    batchIds.map((id) => ({ id, ...counts })),
  );
}

test("transact steps and joins take effect exactly once, and no signal is lost", async (t) => {
  const runIds = range(RUNS).map((n) => `run-${n}`);
  const batchIds = range(BATCHES).map((n) => `batch-${n}`);
  for (const seed of seeds(4, 300)) {
    const plans = [...runIds.map(orderRequests), ...batchIds.map(batchRequests)];
    const app = { plans, startWorkers, check: (db: Database) => check(db, runIds, batchIds) };
    await reportSeedOnFailure(seed, () => simulate(t, new SeededRandom(seed), app));
  }
});
