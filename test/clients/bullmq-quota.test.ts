/** An unmodified BullMQ worker drains its queue in a full namespace. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Queue, Worker } from "bullmq";
import { respDatabase } from "../support/resp-database.ts";
import { untilEqual } from "../support/until.ts";

test("at a quota, BullMQ cannot add jobs, but finishes and retries those that it has", async () => {
  const database = await respDatabase();
  const options = { connection: { host: "127.0.0.1", port: database.port } };
  const queue = new Queue("q", options);
  const errors: unknown[] = [];
  let worker: Worker | undefined;
  try {
    const jobs = Array.from({ length: 200 }, (_, n) => {
      return { name: "job", data: n, opts: { attempts: 2, delay: n % 2, priority: n % 3 } };
    });
    await queue.addBulk(jobs);
    await queue.add("later", 0, { delay: 3_600_000 });
    const { limits } = database.engine;
    await limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 1_000 });
    await assert.rejects(queue.add("more", {}), /OOM/);
    worker = new Worker(
      "q",
      async (job) => {
        if (job.data % 20 === 0 && job.attemptsMade === 0) assert.fail();
        if (job.data % 50 !== 0) return "done";
        await job.updateProgress(50);
        await job.log("half");
        return job.data === 100 ? "x".repeat(20_000) : "done";
      },
      { ...options, concurrency: 10 },
    ).on("error", (error) => errors.push(error));
    await untilEqual(async () => [await queue.getCompletedCount(), errors], [200, []]);
    await assert.rejects(queue.add("more", {}), /OOM/);
    await queue.drain(true);
    assert.equal(await queue.getDelayedCount(), 0);
    assert.equal((await queue.clean(0, 10)).length, 10);
  } finally {
    await Promise.all([worker?.close(true), queue.close()]);
    await database.close();
  }
});
