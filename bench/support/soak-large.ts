/**
 * Stores ten million each of pending jobs, documents and keys on a server with `--memory 1GB`, and
 * kills it. Meanwhile, and again after the restart, jobs become due and their lateness is measured
 * as in the lateness benchmark. The figures of the load are those of its worst minute.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../src/client/connect.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { withDirectory } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { latenessDuring } from "./lateness-probe.ts";
import { insertDocuments, publishJobs, watchPeakMemory, writeKeys } from "./mixed-load.ts";
import { cpuMs } from "./process-usage.ts";

const COUNT = 10_000_000;
const DAY_MS = 86_400_000;
const flags = ["--memory", "1GB"];
const PROBE_MS = 60_000;
const PROBE_AFTER_RESTART_MS = 4_000;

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
      const late = await probeLateness(second, "after", () => sleep(PROBE_AFTER_RESTART_MS));
      const restarted = {
        readyMs,
        readyProcessorMs,
        restartedPeakMb: peak(),
        lateP99Ms: late["p99Ms"] ?? 0,
      };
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
  const minutes: Measurements[] = [];
  const minute = () => Promise.race([loading, sleep(PROBE_MS, undefined, { ref: false })]);
  // oxlint-disable-next-line no-unmodified-loop-condition -- the load sets it
  while (isLoading) minutes.push(await probeLateness(server, `during-${minutes.length}`, minute));
  await loading;
  // The last minute has no figures if the load ended before its first job.
  const worst = (name: string): number => Math.max(0, ...minutes.map((each) => each[name] || 0));
  return {
    peakMb: peak(),
    loadingLateMedianMs: worst("medianMs"),
    loadingLateP99Ms: worst("p99Ms"),
    loadingClockP99Ms: worst("clockP99Ms"),
    processorSeconds: cpuMs(server.pid) / 1_000,
  };
}

function probeLateness(server: ServerProcess, queue: string, work: () => Promise<unknown>) {
  return latenessDuring({ pid: server.pid, server: server.ready.grpc ?? "", queue }, work);
}
