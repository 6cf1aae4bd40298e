/** Helpers that wait for a real sharded cluster to reach a steady state. */
import { isCronosError } from "../../src/base/errors.ts";
import { fetchShardsStatus } from "../../src/cli/cluster/remote-shards.ts";
import type { ShardingStatus } from "../../src/sharding/shard-admin-service.ts";
import type { NodeProcess } from "./node-process.ts";
import { scenarioPause } from "./scenario-pause.ts";
import { until } from "./until.ts";

/** The polling interval. Status requests load every shard, which would disturb measurements. */
const STATUS_PAUSE_MS = 400;

export const twoShardFlags: readonly string[] = ["--processes", "2", "--shard-ports", "0"];

/** Waits until no move is running and each shard has a leader and `followers` followers. */
export function waitForStableShards(
  node: Pick<NodeProcess, "url"> & { readonly log?: string },
  followers: number,
): Promise<ShardingStatus> {
  let last: unknown;
  const probe = async (): Promise<ShardingStatus | false> => {
    const status = await fetchShardsStatus(node.url("")).catch((error: unknown) => {
      // The status is unavailable while the meta shard has no leader.
      if (!isCronosError(error, "UNAVAILABLE")) throw error;
      last = error.message;
    });
    if (status === undefined) return false;
    last = status;
    const ready = status.shards.filter((each) => {
      return each.isUp && each.leader !== undefined && each.followers.length === followers;
    });
    return !status.isMoving && ready.length === 2 && status;
  };
  return until(probe, { explain: () => `${JSON.stringify(last)}\n${node.log ?? ""}` });
}

/** Waits until no move is running and all shards are fully replicated on exactly these nodes. */
export function waitForStableReplicas(nodes: readonly NodeProcess[]): Promise<ShardingStatus> {
  const names = nodes.map(({ name }) => name).sort();
  let last: ShardingStatus | undefined;
  const probe = async (): Promise<ShardingStatus | false> => {
    await scenarioPause(STATUS_PAUSE_MS);
    last = await fetchShardsStatus(nodes[0]?.url("") ?? "").catch(() => undefined);
    if (last === undefined || last.isMoving || last.shards.some(({ isUp }) => !isUp)) return false;
    const { shards, replicas } = last;
    const used = [...new Set(shards.flatMap(({ holders = [] }) => holders))].sort();
    const isWhole = shards.slice(1).every(({ holders, behind }) => {
      return holders?.length === replicas && behind?.length === 0;
    });
    return isWhole && String(used) === String(names) && last;
  };
  const logs = () => nodes.map(({ name, log }) => `${name}: ${log.slice(-3_000)}`).join("\n");
  return until(probe, { explain: () => `${JSON.stringify(last)}\n${logs()}` });
}
