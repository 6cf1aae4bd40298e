/** An application process for bench/jobs.ts, on CronosDB. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { isAbsolute } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import type { Database } from "../../src/index.ts";
import { libraryOf, thisCheckout } from "./checkout.ts";
import { reportToParentProcess } from "./figures-process.ts";
import type { Measurements } from "./figures.ts";
import { callAll, CALLERS, CHILDREN, measureCallRate } from "./job-rates.ts";
import type { JobLoad } from "./job-rates.ts";
import { residentMb } from "./process-usage.ts";

type Db = Pick<Database, "jobs" | "workflows" | "events">;
type Load = (db: Db, count: number) => Promise<Measurements>;

const { connect, defineJob, defineWorkflow, open } = await libraryOf(thisCheckout);
const concurrency = CALLERS;
const MONTH_MS = 30 * 86_400_000;
const SLEEPERS_AT_ONCE = 500;

const joins: Load = (db, count) => {
  const part = defineJob<number, number>("part");
  const sum = defineJob<null, number>("sum");
  db.jobs.work(part, { concurrency }, async () => 1);
  db.jobs.work(sum, {}, async (_, run) => {
    let total = 0;
    for await (const { result } of run.children()) total += Number(result);
    return total;
  });
  return measureCallRate(count, 1, async (n) => {
    const children = Array.from({ length: CHILDREN }, (_, data) => part.call(data));
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    const join = await db.jobs.batch(`batch-${n}`, children, { then: sum.call(null) });
    assert.equal(await join.result(), CHILDREN);
  });
};

/** Lets a caller wait until a handler has received its number. */
function arrivals() {
  const waiting = new Map<number, () => void>();
  return {
    of: (n: number) => new Promise<void>((resolve) => waiting.set(n, resolve)),
    arrive: async ({ n }: { n: number }): Promise<void> => {
      waiting.get(n)?.();
      waiting.delete(n);
    },
  };
}

const jobs: Load = (db, count) => {
  const { of, arrive } = arrivals();
  const mail = defineJob<{ n: number }>("mail");
  db.jobs.work(mail, { concurrency }, arrive);
  return measureCallRate(count, CALLERS, (n) => Promise.all([of(n), db.jobs.add(mail, { n })]));
};

/** The same as `jobs`, with the JSON and the ids written by hand. */
const events: Load = (db, count) => {
  const { of, arrive } = arrivals();
  const decoder = new TextDecoder();
  db.events.work({ topic: "mail", concurrency }, ({ payload }) => {
    return arrive(JSON.parse(decoder.decode(payload)) as { n: number });
  });
  return measureCallRate(count, CALLERS, (n) => {
    const event = { topic: "mail", id: randomUUID(), payload: JSON.stringify({ n }) };
    return Promise.all([of(n), db.events.publish(event)]);
  });
};

function trialWorkflow(onStart: (n: number) => unknown) {
  return defineWorkflow<number>("trial", async (flow, n) => {
    onStart(n);
    await flow.sleep("month", MONTH_MS);
  });
}

const sleepers: Load = async (db, count) => {
  const { of, arrive } = arrivals();
  const trial = trialWorkflow((n) => arrive({ n }));
  const worker = db.workflows.work(trial, { concurrency: SLEEPERS_AT_ONCE });
  let peak = 0;
  const sample = (): number => (peak = Math.max(peak, residentMb(process.pid).own));
  setInterval(sample, 500);
  await callAll(count, SLEEPERS_AT_ONCE, (n) => {
    return Promise.all([of(n), db.workflows.start(trial, `run-${n}`, n)]);
  });
  while (worker.running > 0) await sleep(10);
  assert.equal((await db.workflows.get(trial, `run-${count - 1}`))?.state, "waiting");
  return { peak: sample() };
};

/** Measures memory after reopening the database of `sleepers`, once background work has started. */
const asleep: Load = async (db, count) => {
  db.workflows.work(trialWorkflow(() => assert.fail("No run is due")));
  await sleep(count / 50);
  assert.equal((await db.workflows.get("trial", `run-${count - 1}`))?.state, "waiting");
  return residentMb(process.pid);
};

const loads: Readonly<Record<string, Load>> = { joins, jobs, events, sleepers, asleep };

await reportToParentProcess(async ({ load, target, count }: JobLoad) => {
  const db = await (isAbsolute(target) ? open(target) : connect(target));
  return must(loads[load])(db, count);
});
