import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary, ignoreFailures } from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";

const job = defineJob<number, number>("t", { retry: { attempts: 1 } });

test("workMany() passes full batches, delays a partial batch, and fails jobs individually", async (t) => {
  const db = await openLibrary(t);
  const sizes: number[] = [];
  db.jobs.workMany(job, { size: 4, waitMs: 1000, ...ignoreFailures }, (jobs) => {
    sizes.push(jobs.length);
    return jobs.map(({ data }) => (data === 3 ? new Error("Not three") : 2 * data));
  });
  const handles = await Promise.all([0, 1, 2, 3, 4, 5].map((n) => db.jobs.add(job, n)));
  await db.clock.advance(999);
  assert.deepEqual(sizes, [4]);
  await db.clock.advance(1);
  const results = await Promise.all(handles.map((each) => each.result().catch(() => "failed")));
  assert.deepEqual(
    [sizes, results],
    [
      [4, 2],
      [0, 2, 4, "failed", 8, 10],
    ],
  );
});

test("workMany() leaves out cancelled jobs, and does not wait at close()", async (t) => {
  const db = await openLibrary(t);
  const seen: number[][] = [];
  db.jobs.workMany(job, { size: 4, waitMs: dayMs }, (jobs) => {
    seen.push(jobs.map(({ data }) => data));
  });
  const [first] = await Promise.all([db.jobs.add(job, 1), db.jobs.add(job, 2)]);
  await db.clock.advance(0);
  await first.cancel();
  await db.close();
  assert.deepEqual(seen, [[2]]);
});
