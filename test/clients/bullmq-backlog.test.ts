/** Runs BullMQ's scripts that remove many finished jobs at once, with the default limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { shardedServers } from "../support/sharded-server.ts";
import { untilEqual } from "../support/until.ts";

const COMPLETED = 6_000;
const KEPT = 1_000;
const HOUR_MS = 3_600_000;

/** Writes the keys of completed jobs directly, which is much faster than running the jobs. */
async function addCompletedJobs(redis: Redis): Promise<void> {
  const ids = Array.from({ length: COMPLETED }, (_, n) => n + 1);
  const pipeline = redis.pipeline();
  for (const id of ids) pipeline.hset(`bull:mail:${id}`, { data: "{}", finishedOn: id });
  pipeline.zadd("bull:mail:completed", ...ids.flatMap((id) => [id, id]));
  await pipeline.set("bull:mail:id", COMPLETED).exec();
}

for (const processes of ["1", "3"]) {
  test(`removeOnComplete and clean() remove a backlog, with ${processes} processes`, async (t) => {
    const server = await shardedServers(t).start(["--processes", processes]);
    const connection = { host: "127.0.0.1", port: server.respPort };
    const redis = new Redis(connection);
    const queue = new Queue("mail", { connection });
    const handle = t.mock.fn(async () => {});
    const worker = new Worker("mail", handle, { connection, lockDuration: HOUR_MS });
    const outcomes: unknown[] = [];
    worker.on("completed", ({ name }) => outcomes.push(name));
    worker.on("error", (error) => outcomes.push(error));
    try {
      await addCompletedJobs(redis);
      for (const name of ["a", "b", "c"]) await queue.add(name, {}, { removeOnComplete: KEPT });
      await untilEqual(() => outcomes, ["a", "b", "c"]);
      assert.deepEqual([handle.mock.callCount(), await queue.getCompletedCount()], [3, KEPT]);
      assert.equal((await queue.clean(0, 0)).length, KEPT);
      assert.deepEqual(await redis.keys("bull:mail:[0-9]*"), []);
    } finally {
      await Promise.all([worker.close(), queue.close(), redis.quit()]);
    }
  });
}
