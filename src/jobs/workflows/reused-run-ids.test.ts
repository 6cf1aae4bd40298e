/** A run that has the id of an expired run, which has left a child or job. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { dayMs, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

const DELAY_MS = 20 * dayMs;

/** Leaves the child "old" of an expired run, and starts a run with the same id. */
async function reuse(t: TestContext, kind: "child" | "job", id: string) {
  const db = await openLibrary(t);
  const { workflows, clock } = db;
  const done: string[] = [];
  const failing = new Set<string>();
  const finish = (text: string) => {
    if (failing.delete(text)) throw new PermanentError("Declined");
    done.push(text);
    return text;
  };
  const job = defineJob<string, string>("fee");
  const child = defineWorkflow("fee", async (flow, text: string) => {
    await flow.sleep("wait", DELAY_MS);
    return flow.step("finish", () => finish(text));
  });
  const parent = defineWorkflow("parent", (flow, text: string) => {
    const started =
      kind === "job" ? flow.job("c", job, text, { in: DELAY_MS }) : flow.child("c", child, text);
    return Promise.race([started, flow.waitFor("paid")]);
  });
  db.jobs.work(job, ignoreFailures, finish);
  workflows.work(child, ignoreFailures);
  workflows.work(parent, ignoreFailures);
  await workflows.start(parent, id, "old");
  await clock.advance(0);
  await workflows.signal(parent, id, "paid");
  await clock.advance(9 * dayMs);
  const handle = await workflows.start(parent, id, "new");
  await clock.advance(0);
  return { workflows, clock, parent, handle, done, failing };
}

for (const kind of ["child", "job"] as const) {
  for (const id of ["a", "a".repeat(128)]) {
    test(`an expired run's ${kind} runs beside the new one, with an id of ${id.length}`, async (t) => {
      const { clock, handle, done } = await reuse(t, kind, id);
      await clock.advance(DELAY_MS - 1);
      assert.deepEqual(done, ["old"]);
      await clock.advance(1);
      assert.deepEqual([done, await handle.result()], [["old", "new"], "new"]);
    });
  }

  test(`cancelling a run spares the ${kind} of the expired run with its id`, async (t) => {
    const { clock, handle, done } = await reuse(t, kind, "a");
    await handle.cancel();
    await clock.advance(DELAY_MS);
    assert.deepEqual(done, ["old"]);
  });

  test(`a retry finds the ${kind} that had to take another id`, async (t) => {
    const { workflows, clock, parent, handle, done, failing } = await reuse(t, kind, "a");
    failing.add("new");
    await clock.advance(DELAY_MS);
    await assert.rejects(handle.result(), /Declined/);
    await workflows.retry(parent, "a");
    await clock.advance(DELAY_MS);
    assert.deepEqual(done, ["old", "new"]);
  });
}

test("get() names the child that had to take another id", async (t) => {
  const { workflows, parent } = await reuse(t, "child", "a");
  const id = (await workflows.get(parent, "a"))?.steps[0]?.child?.id ?? "";
  assert.match(id, /^parent\/a\/c\/\d+$/);
  assert.equal((await workflows.get("fee", id))?.input, "new");
  assert.equal((await workflows.get("fee", "parent/a/c"))?.input, "old");
});

test("a retry does not take the result of the expired run's job for its own", async (t) => {
  const { workflows, jobs, clock } = await openLibrary(t);
  const ship = defineJob<string, string>("ship");
  let isDeclined = false;
  const order = defineWorkflow(
    "order",
    async (flow, item: string) => {
      await flow.step("reserve", () => {}, { undo: () => {} });
      const label = flow.job("ship", ship, item, { in: 1000 });
      await flow.step("pay", () => {
        if (isDeclined) throw new PermanentError("Declined");
      });
      return label;
    },
    { retentionMs: dayMs },
  );
  jobs.work(ship, {}, (item) => `label for ${item}`);
  workflows.work(order, ignoreFailures);
  await workflows.start(order, "a", "tea");
  await clock.advance(3 * dayMs);
  isDeclined = true;
  const handle = await workflows.start(order, "a", "cups");
  await clock.advance(500);
  isDeclined = false;
  await workflows.retry(order, "a");
  await clock.advance(2000);
  assert.equal(await handle.result(), "label for cups");
});
