/** Tests that a cancel outside of a transaction ends only a few runs in each operation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { CHANGED_RUNS } from "../../models/events/changes/change-step.ts";
import { EventResultStore } from "../../models/events/results/event-results.ts";

const topic = "workflow.trial";
const ids = Array.from({ length: 5 * CHANGED_RUNS + 3 }, (_, at) => `run${at}`);

const cancels: Record<string, (db: EngineFixture) => Promise<unknown>> = {
  "a cancel by prefix": (db) => db.events.cancel({ topic, prefix: "run" }),
  "a cancel by ids": (db) => db.events.cancel({ topic, ids }),
  "a cancel task": (db) =>
    db.engine.monitors.of("global").startTask({ action: "cancel", filter: { topic } }),
};

for (const [name, cancel] of Object.entries(cancels)) {
  test(`${name} ends all runs, in small operations`, async (t) => {
    const db = await EngineFixture.start(t);
    for (const id of ids) await db.events.startRun({ topic, id, input: "{}", in: 60_000 });
    const changes = t.mock.method(EventResultStore.prototype, "changing");
    await cancel(db);
    await db.advance(1000);
    const most = Math.max(...changes.mock.calls.map((call) => call.arguments[1].length));
    assert.ok(most > 1 && most < 2 * CHANGED_RUNS, `${most} runs in one operation`);
    for (const id of ids) assert.equal((await db.events.getRun({ topic, id }))?.state, "cancelled");
  });
}
