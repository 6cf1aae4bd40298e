/** An application process for bench/jobs.ts, on BullMQ. */
import assert from "node:assert/strict";
import { FlowProducer, QueueEvents, Worker } from "bullmq";
import { reportToParentProcess } from "./figures-process.ts";
import type { Measurements } from "./figures.ts";
import { CALLERS, CHILDREN, measureCallRate } from "./job-rates.ts";
import type { JobLoad } from "./job-rates.ts";

async function joins({ target, count }: JobLoad): Promise<Measurements> {
  const connection = { host: "127.0.0.1", port: Number(target), maxRetriesPerRequest: null };
  const flows = new FlowProducer({ connection });
  const ends = new QueueEvents("sum", { connection });
  const parts = new Worker("part", async () => 1, { connection, concurrency: CALLERS });
  const sums = new Worker(
    "sum",
    async (job) => {
      return Object.values(await job.getChildrenValues<number>()).reduce((a, b) => a + b);
    },
    { connection },
  );
  await Promise.all([flows, ends, parts, sums].map((each) => each.waitUntilReady()));
  return measureCallRate(count, 1, async () => {
    const child = (_: unknown, data: number) => ({ name: "part", queueName: "part", data });
    const children = Array.from({ length: CHILDREN }, child);
    const { job } = await flows.add({ name: "sum", queueName: "sum", children });
    assert.equal(await job.waitUntilFinished(ends), CHILDREN);
  });
}

await reportToParentProcess(joins);
