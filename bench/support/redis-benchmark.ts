/** Runs redis-benchmark, the load generator that comes with Redis, against any RESP server. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { findServer } from "../../test/support/real-server.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";

export const clientCount = 50;
const keys = 1_000_000;
export const valueBytes = 64;

/** A server under load. */
export interface Target {
  readonly port: number;
  readonly pid: number;
}

export interface BenchmarkLoad {
  readonly command: readonly string[];
  /** The pipeline depth: the number of commands that a client sends before it waits. */
  readonly depth: number;
  readonly requests: number;
  /** The number of distinct keys. The default is a million. */
  readonly keys?: number;
}

/** A key template in which redis-benchmark substitutes a random number. */
export const randomKeyTemplate = "key:__rand_int__";
export const sampleValue = "x".repeat(valueBytes);

/** Returns the throughput, the latency and the server's processor time per command. */
export async function runRedisBenchmark(
  target: Target,
  load: BenchmarkLoad,
): Promise<Measurements> {
  const program = findServer("redis-benchmark");
  if (program === undefined) throw new Error("redis-benchmark is not installed");
  const { command, depth, requests } = load;
  const counts = ["-c", clientCount, "-r", load.keys ?? keys, "-n", requests, "-P", depth].map(
    String,
  );
  const before = cpuMs(target.pid);
  const { stdout } = await promisify(execFile)(program, [
    "-p",
    String(target.port),
    ...counts,
    "--csv",
    ...command,
  ]);
  const cpu = cpuMs(target.pid) - before;
  const [, perSecond, , , p50, , p99] = lastRow(stdout);
  return {
    perSecond: Number(perSecond),
    p50Ms: Number(p50),
    p99Ms: Number(p99),
    cpuUs: (cpu * 1000) / requests,
  };
}

/** The fields of the last line: test, rps, latency average, min, p50, p95, p99, max. */
function lastRow(csv: string): readonly string[] {
  const line = csv.trim().split("\n").at(-1) ?? "";
  return line.split('","').map((field) => field.replaceAll('"', ""));
}
