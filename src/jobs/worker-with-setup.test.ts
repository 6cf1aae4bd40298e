import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../test/support/library-database.ts";
import { CronosError } from "../base/errors.ts";
import { defineJob } from "./define-job.ts";

test("a worker repeats its setup after a failed write to the log", async (t) => {
  const db = await openLibrary(t);
  const fail = () => Promise.reject(new CronosError("IO", "Disk is gone"));
  const { mock } = t.mock.method(db.events, "setFailurePolicy", fail, { times: 1 });
  const job = defineJob<number, number>("j", { retry: { attempts: 2 } });
  db.jobs.work(job, {}, (n) => n + 1);
  assert.deepEqual([await (await db.jobs.add(job, 1)).result(), mock.callCount()], [2, 1]);
});
