/** An application process for bench/jobs.ts, on DBOS or BullMQ. */
import assert from "node:assert/strict";
import { DBOS } from "@dbos-inc/dbos-sdk";
import { FlowProducer, QueueEvents, Worker } from "bullmq";
import { reportToParentProcess } from "./figures-process.ts";
import type { Measurements } from "./figures.ts";
import { CALLERS, CHILDREN, measureCallRate } from "./job-rates.ts";
import type { JobLoad } from "./job-rates.ts";

/** Starts DBOS workflows directly, which is fastest, since a queue would add polling. */
async function workflows({ target, count }: JobLoad): Promise<Measurements> {
  const steps = async (n: number): Promise<number> => {
    const a = await DBOS.runStep(async () => n + 1, { name: "a" });
    const b = await DBOS.runStep(async () => a + 1, { name: "b" });
    return DBOS.runStep(async () => b + 1, { name: "c" });
  };
  const workflow = DBOS.registerWorkflow(steps, { name: "steps" });
  DBOS.setConfig({ name: "bench", systemDatabaseUrl: target, logLevel: "error" });
  await DBOS.launch();
  return measureCallRate(count, CALLERS, async (n) => {
    const run = await DBOS.startWorkflow(workflow, { workflowID: `run-${n}` })(n);
    assert.equal(await run.getResult(), n + 3);
  });
}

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

await reportToParentProcess((options: JobLoad) =>
  (options.load === "joins" ? joins : workflows)(options),
);
