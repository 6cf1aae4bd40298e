/**
 * The worker process of the lateness benchmark. It adds jobs that are due every 10 ms, handles
 * them, and reports how late they were: by the clock, and by the time for which the server's main
 * thread has run since they were due, which excludes delays caused by other programs.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { connect } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import type { Measurements } from "./figures.ts";
import { reportToParentProcess } from "./figures-process.ts";

const JOB_INTERVAL_MS = 10;
const SAMPLE_MS = 2;
/** The jobs are added in advance, so that a blocked server cannot delay that. */
const JOBS_MAX = 9000;
const LEAD_MS = 1500;

export interface LatenessWorkerOptions {
  readonly pid: number;
  readonly queue: string;
  /** The gRPC address of CronosDB, or the port of Redis. */
  readonly server: string | number;
  /** Whether each job makes a payment first. Its lateness then includes the commit. */
  readonly pays?: boolean | undefined;
}

type Handle = (due: number) => void;
type Stop = () => Promise<unknown>;

/** All payments change one counter, so those that overlap conflict. */
function pay(db: Database, id: string): Promise<void> {
  return db.transact(async (tx) => {
    const number = await tx.keys().increment("invoices");
    await tx.bucket("payments").insert({ _id: id, number });
  });
}

async function onCronosDb(
  address: string,
  { queue: topic, pays }: LatenessWorkerOptions,
  [dues, handle]: [number[], Handle],
) {
  const db = await connect(address);
  await db.events.publishBatch(dues.map((at) => ({ topic, id: String(at), at, payload: "x" })));
  const worker = db.events.work({ topic, concurrency: 50 }, ({ id, at }) => {
    return pays === true ? pay(db, `${topic} ${id}`).then(() => handle(at)) : handle(at);
  });
  return () => worker.close().then(() => db.events.deleteTopic(topic));
}

async function onBullMq(port: number, name: string, [dues, handle]: [number[], Handle]) {
  const connection = { host: "127.0.0.1", port };
  const queue = new Queue<number>(name, { connection });
  const timestamp = Date.now();
  const optionsOf = (at: number) => ({ timestamp, delay: at - timestamp, removeOnComplete: true });
  await queue.addBulk(dues.map((at) => ({ name, data: at, opts: optionsOf(at) })));
  const options = { connection, concurrency: 50 };
  const worker = new Worker<number>(name, async ({ data }) => handle(data), options);
  return () => worker.close().then(() => queue.obliterate({ force: true }));
}

function threadMs(pid: number): number {
  return Number.parseFloat(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8")) / 1e6;
}

function percentile(values: number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(values.length * share) - 1] ?? Number.NaN;
}

async function measure(options: LatenessWorkerOptions): Promise<Measurements> {
  const { pid, queue, server } = options;
  const start = Date.now() + LEAD_MS;
  const dues = Array.from({ length: JOBS_MAX }, (_, n) => start + n * JOB_INTERVAL_MS);
  const samples: (readonly [at: number, threadMs: number])[] = [];
  const late = new Map<number, { readonly clock: number; readonly thread: number }>();
  const handle: Handle = (due) => {
    const clock = Date.now() - due;
    const [, before = 0] = samples.findLast(([at]) => at <= due) ?? [];
    late.set(due, { clock, thread: Math.min(clock, threadMs(pid) - before) });
  };
  const sampler = setInterval(() => samples.push([Date.now(), threadMs(pid)]), SAMPLE_MS);
  const stop: Stop = await (typeof server === "string"
    ? onCronosDb(server, options, [dues, handle])
    : onBullMq(server, queue, [dues, handle]));
  while (late.size === 0) await sleep(JOB_INTERVAL_MS);
  const from = Date.now();
  process.send?.("ready");
  await once(process, "message");
  const to = Date.now();
  const measured = dues.filter((due) => due >= from && due <= to);
  while (!measured.every((due) => late.has(due))) await sleep(JOB_INTERVAL_MS);
  clearInterval(sampler);
  await stop();
  const all = measured.flatMap((due) => late.get(due) ?? []);
  const [clock, thread] = [all.map((each) => each.clock), all.map((each) => each.thread)];
  return {
    jobs: all.length,
    medianMs: percentile(thread, 0.5),
    p99Ms: percentile(thread, 0.99),
    clockMedianMs: percentile(clock, 0.5),
    clockP99Ms: percentile(clock, 0.99),
  };
}

if (process.argv[1] === import.meta.filename) await reportToParentProcess(measure);
