/**
 * Compares a three-node cluster with a single server and with a three-member etcd.
 *
 *   events   batches of 100, one subscriber that acknowledges (cronosdb bench harness)
 *   SET      redis-benchmark: 50 clients, 64 bytes, each write durable
 *   lag      from an acknowledged write at the leader until a follower shows it, under both loads
 *   shards   the same loads on three shards, one per node; SETs during a leadership transfer
 *
 * It then prints the scaling table of processes.ts, unless --nodes is given.
 *
 *   --runs 3  number of rounds    --scale 0.1  shorter, not recorded
 *   --beside /path/to/a/checkout  a built checkout to compare with in the single-shard rows
 *
 * Three nats-servers, the nodes and the load generator share this machine. Each round measures the
 * single server, then the cluster, then etcd. The table shows the medians.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { balanceTopicsAcrossShards } from "../src/cli/bench/shard-loads.ts";
import { longLeaseFlags } from "../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../test/support/nats-cluster.ts";
import type { NodeProcess } from "../test/support/node-process.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import type { RespConnection } from "../test/support/resp-connection.ts";
import { ServerCluster } from "../test/support/server-cluster.ts";
import { benchProcesses } from "./processes.ts";
import { checkoutAt } from "./support/checkout.ts";
import { summarizeBenchResult, runLoad, withServer } from "./support/cronosdb.ts";
import type { ServerUnderLoad } from "./support/cronosdb.ts";
import { etcdPuts, withEtcd } from "./support/etcd.ts";
import { formatMeasurement, median, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { formatProcesses } from "./support/processes-table.ts";
import {
  randomKeyTemplate,
  sampleValue,
  clientCount,
  runRedisBenchmark,
} from "./support/redis-benchmark.ts";
import { markdownTable, recordResult } from "./support/results.ts";
import {
  measureLeadershipTransfer,
  SHARDS,
  withShardedCluster,
} from "./support/sharded-cluster.ts";

const probeMs = 20;
const durationMs = 10_000;
const setRequests = 100_000;

export interface ClusterBenchOptions {
  readonly runs: number;
  readonly scale: number;
}

/** The throughput in events and SETs per second, and the replication lag. */
export interface ClusterMeasurements {
  readonly events: number;
  readonly sets: number;
  readonly lagP99Ms?: number;
}

export interface ClusterBenchResult extends ClusterBenchOptions {
  readonly single: ClusterMeasurements;
  readonly cluster: ClusterMeasurements;
  readonly sharded: ClusterMeasurements;
  readonly handOver: Measurements;
  /** The puts per second of etcd, or undefined if it is not installed. */
  readonly etcdPuts: number | undefined;
}

export async function benchCluster(options: ClusterBenchOptions): Promise<ClusterBenchResult> {
  const program = findServer("nats-server");
  if (program === undefined) throw new Error(missingServerMessage("nats-server"));
  const { runs, scale } = options;
  const single: ClusterMeasurements[] = [];
  const cluster: ClusterMeasurements[] = [];
  const sharded: (readonly [ClusterMeasurements, Measurements])[] = [];
  const puts: number[] = [];
  for (let run = 0; run < runs; run++) {
    single.push(await withServer((server) => measure(server, scale)));
    cluster.push(await measureCluster(program, scale));
    const onShards = async (node: NodeProcess) => {
      const measured = measure(node, scale, SHARDS);
      await balanceTopicsAcrossShards({ http: node.ready.http }, SHARDS, measured);
      return [await measured, await measureLeadershipTransfer(node)] as const;
    };
    sharded.push(await withShardedCluster(program, onShards));
    const load = { clients: clientCount, durationMs: durationMs * scale };
    const etcd = await withEtcd((call) => etcdPuts(call, load), 3);
    if (etcd?.["perSecond"] !== undefined) puts.push(etcd["perSecond"]);
  }
  return {
    ...options,
    single: medianOf(single),
    cluster: medianOf(cluster),
    sharded: medianOf(sharded.map(([figures]) => figures)),
    handOver: medianMeasurements(sharded.map(([, figures]) => figures)),
    etcdPuts: puts.length === 0 ? undefined : median(puts),
  };
}

async function measure(
  server: ServerUnderLoad,
  scale: number,
  topics = 1,
): Promise<ClusterMeasurements> {
  const overrides = { durationMs: Math.round(durationMs * scale), delayMs: 1_000, topics };
  const events = summarizeBenchResult(await runLoad(server, "harness", overrides));
  const port = Number(server.ready.resp?.split(":").at(-1));
  const load = {
    command: ["SET", randomKeyTemplate, sampleValue],
    depth: 1,
    requests: setRequests * scale,
  };
  const sets = await runRedisBenchmark({ port, pid: server.pid }, load);
  return { events: events["ackedPerSecond"] ?? 0, sets: sets["perSecond"] ?? 0 };
}

async function measureCluster(program: string, scale: number): Promise<ClusterMeasurements> {
  const nats = await NatsCluster.start(program);
  const cluster = await ServerCluster.start(nats, { flags: longLeaseFlags });
  try {
    const leader = await cluster.leader();
    const [follower] = cluster.followers(leader);
    if (follower === undefined) throw new Error("No node follows");
    const probe = new LagProbe(await leader.connect(), await follower.connect());
    const probing = probe.run();
    const figures = await measure(leader, scale);
    probe.isOver = true;
    await probing;
    return { ...figures, lagP99Ms: probe.p99 };
  } finally {
    await cluster.close();
  }
}

/** Measures replication lag by writing to the leader and polling a follower for the value. */
class LagProbe {
  isOver = false;
  readonly #leader: RespConnection;
  readonly #follower: RespConnection;
  readonly #lags: number[] = [];

  constructor(leader: RespConnection, follower: RespConnection) {
    this.#leader = leader;
    this.#follower = follower;
  }

  get p99(): number {
    const sorted = this.#lags.toSorted((a, b) => a - b);
    return sorted[Math.floor(sorted.length * 0.99)] ?? 0;
  }

  async run(): Promise<void> {
    await this.#follower.check("READONLY", "+OK\r\n");
    for (let value = 100_000; !this.isOver; value++) {
      await this.#leader.check(`SET probe ${value}`, "+OK\r\n");
      const written = performance.now();
      do {
        this.#follower.ask("GET probe");
        // A null reply has no second line.
        if ((await this.#follower.line()) === "$-1") continue;
        if (Number(await this.#follower.line()) >= value) break;
      } while (!this.isOver);
      this.#lags.push(performance.now() - written);
      await sleep(probeMs);
    }
  }
}

function medianOf(all: readonly ClusterMeasurements[]): ClusterMeasurements {
  const lags = all.flatMap(({ lagP99Ms }) => lagP99Ms ?? []);
  return {
    events: median(all.map(({ events }) => events)),
    sets: median(all.map(({ sets }) => sets)),
    ...(lags.length === 0 ? {} : { lagP99Ms: median(lags) }),
  };
}

export function formatClusterBench(result: ClusterBenchResult): string {
  const { single, cluster, sharded, handOver, etcdPuts: puts } = result;
  const all = [single, cluster, sharded];
  const [failed, requests, p99] = ["failed", "requests", "p99Ms"].map((name) => {
    return formatMeasurement(handOver[name] ?? 0);
  });
  const rows = [
    ["", "one server", "cluster of 3", "with 3 shards", "etcd of 3"],
    ["events/s, acknowledged", ...all.map(({ events }) => formatMeasurement(events)), ""],
    [
      "durable SET/s",
      ...all.map(({ sets }) => formatMeasurement(sets)),
      puts === undefined ? "not installed" : formatMeasurement(puts),
    ],
    ["follower's lag, p99", "", `${formatMeasurement(cluster.lagP99Ms ?? 0)} ms`, "", ""],
    ["handing a shard over", "", "", `${failed} of ${requests} SETs failed, p99 ${p99} ms`, ""],
  ];
  return markdownTable(rows);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      scale: { type: "string", default: "1" },
      nodes: { type: "boolean", default: false },
      beside: { type: "string" },
    },
  });
  const options = { runs: Number(values.runs), scale: Number(values.scale) };
  const beside = values.beside === undefined ? undefined : checkoutAt(values.beside);
  const result = await benchCluster(options);
  console.log(`${formatMachine(describeMachine())}\n\n${formatClusterBench(result)}`);
  if (options.scale === 1) recordResult("cluster", result);
  if (!values.nodes) {
    const figures = await benchProcesses({ ...options, counts: [1, 2, 4], beside });
    console.log(`\n${formatProcesses(figures)}`);
  }
}
