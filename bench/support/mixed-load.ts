/** Writes and reads jobs, documents and keys of 200 bytes, and watches the server's memory. */
import type { RemoteDatabase } from "../../src/client/connect.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import { respLink } from "./fill.ts";
import { residentMb } from "./process-usage.ts";

const BATCH = 1_000;
const SAMPLE_INTERVAL_MS = 10;
const text = "x".repeat(200);

/** Samples the anonymous memory of a process. The returned function ends that, with the peak in MiB. */
export function watchPeakMemory(pid: number): () => number {
  let peakMb = 0;
  const sample = (): void => void (peakMb = Math.max(peakMb, residentMb(pid).own));
  const timer = setInterval(sample, SAMPLE_INTERVAL_MS).unref();
  return () => {
    clearInterval(timer);
    sample();
    return (peakMb * 1e6) / 2 ** 20;
  };
}

/** Publishes `count` jobs to a topic. `dueAt` returns the time of each. */
export async function publishJobs(
  db: RemoteDatabase,
  { topic, count, dueAt }: { topic: string; count: number; dueAt: (n: number) => number },
): Promise<void> {
  for (const batch of batches(count)) {
    const events = batch.map((n) => ({ topic, id: `job-${n}`, at: dueAt(n), payload: text }));
    await db.events.publishBatch(events);
  }
}

export async function insertDocuments(db: RemoteDatabase, count: number): Promise<void> {
  for (const batch of batches(count)) {
    await db.bucket("documents").insertMany(batch.map((n) => ({ rank: scattered(n), text })));
  }
}

/** Sets keys in random order, which fills memtables and dirties pages most. */
export async function writeKeys(server: ServerProcess, count: number): Promise<void> {
  const link = await respLink(server);
  for (const batch of batches(count)) {
    await link.request(["MSET", ...batch.flatMap((n) => [keyOf(n), text])]);
  }
  link.close();
}

/** Reads every key once, which fills the row cache. */
export async function readKeys(server: ServerProcess, count: number): Promise<void> {
  const link = await respLink(server);
  for (const batch of batches(count)) await link.request(["MGET", ...batch.map(keyOf)]);
  link.close();
}

function keyOf(n: number): string {
  return `key:${scattered(n)}`;
}

function scattered(n: number): number {
  return Math.imul(n, 2_654_435_761) >>> 0;
}

function* batches(count: number): Generator<number[]> {
  for (let first = 0; first < count; first += BATCH) {
    yield Array.from({ length: Math.min(BATCH, count - first) }, (_, at) => first + at);
  }
}
