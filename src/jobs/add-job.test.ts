import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary } from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";

const job = defineJob<number>("t");

test("add() names the invalid option in its error", async (t) => {
  const db = await openLibrary(t);
  const cases = [
    [{ delay: 5 }, /options.delay 5/],
    [{ at: new Date(Number.NaN) }, /options.at .*a valid Date/],
    [{ at: new Date(), in: 5 }, /\bin\b/],
    [{ retry: { jitter: 2 } }, /retry.jitter 2: expected a number from 0 to 1/],
    [{ replace: true }, /the id of the job to replace/],
  ] as const;
  for (const [options, message] of cases) {
    const expected = { code: "INVALID_ARGUMENT", message };
    await assert.rejects(db.jobs.add(job, 1, options as never), expected);
  }
});

test("add() generates distinct ids, and takes a Date", async (t) => {
  const db = await openLibrary(t);
  const at = new Date(db.clock.now() + dayMs);
  await Promise.all(Array.from({ length: 600 }, (_, n) => db.jobs.add(job, n, { at })));
  const { items } = await db.events.listPending({ topic: "t", limit: 1000 });
  assert.equal(items.filter((event) => event.at === at.getTime()).length, 600);
});
