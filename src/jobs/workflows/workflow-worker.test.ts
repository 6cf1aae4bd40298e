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
