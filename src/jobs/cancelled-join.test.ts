/** A join that is cancelled while it runs, and whose batch is then replaced. */
// oxlint-disable unicorn/no-thenable -- `then` is an option of jobs.batch()
import assert from "node:assert/strict";
import { test } from "node:test";
import { collectItems, ignoreFailures, latch } from "../../test/support/library-database.ts";
import { libraryLayouts, openLayout } from "../../test/support/library-layouts.ts";
import type { Run } from "../engine/library/jobs-api.ts";
import { defineJob } from "./define-job.ts";

const part = defineJob<null>("part");
const join = defineJob<null>("join");

for (const layout of libraryLayouts) {
  test(`${layout}: a join reads no later batch before it learns of its cancel`, async (t) => {
    const { db, other, settle } = await openLayout(t, layout, [join.topic, part.topic]);
    const done = async <T>(work: Promise<T>): Promise<T> => {
      const outcomes: unknown[] = [];
      void Promise.allSettled([work]).then((it) => outcomes.push(it));
      while (outcomes.length === 0) await settle({ patienceMs: 0 });
      return work;
    };
    const released = latch();
    const started = new Promise<Run>((resolve) => {
      const worker = db.jobs.work(join, ignoreFailures, (_data, run) => {
        resolve(run);
        return released.opened;
      });
      void released.opened.then(() => worker.close());
    });
    const old = await done(other.jobs.batch("b", [], { then: join.call(null) }));
    const run = await done(started);
    try {
      assert.deepEqual(await done(collectItems(run.children())), []);
      // The notice of the cancel travels apart from the replies to reads, so it can be late.
      t.mock.method(run.signal, "throwIfAborted", () => {});
      await done(old.cancel());
      await done(other.jobs.batch("b", [part.call(null)], { then: join.call(null) }));
      await assert.rejects(done(collectItems(run.children())), { code: "NOT_FOUND" });
    } finally {
      released.open();
      await settle();
    }
  });
}
