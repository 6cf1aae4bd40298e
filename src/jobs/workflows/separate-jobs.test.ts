/** Steps whose job has the id of another caller's debounced job. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { busyFor, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { must } from "../../base/assert.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

type Library = Awaited<ReturnType<typeof openLibrary>>;

const ship = defineJob<string, string>("ship");
const { topic } = ship;

/** Starts a run whose job has a generated id, takes a second, and fails while `broken` has its data. */
async function startOrder(t: TestContext) {
  const db = await openLibrary(t);
  const begun: string[] = [];
  const broken = new Set(["step"]);
  let id = "";
  const order = defineWorkflow("order", (flow) => flow.job("ship", ship, "step"));
  db.workflows.work(order, ignoreFailures);
  db.jobs.work(ship, ignoreFailures, async (address, job) => {
    begun.push(address);
    if (address === "step") id = job.id;
    await busyFor(db, 1000);
    if (broken.has(address)) throw new PermanentError("Down");
    return address;
  });
  await db.workflows.start(order, "1", undefined);
  await db.clock.advance(500);
  const run = async () => must(await db.workflows.get(order, "1"));
  const debounce = (address: string, delayMs: number) =>
    db.jobs.add(ship, address, { id, in: delayMs, meta: { address }, replace: "unless-running" });
  return { db, begun, broken, run, debounce };
}

const retries: Record<string, (db: Library) => Promise<unknown>> = {
  retry: (db) => db.workflows.retry("order", "1"),
  redrive: (db) => db.events.redriveDeadLetters({ topic: "workflow.order" }),
};

for (const [name, retry] of Object.entries(retries)) {
  for (const [state, delayMs] of [
    ["done", 0],
    ["dead", 0],
    ["pending", 60_000],
  ] as const) {
    test(`a ${name} runs the step's data beside a debounced job that is ${state}`, async (t) => {
      const { db, broken, run, debounce } = await startOrder(t);
      if (state === "dead") broken.add("other");
      const other = await debounce("other", delayMs);
      await db.clock.advance(5000);
      broken.delete("step");
      await retry(db);
      await db.clock.advance(60_000);
      const { items } = await db.events.listDeadLetters({ topic });
      assert.deepEqual(
        [(await run()).result, await other.result().catch(() => "failed"), items.length],
        state === "dead" ? ["step", "failed", 1] : ["step", "other", 0],
      );
    });
  }
}

test("a cancel after repeated retries spares each separate debounced job", async (t) => {
  const { db, begun, debounce } = await startOrder(t);
  for (const address of ["a", "b", "c"]) {
    await debounce(address, 60_000);
    await db.clock.advance(5000);
    await db.workflows.retry("order", "1");
    await db.clock.advance(500);
  }
  await db.workflows.cancel("order", "1");
  await db.clock.advance(70_000);
  assert.deepEqual(begun, ["step", "step", "step", "step", "a", "b", "c"]);
  assert.deepEqual((await db.events.listDeadLetters({ topic })).items, []);
});

test("a retry does not take a debounced job for the step's cancelled job", async (t) => {
  const { db, broken, run, debounce } = await startOrder(t);
  await db.events.cancel({ topic, prefix: "order" });
  await db.clock.advance(1000);
  await debounce("other", 0);
  broken.clear();
  await db.workflows.retry("order", "1");
  await db.clock.advance(5000);
  assert.equal((await run()).result, "step");
});

test("a retry waits for the step's redriven job, not for a later debounced one", async (t) => {
  const { db, begun, broken, run, debounce } = await startOrder(t);
  await debounce("other", 60_000);
  await db.clock.advance(5000);
  broken.clear();
  await db.events.redriveDeadLetters({ topic });
  await db.workflows.retry("order", "1");
  await db.clock.advance(5000);
  assert.deepEqual([(await run()).result, begun], ["step", ["step", "step"]]);
});

test("a cancelled run spares the successor of another running job with its job's id", async (t) => {
  const { db, begun, debounce } = await startOrder(t);
  await debounce("other", 1000);
  await db.clock.advance(1500);
  await debounce("last", 0);
  await db.events.pauseTopic(topic, true);
  await db.events.redriveDeadLetters({ topic });
  await db.workflows.retry("order", "1");
  await db.clock.advance(100);
  await db.workflows.cancel("order", "1");
  await db.events.pauseTopic(topic, false);
  await db.clock.advance(5000);
  assert.deepEqual(begun, ["step", "other", "last"]);
});

test("a step keeps waiting for its running job if only the successor is cancelled", async (t) => {
  const { db, broken, run, debounce } = await startOrder(t);
  broken.clear();
  await debounce("other", 0);
  assert.equal(await db.events.cancel({ topic, meta: { address: "other" } }), 1);
  await db.clock.advance(5000);
  assert.equal((await run()).result, "step");
});
