import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { dayMs, openLibrary, ignoreFailures } from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";

test("a job's policy overrides its type's, which also covers plain events", async (t) => {
  const db = await openLibrary(t);
  const start = db.clock.now();
  const job = defineJob("t", { retry: { attempts: 8, backoffMs: 10, maxBackoffMs: 40 } });
  const times: Record<string, unknown[]> = { own: [], plain: [] };
  db.jobs.work(job, ignoreFailures, (_, { id, isLastAttempt }) => {
    times[id]?.push(db.clock.now() - start, ...(isLastAttempt ? ["last"] : []));
    throw new Error("No");
  });
  await db.jobs.add(job, undefined, { id: "own", retry: { attempts: 2 } });
  await db.events.publish({ topic: "t", id: "plain", payload: "null" });
  await db.clock.advance(dayMs);
  const plain = [0, 10, 30, 70, 110, 150, 190, 230, "last"];
  assert.deepEqual(times, { own: [0, 10, "last"], plain });
});

test("a worker that may not set its policy ends with that error", async (t) => {
  const { database, connectAs } = await serveDatabase(t);
  const names = { isCommand: () => true, isCategory: () => true };
  await database.users.change("ann", ["on", ">p", "+@all", "~t"], names);
  const { jobs } = await connectAs("ann", "p");
  const worker = jobs.work(defineJob("t", { deadLetterTopic: "secret" }), {}, () => {});
  await assert.rejects(worker.done, { code: "PERMISSION_DENIED" });
});
