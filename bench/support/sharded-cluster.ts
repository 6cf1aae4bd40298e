/** A cluster of three nodes that lead a shard each. */
import { setTimeout as sleep } from "node:timers/promises";
import { requestShardAction, fetchShardsStatus } from "../../src/cli/cluster/remote-shards.ts";
import type { ShardingStatus } from "../../src/sharding/shard-admin-service.ts";
import { longLeaseFlags } from "../../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../../test/support/nats-cluster.ts";
import type { NodeProcess } from "../../test/support/node-process.ts";
import { ServerCluster } from "../../test/support/server-cluster.ts";
import type { Measurements } from "./figures.ts";

export const SHARDS = 3;
const CLIENTS = 8;

/** Starts the cluster and calls `use` with the node that leads the meta shard. */
export async function withShardedCluster<T>(
  program: string,
  use: (node: NodeProcess) => Promise<T>,
): Promise<T> {
  const flags = ["--processes", String(SHARDS), "--shard-ports", "0", ...longLeaseFlags];
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags });
  try {
    const leader = await cluster.leader();
    await settled(leader);
    return await use(leader);
  } finally {
    await cluster.close();
  }
}

/** Measures SETs on all shards while the leadership of the last shard moves to another node. */
export async function measureLeadershipTransfer(node: NodeProcess): Promise<Measurements> {
  const state = { isOver: false, failed: 0, times: [] as number[] };
  const write = async (): Promise<void> => {
    const client = await node.connect();
    while (!state.isOver) {
      const began = performance.now();
      client.ask(`SET key:${state.times.length % 1_000} x`);
      if ((await client.line()) !== "+OK") state.failed++;
      state.times.push(performance.now() - began);
    }
    client.close();
  };
  const to = (await settled(node)).shards[SHARDS - 2]?.leader;
  const writers = Array.from({ length: CLIENTS }, write);
  await requestShardAction(node.url(""), "move", { shard: SHARDS - 1, node: to });
  await settled(node);
  state.isOver = true;
  await Promise.all(writers);
  const times = state.times.sort((a, b) => a - b);
  const p99Ms = times[Math.floor(times.length * 0.99)] ?? 0;
  return { requests: times.length, failed: state.failed, p99Ms };
}

async function settled(node: NodeProcess): Promise<ShardingStatus> {
  for (const until = performance.now() + 120_000; performance.now() < until; await sleep(200)) {
    const status = await fetchShardsStatus(node.url("")).catch(() => undefined);
    const ready = status?.shards.filter(({ isUp, followers }) => isUp && followers.length === 2);
    if (status?.isMoving === false && ready?.length === SHARDS) return status;
  }
  throw new Error(`The shards do not come to rest:\n${node.log}`);
}
