/** The runs that a schedule with `missed: "fire-all"` catches up on are delivered oldest first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { ScheduleInput } from "../../src/engine/events/events-api.ts";
import { EngineFixture, T0 } from "../support/engine-fixture.ts";

const topic = "spread";

/** Returns the times of the runs in seconds, in the order in which a worker gets them. */
async function runsAfterDowntime(t: TestContext, seconds: number, more: Partial<ScheduleInput>) {
  const db = await EngineFixture.start(t);
  await db.events.configureTopic(topic, { partitions: 8 });
  const schedule = { topic, name: "s", cron: "@every 1s", payload: "x" };
  await db.events.schedule({ ...schedule, missed: "fire-all", ...more });
  await db.kill(seconds * 1000);
  await db.advance(0);
  const runs: number[] = [];
  const worker = db.events.work({ topic }, ({ at }) => void runs.push((at - T0) / 1000));
  await db.advance(1);
  await worker.close();
  return runs;
}

const cases: Record<string, [seconds: number, more: Partial<ScheduleInput>]> = {
  "in one step": [20, {}],
  "if the last step has a single run": [201, {}],
  "if each step has a single run": [5, { payload: Buffer.alloc(3 * 1024 * 1024) }],
  "with a priority": [20, { priority: 3 }],
};

for (const [name, [seconds, more]] of Object.entries(cases)) {
  test(`missed runs are delivered oldest first ${name}`, async (t) => {
    const expected = Array.from({ length: seconds }, (_, index) => index + 1);
    assert.deepEqual(await runsAfterDowntime(t, seconds, more), expected);
  });
}

test("a schedule that skips overlap runs only its oldest missed time", async (t) => {
  assert.deepEqual(await runsAfterDowntime(t, 20, { overlap: "skip" }), [1]);
});

test("runs that are on time are spread over the partitions, also after catching up", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.configureTopic(topic, { partitions: 8 });
  await db.events.schedule({
    topic,
    name: "s",
    cron: "@every 1s",
    payload: "x",
    missed: "fire-all",
  });
  await db.kill(5000);
  const partitions = new Set<number>();
  const worker = db.events.work({ topic }, ({ partition }) => void partitions.add(partition));
  await db.advance(20_000);
  await worker.close();
  assert.ok(partitions.size > 1);
});
