/**
 * Runs BullMQ with its defaults against any RESP server: jobs are added one by one, then handled.
 */
import { Queue, Worker } from "bullmq";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import { clientCount } from "./redis-benchmark.ts";
import type { Target } from "./redis-benchmark.ts";

const name = "jobs";
const data = { text: "x".repeat(240) };

/** Returns the jobs per second over both phases, and the server's processor time per job. */
export async function runBullmqJobs({ port, pid }: Target, count: number): Promise<Measurements> {
  const connection = { host: "127.0.0.1", port };
  const queue = new Queue(name, { connection });
  const options = { connection, concurrency: clientCount, autorun: false };
  const worker = new Worker(name, async () => {}, options);
  try {
    await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
    const before = { cpuMs: cpuMs(pid), ms: performance.now() };
    let added = 0;
    const addJobs = async (): Promise<void> => {
      while (added++ < count) await queue.add("job", data, { removeOnComplete: true });
    };
    await Promise.all(Array.from({ length: clientCount }, addJobs));
    await handleJobs(worker, count);
    return {
      perSecond: (1000 * count) / (performance.now() - before.ms),
      cpuUs: (1000 * (cpuMs(pid) - before.cpuMs)) / count,
    };
  } finally {
    await Promise.all([worker.close(), queue.close()]);
  }
}

function handleJobs(worker: Worker, count: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let completed = 0;
    worker.on("error", reject).on("completed", () => {
      if (++completed === count) resolve();
    });
    worker.run().catch(reject);
  });
}
