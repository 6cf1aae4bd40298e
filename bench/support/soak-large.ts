/**
 * Stores ten million each of pending jobs, documents and keys on a server with `--memory 1GB`, and
 * kills it. Meanwhile, and again after the restart, jobs become due and their lateness is measured.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../src/client/connect.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { until } from "../../test/support/until.ts";
import { withDirectory } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { insertDocuments, publishJobs, watchPeakMemory, writeKeys } from "./mixed-load.ts";
import { cpuMs } from "./process-usage.ts";

const COUNT = 10_000_000;
const DAY_MS = 86_400_000;
const flags = ["--memory", "1GB"];
const PROBE_INTERVAL_MS = 20;
const PROBE_DELAY_MS = 1_000;
const PROBES_AFTER_RESTART = 200;

export function soakLarge({ scale }: { scale: number }): Promise<Measurements> {
  const count = Math.ceil(COUNT * scale);
  return withDirectory(async (directory) => {
    const first = await ServerProcess.start(directory, flags);
    const loaded = await load(first, count).finally(() => first.stop("SIGKILL"));
    const startMs = performance.now();
    const second = await ServerProcess.start(directory, flags);
    try {
      const readyMs = performance.now() - startMs;
      const readyProcessorMs = cpuMs(second.pid);
      const peak = watchPeakMemory(second.pid);
      const lateP99Ms = await probeLateness(second, "after", (sent) => sent < PROBES_AFTER_RESTART);
      const restarted = { readyMs, readyProcessorMs, restartedPeakMb: peak(), lateP99Ms };
      return { count, ...loaded, ...restarted };
    } finally {
      await second.stop("SIGKILL");
    }
  });
}

async function load(server: ServerProcess, count: number): Promise<Measurements> {
  const db = await connect(server.ready.grpc ?? "");
  const peak = watchPeakMemory(server.pid);
  const tomorrow = Date.now() + DAY_MS;
  const dueAt = (n: number): number => tomorrow + Math.floor((n / count) * 30 * DAY_MS);
  let isLoading = true;
  const loading = Promise.all([
    publishJobs(db, { topic: "pending", count, dueAt }),
    insertDocuments(db, count),
    writeKeys(server, count),
  ]).finally(() => {
    isLoading = false;
    return db.close();
  });
  const probing = probeLateness(server, "during", () => isLoading);
  const [loadingLateP99Ms] = await Promise.all([probing, loading]);
  return { peakMb: peak(), loadingLateP99Ms, processorSeconds: cpuMs(server.pid) / 1_000 };
}

/** Publishes delayed jobs while `continues`, and returns the 99th percentile of their lateness. */
async function probeLateness(
  server: ServerProcess,
  topic: string,
  continues: (sent: number) => boolean,
): Promise<number> {
  const db = await connect(server.ready.grpc ?? "");
  const lateness: number[] = [];
  db.events.work({ topic, from: "earliest", concurrency: 100 }, ({ at }) => {
    lateness.push(Date.now() - at);
  });
  let sent = 0;
  do {
    await db.events.publish({ topic, id: String(sent++), in: PROBE_DELAY_MS, payload: "x" });
    await sleep(PROBE_INTERVAL_MS);
  } while (continues(sent));
  await until(() => lateness.length >= sent);
  await db.close();
  return lateness.toSorted((a, b) => a - b)[Math.floor(lateness.length * 0.99)] ?? 0;
}
