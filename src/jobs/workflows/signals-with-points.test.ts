import assert from "node:assert/strict";
import { test } from "node:test";
import { afterDraftSlices, padding } from "../../../test/support/drafted-points.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { latch, openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

for (const options of [{ exclusive: true, tries: 1 }, { tries: 1 }]) {
  test(`a run does not end during a commit of many points that signals it: ${JSON.stringify(options)}`, async (t) => {
    const db = await openLibrary(t);
    await db.series("db").createDatabase();
    const [started, paused] = [latch(), latch()];
    const workflow = defineWorkflow("w", (flow) =>
      flow.step("s", () => (started.open(), paused.opened)),
    );
    db.workflows.work(workflow);
    const run = await db.workflows.start(workflow, "1", undefined);
    await started.opened;
    afterDraftSlices(t, () => (paused.open(), waitForIdle(100)));
    const isAccepted = await db.transact(async (tx) => {
      await tx.series("db").write(padding + "m v=1 1");
      return tx.workflows.signal(workflow, "1", "go");
    }, options);
    assert.equal(isAccepted, true);
    paused.open();
    await run.result();
  });
}
