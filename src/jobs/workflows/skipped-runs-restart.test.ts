/** Tests crashes between the firing of events that a seek has skipped and the report of their end. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { ignoreFailures } from "../../../test/support/library-database.ts";
import { defineJob } from "../define-job.ts";
import { createLibraryDatabase } from "../with-jobs.ts";
import { defineWorkflow } from "./define-workflow.ts";

const order = defineWorkflow("order", (flow, ms: number) => flow.sleep("pack", ms));
const child = defineJob("child");

for (const storedRecords of [0, 1, 2, 3]) {
  test(`skipped runs and children end if a crash follows ${storedRecords} records of their firing`, async (t) => {
    const fixture = await EngineFixture.start(t);
    const library = () => createLibraryDatabase(fixture.engine);
    const db = library();
    const worker = db.workflows.work(order, ignoreFailures);
    await db.workflows.start(order, "skipped", 1000);
    await db.workflows.start(order, "later", 60_000);
    await db.events.createGroup("workers", "child");
    const children = [1000, 60_000].map((ms) => child.call(undefined, { in: ms }));
    // oxlint-disable-next-line unicorn/no-thenable
    await db.jobs.batch("b", children, { then: defineJob("join").call(undefined) });
    await fixture.advance(0);
    await worker.close({ timeoutMs: 0 });
    const position = { time: fixture.now + 5000 };
    for (const topic of ["workflow.order", "child"])
      await db.events.seekGroup("workers", topic, { position });

    const { log } = fixture;
    const append = log.append.bind(log);
    let records = 0;
    const appending = t.mock.method(log, "append", (record: Parameters<typeof append>[0]) => {
      if (records++ === storedRecords) log.hold();
      return append(record);
    });
    await fixture.advance(1100);
    appending.mock.restore();
    await fixture.kill();
    await fixture.advance(1000);

    const { workflows, events } = library();
    const runs = await Promise.all(["skipped", "later"].map((id) => workflows.get(order, id)));
    assert.deepEqual(
      runs.map((run) => run?.state),
      ["cancelled", "waiting"],
    );
    assert.equal((await events.getBatch("b"))?.cancelled, 1);
  });
}
