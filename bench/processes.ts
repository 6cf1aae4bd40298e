/**
 * Measures how keys, events, points and documents scale with cronosdb serve --processes.
 *
 *   sets           SET of 64 bytes, 50 clients at depth 64, each process limited to 0.25 cores
 *   publishing     batches of 100 events to 12 topics over gRPC, with the same limit
 *   jobs           added and handled through connect(), 12 topics, with the same limit
 *   series         TSBS cpu-only over HTTP: ingest and double-groupby-all, with the same limit
 *   documents      a divided bucket: inserts of 100, reads by _id and $group, with the same limit
 *   forwarding     processor time of both processes for a forwarded command, at depth 16
 *   transactions   MSET of two keys on two shards, 50 clients
 *   moving         all keys of a shard (1 GB) move to another, while 8 clients read and write
 *   one-shard      one process, compared with the checkout that --beside names
 *
 *   --runs 3  number of rounds (moving runs once)    --scale 0.1  shorter, not recorded
 *   --sets, --moving and so on  only these rows, not recorded
 *   --beside /path/to/a/checkout  a built checkout of an earlier commit
 *
 * Forwarding, transactions and moving are measured by the code of `cronosdb bench shards`.
 */
import { parseArgs } from "node:util";
import { measureForwardingCost } from "../src/cli/bench/forwarding-cost.ts";
import type { CommandCpuCost, ForwardingCost } from "../src/cli/bench/forwarding-cost.ts";
import type { BenchServerAddresses } from "../src/cli/bench/temporary-server.ts";
import { waitForStableShards } from "../src/cli/bench/shard-layout.ts";
import { BENCH_KEY_COUNT, transactionWorkload } from "../src/cli/bench/shard-loads.ts";
import { measureShardMove } from "../src/cli/bench/shard-move.ts";
import type { ServerProcess } from "../test/support/server-process.ts";
import { checkoutAt, thisCheckout } from "./support/checkout.ts";
import type { Checkout } from "./support/checkout.ts";
import { CpuQuotas } from "./support/cpu-quota.ts";
import { addressesOf, withServer } from "./support/cronosdb.ts";
import { dividedBucketLoad } from "./support/divided-load.ts";
import { median, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { compareSingleShard } from "./support/one-shard.ts";
import { formatProcesses, CORES_PER_PROCESS } from "./support/processes-table.ts";
import type { MeasurementsByProcessCount, ScalingResults } from "./support/processes-table.ts";
import { randomKeyTemplate, sampleValue, runRedisBenchmark } from "./support/redis-benchmark.ts";
import { recordResult } from "./support/results.ts";
import { jobsLoad } from "./support/spread-jobs.ts";
import { publishLoad, shardedSeriesLoad } from "./support/spread-load.ts";
import type { ShardedLoadOptions } from "./support/spread-load.ts";

const MOVED_BYTES = 2 ** 30;
const MEASURED_MS = 10_000;
const parts = [
  "sets",
  "publishing",
  "jobs",
  "series",
  "documents",
  "forwarding",
  "transactions",
  "moving",
  "one-shard",
] as const;
type Part = (typeof parts)[number];

export interface ProcessesOptions {
  readonly runs: number;
  readonly scale: number;
  /** The numbers of processes to measure. */
  readonly counts: readonly number[];
  /** The parts to run. The default is all. */
  readonly only?: readonly Part[];
  readonly beside?: Checkout | undefined;
  /** Whether to measure without a CPU quota if cgroups are unavailable, instead of skipping. */
  readonly isQuotaOptional?: boolean;
}

export async function benchProcesses(options: ProcessesOptions): Promise<ScalingResults> {
  const { runs, scale, only = parts, beside } = options;
  const timing = { warmUpMs: MEASURED_MS * scale, durationMs: MEASURED_MS * scale };
  const part = <T>(name: Part, measure: () => Promise<T>) => {
    return only.includes(name) ? measure() : undefined;
  };
  const rounds = async <T>(measure: (server: BenchServerAddresses) => Promise<T>): Promise<T[]> => {
    const all: T[] = [];
    for (let run = 0; run < runs; run++) all.push(await withTwoProcesses(measure));
    return all;
  };
  return {
    sets: await part("sets", () => measureWithQuotas(options, setLoad)),
    publishing: await part("publishing", () => measureWithQuotas(options, publishLoad)),
    jobs: await part("jobs", () => measureWithQuotas(options, jobsLoad)),
    series: await part("series", () => measureWithQuotas(options, shardedSeriesLoad)),
    documents: await part("documents", () => measureWithQuotas(options, dividedBucketLoad)),
    forwarding: await part("forwarding", async () => {
      return medianCosts(await rounds((server) => measureForwardingCost(server, timing)));
    }),
    transactions: await part("transactions", async () => {
      return median(await rounds((server) => transactionWorkload(server, timing)));
    }),
    moving: await part("moving", () =>
      withTwoProcesses((each) => measureShardMove(each, MOVED_BYTES * scale)),
    ),
    oneShard: await part("one-shard", async () => {
      return beside === undefined ? null : compareSingleShard(beside, { runs, scale });
    }),
  };
}

/** Runs a workload under CPU quotas for each process count, alternating to even out noise. */
async function measureWithQuotas(
  options: ProcessesOptions,
  load: typeof shardedSeriesLoad,
): Promise<MeasurementsByProcessCount> {
  const all = new Map(options.counts.map((count): [number, Measurements[]] => [count, []]));
  for (let run = 0; run < options.runs; run++) {
    for (const [count, rounds] of all) {
      const quotas = new CpuQuotas();
      const measure = async (server: ServerProcess): Promise<Measurements> => {
        if (count > 1) await waitForStableShards(addressesOf(server));
        const pids = count === 1 ? [server.pid] : server.shards.map(({ pid }) => pid);
        const limit = (): boolean => {
          return (
            pids.every((pid) => quotas.limit(pid, CORES_PER_PROCESS)) ||
            options.isQuotaOptional === true
          );
        };
        return load(server, { pids, limit, scale: options.scale });
      };
      rounds.push(await served(count, measure).finally(() => quotas.remove()));
    }
  }
  const medians = Array.from(
    all,
    ([count, rounds]) => [count, medianMeasurements(rounds)] as const,
  );
  return Object.fromEntries(medians.filter(([, figures]) => Object.keys(figures).length > 0));
}

/** Measures SETs per second through the shared port and with cluster-aware clients. */
async function setLoad(server: ServerProcess, load: ShardedLoadOptions): Promise<Measurements> {
  const requests = Math.ceil(100_000 * load.pids.length * load.scale);
  const sets = async (port: number, isCluster = false): Promise<number> => {
    const command = isCluster
      ? ["--cluster", "SET", `{tag}${randomKeyTemplate}`]
      : ["SET", randomKeyTemplate];
    const asked = {
      command: [...command, sampleValue],
      depth: 64,
      requests,
      keys: BENCH_KEY_COUNT,
    };
    return (await runRedisBenchmark({ port, pid: server.pid }, asked))["perSecond"] ?? 0;
  };
  // Warm up the JIT compiler before the quota applies.
  await sets(server.respPort);
  if (!load.limit()) return {};
  const shared = await sets(server.respPort);
  const [{ port = 0 } = {}] = server.shards;
  return { shared, routed: load.pids.length === 1 ? shared : await sets(port, true) };
}

/** Returns the run with the median ratio, so that both of its times come from the same run. */
function medianCosts(runs: readonly ForwardingCost[]): ForwardingCost {
  const ratio = ({ directUs, forwardedUs }: CommandCpuCost): number => forwardedUs / directUs;
  const middle = (name: keyof ForwardingCost): CommandCpuCost | null => {
    const costs = runs.flatMap((run) => run[name] ?? []).sort((a, b) => ratio(a) - ratio(b));
    return costs[Math.floor(costs.length / 2)] ?? null;
  };
  return { SET: middle("SET"), GET: middle("GET") };
}

function withTwoProcesses<T>(use: (server: BenchServerAddresses) => Promise<T>): Promise<T> {
  return served(2, async (server) => {
    await waitForStableShards(addressesOf(server));
    return use(addressesOf(server));
  });
}

function served<T>(processes: number, use: (server: ServerProcess) => Promise<T>): Promise<T> {
  const forDocuments = ["--mongo-addr", "127.0.0.1:0"];
  return withServer(use, thisCheckout, ["--processes", String(processes), ...forDocuments]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      scale: { type: "string", default: "1" },
      beside: { type: "string" },
      ...Object.fromEntries(parts.map((name) => [name, { type: "boolean" } as const])),
    },
  });
  const only = parts.filter((name) => name in values);
  const beside = values.beside === undefined ? undefined : checkoutAt(values.beside);
  const options = { runs: Number(values.runs), scale: Number(values.scale), counts: [1, 2, 4] };
  console.log(`${formatMachine(describeMachine())}\n`);
  const result = await benchProcesses({ ...options, beside, only: only.length > 0 ? only : parts });
  console.log(formatProcesses(result));
  const isWhole = options.scale === 1 && only.length === 0;
  if (isWhole) recordResult("processes", { ...options, ...result });
}
