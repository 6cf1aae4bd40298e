import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { openLibrary, ignoreFailures } from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";

test("a schema rejects data at add(), and converts it once for the handler", async (t) => {
  const db = await openLibrary(t);
  const schema = z.object({ at: z.coerce.date(), n: z.number().transform((n) => n + 1) });
  const job = defineJob("t", { schema });
  const seen: unknown[] = [];
  db.jobs.work(job, ignoreFailures, (data) => void seen.push(data));
  await assert.rejects(db.jobs.add(job, { at: new Date(5) } as never), /job t is invalid: n: /);
  await (await db.jobs.add(job, { at: new Date(5), n: 1 })).result();
  for (const [id, error] of [
    ["{}", /is invalid: at: /],
    ["{", /is not JSON/],
  ] as const) {
    await db.events.publish({ topic: "t", id, payload: id });
    await assert.rejects(db.jobs.handle(job, id).result(), error);
  }
  assert.deepEqual(seen, [{ at: new Date(5), n: 2 }]);
});

test("a result that cannot be stored fails the job without a second attempt", async (t) => {
  const db = await openLibrary(t);
  const job = defineJob<number, unknown>("t");
  const results = [1n, new Map(), () => {}, "x".repeat(2 ** 20)];
  db.jobs.work(job, ignoreFailures, (n) => results[n]);
  for (const n of results.keys()) {
    await assert.rejects((await db.jobs.add(job, n)).result(), /Result of job t/);
  }
});
