/**
 * Runs CronosDB for a benchmark: a `cronosdb serve` process with default settings on a temporary
 * directory, and `cronosdb bench` as the load generator in a second process.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../src/base/assert.ts";
import type { BenchOptions, BenchProfile } from "../../src/cli/bench/bench-options.ts";
import type { BenchResult } from "../../src/cli/bench/bench-result.ts";
import type { BenchServerAddresses } from "../../src/cli/bench/temporary-server.ts";
import { ServerProcess, runCommand } from "../../test/support/server-process.ts";
import { serverProgram, thisCheckout } from "./checkout.ts";
import type { Measurements } from "./figures.ts";

/** The options of a load profile that a benchmark may override. */
export type LoadOverrides = Partial<
  Omit<BenchOptions, "call" | "sameDue" | "window" | "keepTopic">
>;

const flags: Readonly<Record<keyof LoadOverrides, string>> = {
  address: "--address",
  publishers: "--publishers",
  connections: "--connections",
  batch: "--batch",
  payloadBytes: "--payload-size",
  delayMs: "--delay",
  durationMs: "--duration",
  events: "--events",
  rate: "--rate",
  topics: "--topics",
  subscribers: "--subscribers",
  credits: "--credits",
  partitions: "--partitions",
};
const units: Readonly<Record<string, string>> = { delayMs: "ms", durationMs: "ms" };

/** Calls `run` with an empty directory that is removed afterwards. */
export async function withDirectory<T>(run: (directory: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-bench-"));
  try {
    return await run(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Calls `run` with a checkout's server on an empty directory, and cleans up afterwards. */
export function withServer<T>(
  run: (server: ServerProcess) => Promise<T>,
  checkout = thisCheckout,
  more: readonly string[] = [],
): Promise<T> {
  return withDirectory(async (directory) => {
    const program = serverProgram(checkout);
    const server = await ServerProcess.start(directory, more, { program });
    try {
      return await run(server);
    } finally {
      await server.stop();
    }
  });
}

/** Returns the server's addresses in the form that the `cronosdb bench shards` workloads take. */
export function addressesOf({ ready }: ServerProcess): BenchServerAddresses {
  return { grpc: must(ready.grpc), http: must(ready.http), resp: must(ready.resp) };
}

/** A server under load, which may be standalone or a cluster node. */
export interface ServerUnderLoad {
  readonly pid: number;
  readonly ready: { readonly grpc: string | null; readonly resp: string | null };
}

/** Runs `cronosdb bench` against a server. The result counts lost and duplicated events. */
export async function runLoad(
  server: ServerUnderLoad,
  profile: BenchProfile,
  overrides: LoadOverrides,
): Promise<BenchResult> {
  const given = Object.entries({ ...overrides, address: server.ready.grpc ?? "" });
  const args = given.flatMap(([name, value]) => [
    flags[name as keyof LoadOverrides],
    `${value}${units[name] ?? ""}`,
  ]);
  const { stdout, stderr } = await runCommand(["bench", profile, "--json", ...args]);
  if (stdout === "") throw new Error(`cronosdb bench ${profile} failed: ${stderr}`);
  return JSON.parse(stdout) as BenchResult;
}

/** Runs `cronosdb bench` against a new server and returns the measurements. */
export function measureLoad(
  profile: BenchProfile,
  overrides: LoadOverrides,
  checkout = thisCheckout,
): Promise<Measurements> {
  const run = async (server: ServerProcess): Promise<Measurements> =>
    summarizeBenchResult(await runLoad(server, profile, overrides));
  return withServer(run, checkout);
}

/** Extracts the values that the tables show from a benchmark result. */
export function summarizeBenchResult({
  published,
  delivered,
  ...result
}: BenchResult): Measurements {
  const { ackRefused } = delivered;
  const failed = published.refused + published.failures + ackRefused;
  return {
    published: published.events,
    publishedPerSecond: published.perSecond,
    callP50Ms: published.latencyMs.p50,
    callP99Ms: published.latencyMs.p99,
    acked: delivered.acknowledged,
    ackedPerSecond: delivered.perSecond,
    lagP50Ms: delivered.lagMs.p50,
    lagP99Ms: delivered.lagMs.p99,
    wrong: result.lost + result.early + result.duplicates + result.foreign + failed,
  };
}
