/**
 * Runs 60,000 jobs, 200,000 documents and 300,000 keys, and ten times as many, on a server with
 * `--memory 256MB` and on one with the defaults. All three are written at once. Then the keys are
 * read, and the documents are sorted.
 */
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import { thisCheckout } from "./checkout.ts";
import { withServer } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import {
  insertDocuments,
  publishJobs,
  readKeys,
  watchPeakMemory,
  writeKeys,
} from "./mixed-load.ts";
import { cpuMs } from "./process-usage.ts";

const JOBS = 60_000;
const DOCUMENTS = 200_000;
const KEYS = 300_000;

export interface MixedLoadResult {
  readonly peakMb: number;
  readonly seconds: number;
  readonly processorSeconds: number;
}

export async function soakMemory({ scale }: { scale: number }): Promise<Measurements> {
  const figures: Record<string, number> = {};
  for (const times of [1, 10]) {
    const usual = await runMixedLoad([], scale * times);
    const small = await runMixedLoad(["--memory", "256MB"], scale * times);
    figures[`defaultPeakMb${times}x`] = usual.peakMb;
    figures[`peakMb${times}x`] = small.peakMb;
    figures[`speed${times}x`] = usual.seconds / small.seconds;
    figures[`processorSpeed${times}x`] = usual.processorSeconds / small.processorSeconds;
  }
  return figures;
}

export function runMixedLoad(flags: readonly string[], scale: number): Promise<MixedLoadResult> {
  return withServer((server) => measure(server, scale), thisCheckout, flags);
}

async function measure(server: ServerProcess, scale: number): Promise<MixedLoadResult> {
  const db = await connect(server.ready.grpc ?? "");
  const peak = watchPeakMemory(server.pid);
  const [startMs, startCpuMs] = [performance.now(), cpuMs(server.pid)];
  try {
    const documents = Math.ceil(DOCUMENTS * scale);
    const keys = Math.ceil(KEYS * scale);
    const jobs = runJobs(db, Math.ceil(JOBS * scale));
    await Promise.all([jobs, insertDocuments(db, documents), writeKeys(server, keys)]);
    await readKeys(server, keys);
    const last = [{ $sort: { rank: 1 } }, { $skip: documents - 1 }];
    await db.bucket("documents").aggregate(last).toArray();
    const processorSeconds = (cpuMs(server.pid) - startCpuMs) / 1_000;
    return { peakMb: peak(), seconds: (performance.now() - startMs) / 1_000, processorSeconds };
  } finally {
    await db.close();
  }
}

async function runJobs(db: RemoteDatabase, count: number): Promise<void> {
  const topic = "jobs";
  let left = count;
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const worker = db.events.work({ topic, from: "earliest", concurrency: 500 }, () => {
    if (--left === 0) finish();
  });
  await publishJobs(db, { topic, count, dueAt: () => Date.now() });
  await finished;
  await worker.close();
}
