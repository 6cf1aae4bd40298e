import assert from "node:assert/strict";
import { test } from "node:test";
import { Queue, Worker } from "bullmq";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { BullmqQueue } from "./bullmq-queue.ts";
import { openRedis } from "./redis-connections.ts";

const hourMs = 3_600_000;

test("BullmqQueue adds jobs and schedulers that a BullMQ worker runs", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const link = await openRedis(`redis://127.0.0.1:${port}`);
  const own = await BullmqQueue.open(link, "bull", "q");
  const at = Date.now() - 1_000;
  const plain = { data: '["é"]', priority: 0, at };
  const job = (id: string, more = {}) => ({ ...plain, id, name: id, ...more });
  const later = job("later", { at: at + hourMs });
  const jobs = [job("low", { priority: 2 }), job("z"), job("a"), later, job("a")];
  assert.deepEqual(await own.addJobs(jobs), [true, true, true, true, false]);
  const often = { every: hourMs, offset: at % hourMs };
  assert.equal(await own.addScheduler(job("often"), often), true);
  assert.equal(await own.addScheduler(job("often", { at: at + 1 }), often), false);
  await own.addScheduler(job("yearly", { priority: 1 }), { pattern: "0 0 1 1 *", tz: "Etc/GMT-2" });
  link.close();

  const connection = { host: "127.0.0.1", port };
  const run: string[] = [];
  const worker = new Worker("q", async ({ name, data }) => run.push(`${name} ${data}`), {
    connection,
  });
  await new Promise<void>((resolve, reject) => {
    worker.on("error", reject).on("completed", () => run.length === 5 && resolve());
  });
  await worker.close();
  assert.deepEqual(run, ["z é", "a é", "often é", "yearly é", "low é"]);
  const queue = new Queue("q", { connection });
  const delayed = await queue.getDelayed();
  const schedulers = await queue.getJobSchedulers();
  await queue.close();
  const shown = delayed.map(({ name, data, priority }) => `${name} ${data} ${priority}`);
  assert.deepEqual(shown.toSorted(), ["later é 0", "often é 0", "yearly é 1"]);
  const next = new Map(schedulers.map(({ key, next: time = 0 }) => [key, time]));
  assert.equal(next.get("often"), at + hourMs);
  assert.match(new Date(next.get("yearly") ?? 0).toISOString(), /-12-31T22:00:00/);
});
