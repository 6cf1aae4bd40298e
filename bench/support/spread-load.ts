/** Workloads for a multi-process server: events over gRPC, and TSBS cpu-only over HTTP. */
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { must } from "../../src/base/assert.ts";
import { resolveBenchOptions } from "../../src/cli/bench/bench-options.ts";
import { runBench } from "../../src/cli/bench/run-bench.ts";
import { balanceTopicsAcrossShards } from "../../src/cli/bench/shard-loads.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import { cpuFields, lineBodies } from "./tsbs-data.ts";
import { queryTypes } from "./tsbs-queries.ts";

const HOSTS = 100;
const HOURS = 12;
const BODY_LINES = 5_000;
/** Each write waits for all shards, so fewer connections would leave throttled processes idle. */
const CONNECTIONS = 32;
/** The fraction of the request bodies, per process, written to a scratch database as a warm-up. */
const WARMING = 0.25;
/** The fraction of the request bodies that is written first, unmeasured, to create the series. */
const FIRST = 0.1;
/** The number of queries per process. Each process needs about this many to warm up. */
const QUERIES = 12;
/** A single query at a time would leave the other shards idle while its result is assembled. */
const ASKING_CLIENTS = 4;
const PUBLISH_S = { warming: 15, measured: 20 } as const;

export interface ShardedLoadOptions {
  readonly pids: readonly number[];
  readonly scale: number;
  /** Applies the CPU quotas before the measurement starts. Returns false if that fails. */
  readonly limit: () => boolean;
}

/** Measures events per second. The "Busiest" rate uses the CPU time of the busiest process. */
export async function publishLoad(
  server: ServerProcess,
  load: ShardedLoadOptions,
): Promise<Measurements> {
  const cpu = (): number[] => load.pids.map(cpuMs);
  // During the warm-up, the JIT compiles the code and the topics are assigned to shards.
  const warmingS = Math.ceil(PUBLISH_S.warming * load.scale);
  const measuredS = Math.ceil(PUBLISH_S.measured * load.scale);
  const marks: { stored: number; elapsedMs: number; used: number[] }[] = [];
  let seconds = 0;
  let isLimited = false;
  const clients = { publishers: 48, connections: 12, subscribers: 0 };
  const options = { address: must(server.ready.grpc), topics: 12, ...clients };
  const times = { delayMs: 3_600_000, durationMs: (warmingS + measuredS + 1.5) * 1_000 };
  const running = runBench(resolveBenchOptions("harness", { ...options, ...times }), {
    progress: (progress) => {
      if (++seconds === warmingS) isLimited = load.limit();
      if (seconds > warmingS) marks.push({ ...progress, used: cpu() });
    },
  });
  await Promise.all([
    running,
    balanceTopicsAcrossShards({ http: must(server.ready.http) }, 12, running),
  ]);
  const first = marks[0];
  const last = marks[measuredS] ?? marks.at(-1);
  if (!isLimited || first === undefined || last === undefined) return {};
  const busiest = Math.max(1, ...last.used.map((ms, at) => ms - (first.used[at] ?? 0)));
  const events = (last.stored - first.stored) * 1_000;
  const ms = Math.max(1, last.elapsedMs - first.elapsedMs);
  return { events: events / ms, eventsBusiest: events / busiest };
}

/** Measures values and queries per second. "Busiest" rates use the busiest process's CPU time. */
export async function shardedSeriesLoad(
  server: ServerProcess,
  load: ShardedLoadOptions,
): Promise<Measurements> {
  const shape = { hosts: Math.ceil(HOSTS * load.scale), hours: HOURS, seed: 1 };
  const post = async (path: string, body: Buffer | string = ""): Promise<void> => {
    const answer = await fetch(server.url(path), { method: "POST", body });
    const text = await answer.text();
    if (!answer.ok || text.includes('"error"')) throw new Error(`${path}: ${text.slice(0, 300)}`);
  };
  const write = async (some: readonly Buffer[], ...databases: string[]): Promise<void> => {
    const left = databases.flatMap((name) => some.map((body) => ({ name, body }))).values();
    const connection = async (): Promise<void> => {
      for (const { name, body } of left) await post(`/write?db=${name}`, body);
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, connection));
    // This DELETE matches nothing but seals the in-memory points. Otherwise, runs with more shards
    // would defer more of that work.
    await post(`/query?db=${databases[0]}&q=DELETE FROM cpu WHERE time < 0`);
  };
  const text = must(queryTypes["double-groupby-all"])(shape, new SeededRandom(1));
  const ask = async (count: number, database = "benchmark"): Promise<void> => {
    const path = `/query?db=${database}&q=${encodeURIComponent(text)}`;
    let left = count;
    const client = async (): Promise<void> => {
      while (left-- > 0) await post(path);
    };
    await Promise.all(Array.from({ length: ASKING_CLIENTS }, client));
  };
  const rates = async (name: string, amount: number, work: () => Promise<void>) => {
    const before = load.pids.map(cpuMs);
    const began = performance.now();
    await work();
    const ms = performance.now() - began;
    const busiest = Math.max(1, ...load.pids.map((pid, at) => cpuMs(pid) - (before[at] ?? 0)));
    return { [name]: (amount * 1_000) / ms, [`${name}Busiest`]: (amount * 1_000) / busiest };
  };
  const bodies = [...lineBodies(shape, BODY_LINES)];
  // The data grows with the process count, so ramp-up and ramp-down weigh the same in all runs.
  const databases = load.pids.map((_, at) => (at === 0 ? "benchmark" : `copy${at}`));
  for (const name of ["warming", ...databases]) await post(`/query?q=CREATE DATABASE ${name}`);
  await write(bodies.slice(0, Math.ceil(bodies.length * WARMING * load.pids.length)), "warming");
  const queries = Math.ceil(QUERIES * load.pids.length * load.scale);
  await ask(queries, "warming");
  await post("/query?q=DROP DATABASE warming");
  await write(bodies.splice(0, Math.ceil(bodies.length * FIRST)), ...databases);
  if (!load.limit()) return {};
  const values = databases.length * bodies.length * BODY_LINES * cpuFields.length;
  const written = await rates("values", values, () => write(bodies, ...databases));
  // This unmeasured round lets background work finish.
  await ask(queries);
  return { ...written, ...(await rates("queries", queries, () => ask(queries))) };
}
