import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../../../test/support/limited-engine.ts";
import type { StepChange } from "../run-data/run-requests.ts";

const run = { topic: "workflow.w", id: "a" };
const step = (name: string): StepChange => ({ name, kind: "step", state: "done", result: "1" });
const steps = Array.from({ length: 1600 }, (_, n) => step(`s${n}`));

async function claimedRun(t: TestContext) {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  const { events } = engine;
  await events.startRun({ ...run, input: "1" });
  const { deliveryId } = await new Promise<{ deliveryId: string }>((resolve) => {
    events.work({ topic: run.topic }, (delivery) => new Promise(() => resolve(delivery)));
  });
  const claimed = await events.claimRun({ topic: run.topic, deliveryId });
  assert.ok(claimed.status === "claimed");
  return { engine, events, save: { ...run, deliveryId, revision: claimed.revision } };
}

test("a large save stores drafted and other steps in order, and keeps a concurrent signal", async (t) => {
  const { events, save } = await claimedRun(t);
  const start = { topic: "workflow.child", id: "c", input: "1" };
  const child = { name: "child", kind: "child", state: "waiting", start } as const;
  const saved = events.saveRun({ ...save, steps: [...steps, child, step("last")] });
  await events.signalRun({ ...run, name: "go", data: "1" });
  assert.equal((await saved).revision, save.revision + 1);
  const details = await events.getRun(run);
  assert.deepEqual([details?.stepCount, details?.signalCount], [1602, 1]);
  const last = await events.listRunSteps({ ...run, from: 1599 });
  assert.deepEqual(
    last.map(({ name, sequence }) => `${name} ${sequence}`),
    ["s1599 1600", "child undefined", "last 1601"],
  );
});

test("a large save stores nothing if a step is refused, or another save comes first", async (t) => {
  const { events, save } = await claimedRun(t);
  await assert.rejects(events.saveRun({ ...save, steps: [...steps, step("s0")] }), /already ended/);
  await assert.rejects(events.saveRun({ ...save, steps, waits: ["s0"] }), /waits/);
  const large = assert.rejects(events.saveRun({ ...save, steps }));
  await events.saveRun({ ...save, steps: [step("other")] });
  await large;
  assert.equal((await events.getRun(run))?.stepCount, 1);
  assert.deepEqual(await events.listRunSteps({ ...run, names: ["s0"] }), []);
});
