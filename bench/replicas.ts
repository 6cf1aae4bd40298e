/**
 * Measures three replicas per shard. --shards 7 --keys 100000 --rate 100 --only storage
 *
 *   storage   bytes on each node's disk, on 6 nodes against 3
 *   moves     requests at a fixed rate while a fourth node is added, and leaders are drained
 *   costs     the resources used by an idle replica, an idle shard's streams and each heartbeat
 *
 * All nodes and three nats-servers are processes on this machine.
 */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { must } from "../src/base/assert.ts";
import { requestShardAction } from "../src/cli/cluster/remote-shards.ts";
import { heartbeatSubjectOf } from "../src/cluster/nats-peer-messaging.ts";
import { connectNatsCluster } from "../src/log/jetstream/connect-nats.ts";
import { longLeaseFlags } from "../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../test/support/nats-cluster.ts";
import { NodeProcess } from "../test/support/node-process.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import { ServerCluster } from "../test/support/server-cluster.ts";
import { waitForStableReplicas } from "../test/support/settled-shards.ts";
import { formatMeasurement } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { PacedLoad } from "./support/paced-load.ts";
import { cpuMs, residentMb } from "./support/process-usage.ts";

const VALUE_BYTES = 1_000;
const BATCH_KEYS = 500;
/** The parameters that simulate the heartbeat rate of 400 processes. */
const HEARTBEATS = { senders: 400, burst: 10, everyMs: 10 };

export interface ReplicaOptions {
  readonly shards: number;
  readonly keys: number;
  /** Requests per second during the moves. */
  readonly rate?: number;
  /** The length of measurements in which the cluster does not change. */
  readonly steadyMs: number;
}

export async function benchStorage(options: ReplicaOptions): Promise<Measurements> {
  const sizesOn = (count: number) =>
    withCluster(count, options, async ({ nodes }) => {
      // Stopping the nodes flushes all rows to disk.
      await Promise.all(nodes.map((node) => node.stop()));
      return nodes.map(({ directory }) => storedMb(directory));
    });
  const three = await sizesOn(3);
  const six = await sizesOn(6);
  const onThree = sum(three) / 3;
  const onSix = sum(six) / 6;
  return {
    "MB per node, 3 nodes": onThree,
    "MB per node, 6 nodes": onSix,
    ratio: onSix / onThree,
    "ratio of the largest nodes": Math.max(...six) / Math.max(...three),
  };
}

export function benchMoves(options: ReplicaOptions): Promise<Measurements> {
  return withCluster(3, options, async (cluster) => {
    const { nodes, nats, directory } = cluster;
    const place = { name: "n4", directory: join(directory, "n4"), servers: nats.addresses };
    const added = await NodeProcess.plan({ ...place, flags: flagsOf(options), hasMongo: true });
    const leader = await cluster.leader();
    const load = await PacedLoad.start(nodes, options.keys);
    const all = [...nodes, added];
    const change = async (action: "add" | "drain", node: string): Promise<void> => {
      await requestShardAction(added.url(""), action, { node });
      await waitForStableReplicas(all.filter(({ name }) => action === "add" || name !== node));
    };
    try {
      await load.during("warm-up", () => sleep(options.steadyMs));
      load.rate = options.rate ?? load.rate;
      const steady = await load.during("steady", () => sleep(options.steadyMs));
      const add = await load.during("add", () =>
        added.start().then(() => waitForStableReplicas(all)),
      );
      const { shards } = await waitForStableReplicas(all);
      const other = must(shards.find((shard) => shard.leader !== leader.name)?.leader);
      const drain = await load.during("drain", () => change("drain", other));
      await change("add", other);
      const meta = await load.during("drain with shard 0", () => change("drain", leader.name));
      return { ...steady, ...add, ...drain, ...meta };
    } finally {
      await load.close().finally(() => added.stop("SIGKILL"));
    }
  });
}

export function benchCosts({ shards, steadyMs }: ReplicaOptions): Promise<Measurements> {
  return withCluster(3, { shards, steadyMs, keys: 0 }, async ({ nodes, nats }) => {
    const replicas = nodes.flatMap(({ pid }) => {
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
      return children.trim().split(" ").map(Number);
    });
    const usedMs = async (work: () => Promise<unknown>) => {
      const before = { own: sum(replicas.map(cpuMs)), nats: sum(nats.pids.map(cpuMs)) };
      await work();
      const own = sum(replicas.map(cpuMs)) - before.own;
      return { own, nats: sum(nats.pids.map(cpuMs)) - before.nats };
    };
    const ownMb = (pids: readonly number[]): number => sum(pids.map((pid) => residentMb(pid).own));
    await sleep(steadyMs);
    const idle = await usedMs(() => sleep(steadyMs));
    const replicasMb = ownMb(replicas);
    const natsMb = ownMb(nats.pids);
    let sent = 0;
    await announce(nats, steadyMs);
    const busy = await usedMs(async () => (sent = await announce(nats, steadyMs)));
    const heard = sent * replicas.length;
    return {
      "MB per replica": replicasMb / replicas.length,
      "% of a core per replica": (100 * idle.own) / steadyMs / replicas.length,
      "MB of NATS per shard": natsMb / shards,
      "% of a core of NATS per shard": (100 * idle.nats) / steadyMs / shards,
      "µs per announcement received": (1_000 * (busy.own - idle.own)) / heard,
      "µs of NATS per announcement received": (1_000 * (busy.nats - idle.nats)) / heard,
    };
  });
}

/** Publishes heartbeats of fictitious stopped processes and returns the number sent. */
async function announce(nats: NatsCluster, ms: number): Promise<number> {
  const connection = await connectNatsCluster(nats.addresses);
  const subject = heartbeatSubjectOf({ shard: "shards", node: "" });
  let sent = 0;
  for (
    const end = performance.now() + ms;
    performance.now() < end;
    await sleep(HEARTBEATS.everyMs)
  ) {
    for (let n = 0; n < HEARTBEATS.burst; n++) {
      const news = { shard: 1, node: `x${sent++ % HEARTBEATS.senders}`, role: "stopped", epoch: 0 };
      connection.publish(subject, JSON.stringify({ ...news, index: sent, isCurrent: false }));
    }
  }
  await connection.drain();
  return sent;
}

function flagsOf({ shards }: ReplicaOptions): string[] {
  // A small memtable gets the logs trimmed, so new replicas must copy rows, as with large data.
  const own = [`--processes=${shards}`, "--replicas=3", "--memtable-size=4MB"];
  return [...own, "--shard-ports=off", ...longLeaseFlags];
}

async function withCluster<T>(
  count: number,
  options: ReplicaOptions,
  use: (cluster: ServerCluster) => Promise<T>,
): Promise<T> {
  const program = findServer("nats-server");
  if (program === undefined) throw new Error(missingServerMessage("nats-server"));
  const shape = { flags: flagsOf(options), count, hasMongo: true };
  const cluster = await ServerCluster.start(await NatsCluster.start(program), shape);
  try {
    await waitForStableReplicas(cluster.nodes);
    await fill(await cluster.leader(), options.keys);
    await waitForStableReplicas(cluster.nodes);
    return await use(cluster);
  } finally {
    await cluster.close();
  }
}

async function fill(node: NodeProcess, keys: number): Promise<void> {
  const redis = new Redis(node.ports.resp, "127.0.0.1");
  try {
    for (let first = 0; first < keys; first += BATCH_KEYS) {
      const names = Array.from({ length: BATCH_KEYS }, (_, n) => `key:${first + n}`);
      await Promise.all(names.map((name) => redis.set(name, randomBytes(VALUE_BYTES))));
    }
  } finally {
    redis.disconnect();
  }
}

function storedMb(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return sum(names.map((name) => statSync(join(directory, name)).blocks * 512)) / 1e6;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      shards: { type: "string", default: "7" },
      keys: { type: "string", default: "100000" },
      rate: { type: "string", default: "100" },
      only: { type: "string", multiple: true },
    },
  });
  const shards = Number(values.shards);
  const keys = Number(values.keys);
  const rate = Number(values.rate);
  const options = { shards, keys, rate, steadyMs: 5_000 };
  const parts = { storage: benchStorage, moves: benchMoves, costs: benchCosts };
  for (const [part, measure] of Object.entries(parts)) {
    if (values.only?.includes(part) === false) continue;
    for (const [name, value] of Object.entries(await measure(options))) {
      console.log(`${part.padEnd(8)} ${name.padEnd(40)} ${formatMeasurement(value)}`);
    }
  }
}
