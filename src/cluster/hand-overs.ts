/** Plans leadership transfers so that all nodes lead about the same number of shards. */
import { nodesStoringShard, nodeStoresShard } from "./assignment.ts";
import type { ReplicaAssignment } from "./assignment.ts";
import { findShardLeader } from "./roster.ts";
import type { ShardReplica } from "./roster.ts";
import { META_SHARD } from "./slot-map.ts";

export interface LeaderPreferences extends ReplicaAssignment {
  /** The shards that count as load: the meta shard and the shards that own hash slots. */
  readonly busy: readonly number[];
  /** The nodes that should not lead any shard. */
  readonly drained: readonly string[];
  /** The shards that a specific node should lead whenever that node is running. */
  readonly pinned: readonly (readonly [shard: number, node: string])[];
}

export interface LeadershipHandOver {
  readonly leader: ShardReplica;
  readonly to: string;
}

/**
 * Returns the possible handovers, most urgent first. Perform only one before calling this again.
 */
export function planLeadershipHandOvers(
  replicas: readonly ShardReplica[],
  preferences: LeaderPreferences,
): LeadershipHandOver[] {
  const { busy, drained } = preferences;
  const pinned = new Map(preferences.pinned);
  // The meta shard comes last, because its handover disconnects the most clients.
  const shards = [...new Set(replicas.map(({ shard }) => shard))].sort((a, b) => b - a);
  const leaders = shards.flatMap((shard) => findShardLeader(replicas, shard) ?? []);
  const loadOf = (node: string): number => {
    return leaders.filter((each) => each.node === node && busy.includes(each.shard)).length;
  };
  const needed: LeadershipHandOver[] = [];
  const evening: LeadershipHandOver[] = [];
  for (const leader of leaders) {
    const { shard, node } = leader;
    const mayLead = (name: string): boolean => {
      return !drained.includes(name) && nodeStoresShard(preferences, shard, name);
    };
    const able = replicas
      .filter((each) => each.shard === shard && each.role === "following")
      .filter(
        (each) => nodesStoringShard(preferences, shard) === undefined || each.isCurrent === true,
      )
      .map((each) => each.node)
      .filter((each) => mayLead(each))
      .sort((a, b) => loadOf(a) - loadOf(b) || (a < b ? -1 : 1));
    const least = able[0];
    const pin = pinned.get(shard);
    if (least === undefined || (pin === node && mayLead(node))) continue;
    if (pin !== undefined && able.includes(pin)) needed.push({ leader, to: pin });
    else if (!mayLead(node)) needed.push({ leader, to: least });
    else if (shard !== META_SHARD && busy.includes(shard) && loadOf(node) - loadOf(least) > 1) {
      evening.push({ leader, to: least });
    }
  }
  // While a shard has no leader, return only the required handovers and skip those that balance
  // load, because it is unknown how many shards each node will lead.
  if (!busy.every((shard) => leaders.some((leader) => leader.shard === shard))) return needed;
  return [...needed, ...evening.sort((a, b) => loadOf(b.leader.node) - loadOf(a.leader.node))];
}
