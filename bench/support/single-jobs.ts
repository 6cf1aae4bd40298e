/**
 * Measures one job per call, as applications typically use a queue, on CronosDB over connect() and
 * on BullMQ. `measureSingleJobs` runs this file in a child process for each workload, against a
 * fresh server. Every workload but "cold" first runs a fifth of its size to warm up the JIT.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { libraryOf, thisCheckout } from "./checkout.ts";
import type { Checkout } from "./checkout.ts";
import { withServer } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { measureInChildProcess, reportToParentProcess } from "./figures-process.ts";
import { cpuMs } from "./process-usage.ts";
import { withRedisProcess } from "./redis.ts";

export const singleJobLoads = {
  cold: { kind: "publish", concurrency: 1, jobs: 1_000 },
  publish1: { kind: "publish", concurrency: 1, jobs: 15_000 },
  publish50: { kind: "publish", concurrency: 50, jobs: 60_000 },
  work1: { kind: "work", concurrency: 1, jobs: 15_000 },
  work50: { kind: "work", concurrency: 50, jobs: 60_000 },
  idle: { kind: "idle", concurrency: 1, jobs: 2_000 },
} as const;

export type SingleJobLoad = keyof typeof singleJobLoads;

/** "always" is BullMQ on Redis with `appendfsync always`, which is as durable as CronosDB. */
export type SingleJobSystem = "cronosdb" | "always";

const topic = "jobs";
const payload = "x".repeat(240);
/** The pause between handling a job and publishing the next job in the "idle" workload. */
const IDLE_MS = 2;
const FILL_BATCH = 500;

interface LoadOptions {
  readonly server: { readonly pid: number } & ({ address: string } | { port: number });
  readonly checkout: Checkout;
  readonly load: SingleJobLoad;
  readonly scale: number;
}

interface JobQueue {
  publish(id: string): Promise<unknown>;
  fill(ids: readonly string[]): Promise<unknown>;
  /**
   * Starts a worker on a separate connection. The returned function stops it once all handled jobs
   * are stored as done.
   */
  work(concurrency: number, handle: (id: string) => void): Promise<() => Promise<void>>;
}

/** Returns the throughput or the median publish-to-handler latency, and the CPU time per job. */
export function measureSingleJobs(
  system: SingleJobSystem,
  how: { readonly load: SingleJobLoad; readonly scale: number; readonly checkout?: Checkout },
): Promise<Measurements> {
  const { checkout = thisCheckout } = how;
  const run = (server: LoadOptions["server"]): Promise<Measurements> => {
    return measureInChildProcess(import.meta.filename, { ...how, checkout, server });
  };
  if (system === "always") return withRedisProcess("always", run);
  return withServer(({ pid, ready }) => run({ pid, address: ready.grpc ?? "" }), checkout);
}

async function cronosQueue(address: string, checkout: Checkout): Promise<JobQueue> {
  const { connect, defineJob } = await libraryOf(checkout);
  const { events, jobs } = await connect(address);
  const job = defineJob<string>(topic);
  const workers = await connect(address);
  return {
    publish: (id) => jobs.add(job, payload, { id }),
    fill: (ids) => events.publishBatch(ids.map((id) => ({ topic, id, payload }))),
    async work(concurrency, handle) {
      const options = { topic, group: "workers", concurrency };
      const worker = workers.events.work(options, async ({ id }) => handle(id));
      return () => worker.close();
    },
  };
}

async function bullQueue(port: number, enableAutoPipelining: boolean): Promise<JobQueue> {
  const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null, enableAutoPipelining };
  const queue = new Queue(topic, { connection });
  await queue.waitUntilReady();
  const jobOf = (jobId: string) => ({ name: "job", data: payload, opts: { jobId } });
  return {
    publish: (jobId) => queue.add("job", payload, { jobId }),
    fill: (ids) => queue.addBulk(ids.map(jobOf)),
    async work(concurrency, handle) {
      const options = { connection, concurrency, removeOnComplete: { count: 0 } };
      const worker = new Worker(topic, async ({ id = "" }) => handle(id), options);
      await worker.waitUntilReady();
      return () => worker.close();
    },
  };
}

interface Run {
  readonly queue: JobQueue;
  readonly ids: readonly string[];
  readonly concurrency: number;
  /** Measures a part of the load. */
  timed(part: () => Promise<Measurements>): Promise<Measurements>;
}

function publish({ queue, ids, concurrency, timed }: Run): Promise<Measurements> {
  const rest = ids.values();
  const caller = async (): Promise<void> => {
    for (const id of rest) await queue.publish(id);
  };
  return timed(async () => {
    await Promise.all(Array.from({ length: concurrency }, caller));
    return { wrong: 0 };
  });
}

async function work({ queue, ids, concurrency, timed }: Run): Promise<Measurements> {
  for (let at = 0; at < ids.length; at += FILL_BATCH) {
    await queue.fill(ids.slice(at, at + FILL_BATCH));
  }
  return timed(async () => {
    const waiting = new Set(ids);
    let wrong = 0;
    let onLast = (): void => {};
    const handled = new Promise<void>((resolve) => (onLast = resolve));
    const close = await queue.work(concurrency, (id) => {
      if (!waiting.delete(id)) wrong++;
      if (waiting.size === 0) onLast();
    });
    await handled;
    await close();
    return { wrong };
  });
}

async function idle({ queue, ids, timed }: Run): Promise<Measurements> {
  let onJob = (_id: string): void => {};
  const close = await queue.work(1, (id) => onJob(id));
  const times: number[] = [];
  let wrong = 0;
  const figures = await timed(async () => {
    for (const id of ids) {
      await sleep(IDLE_MS);
      const start = performance.now();
      const handled = new Promise<void>((resolve) => {
        onJob = (found) => {
          times.push(performance.now() - start);
          if (found !== id) wrong++;
          resolve();
        };
      });
      await Promise.all([queue.publish(id), handled]);
    }
    return { wrong };
  });
  await close();
  return { ...figures, medianMs: times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0 };
}

async function measure({ server, checkout, load, scale }: LoadOptions): Promise<Measurements> {
  const { kind, concurrency, jobs } = singleJobLoads[load];
  // Pipelining makes BullMQ faster with many calls at a time, and slower with one.
  const queue = await ("port" in server
    ? bullQueue(server.port, concurrency > 1)
    : cronosQueue(server.address, checkout));
  const run = (name: string, count: number): Promise<Measurements> => {
    const ids = Array.from({ length: Math.ceil(count) }, (_, index) => `${name}-${index}`);
    const timed = async (part: () => Promise<Measurements>): Promise<Measurements> => {
      const start = performance.now();
      const own = process.cpuUsage();
      const served = cpuMs(server.pid);
      const figures = await part();
      const { user, system } = process.cpuUsage(own);
      return {
        ...figures,
        perSecond: (ids.length * 1000) / (performance.now() - start),
        clientMicros: (user + system) / ids.length,
        serverMicros: ((cpuMs(server.pid) - served) * 1000) / ids.length,
      };
    };
    return { publish, work, idle }[kind]({ queue, ids, concurrency, timed });
  };
  if (load !== "cold") await run("warm", (jobs * scale) / 5);
  return run("job", jobs * scale);
}

if (process.argv[1] === import.meta.filename) await reportToParentProcess(measure);
