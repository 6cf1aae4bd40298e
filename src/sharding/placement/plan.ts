/**
 * The plan is the layout of shards that the operator has requested. The meta shard stores it, and
 * works towards it.
 */
import { CronosError } from "../../base/errors.ts";
import { HASH_SLOT_COUNT } from "../../base/crc16.ts";
import type { ReplicaAssignment, ReplicaCount } from "../../cluster/assignment.ts";
import { shardNumbers, META_SHARD, SHARDS_MAX, SlotMap } from "../../cluster/slot-map.ts";
import type { StoredSlotMap } from "../../cluster/slot-map.ts";
import { decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  decodeSlotMap,
  slotMapKey,
  shardPlanKey,
  storedShardCount,
} from "../../engine/layout/rows.ts";

export interface ShardPlan extends ReplicaAssignment {
  /** The intended owner of each hash slot. This map never has slots in transit. */
  readonly map: SlotMap;
  /**
   * The slots whose namespaces have another home than the slot's owner in `map`. If a plan with a
   * new map omits them, they are assigned evenly when it is stored. See homes.ts.
   */
  readonly homes?: readonly (readonly [slot: number, shard: number])[] | undefined;
  /**
   * The highest number of shards that the cluster has had. That many keep running, even those that
   * no longer own hash slots, because their logs remain.
   */
  readonly kept: number;
  /** The nodes that should lead no shard. If `replicas` is set, they store only the meta shard. */
  readonly drained: readonly string[];
  /** The shards that a specific node should lead. */
  readonly pinned: readonly (readonly [shard: number, node: string])[];
}

type StoredPlan = Omit<ShardPlan, "map"> & { readonly map: StoredSlotMap };

/** Returns the stored plan, or a plan that keeps the current slot map if none is stored. */
export function readShardPlan(view: ReadView): ShardPlan {
  const row = view.get(shardPlanKey);
  const stored = row && decodeJsonRowValue<StoredPlan>(row);
  if (stored !== undefined) return { ...stored, map: new SlotMap(stored.map) };
  return { map: decodeSlotMap(view.get(slotMapKey)).settled(), kept: 1, drained: [], pinned: [] };
}

/** Returns the number of shards that must run. */
export function requiredShardProcessCount(view: ReadView): number {
  const { map, kept } = readShardPlan(view);
  return Math.max(map.shards.length, kept, storedShardCount(view));
}

/**
 * Returns a plan that divides the hash slots evenly among `count` shards. If that many shards
 * already own slots, the plan is unchanged.
 */
export function withShardCount(plan: ShardPlan, count: number): ShardPlan {
  const isSo = plan.map.shards.length === count && plan.map.owners.length === count;
  return isSo ? plan : evenlyOver(plan, shardNumbers(count));
}

/**
 * Removes the cluster settings from the plan of a database that was detached or restored from a
 * cluster. They would keep shards that own no hash slots from being removed.
 */
export function withoutClusterSettings(plan: ShardPlan): ShardPlan {
  const isAlone = plan.kept === 1 && plan.replicas === undefined;
  return isAlone ? plan : { map: plan.map, homes: plan.homes, kept: 1, drained: [], pinned: [] };
}

export function withReplicaCount(plan: ShardPlan, count: ReplicaCount): ShardPlan {
  if (count !== "all") return { ...plan, replicas: count };
  return { ...plan, replicas: undefined, holders: undefined };
}

/**
 * Returns a plan in which `count` more shards own hash slots. Existing shards that own none are
 * reused first.
 */
export function withAddedShards(plan: ShardPlan, count: number): ShardPlan {
  const { owners } = plan.map;
  const free = shardNumbers(SHARDS_MAX).filter((shard) => !owners.includes(shard));
  if (count > free.length) {
    throw refused(`Cannot add ${count} shards to ${owners.length}: the maximum is ${SHARDS_MAX}`);
  }
  const all = [...owners, ...free.slice(0, count)].sort((a, b) => a - b);
  return evenlyOver(plan, all);
}

export function withDrainedShard(plan: ShardPlan, shard: number): ShardPlan {
  const { owners } = plan.map;
  const others = owners.filter((each) => each !== shard);
  if (others.length === owners.length) {
    throw refused(`Cannot drain shard ${shard}: the shards with slots are ${owners.join(", ")}`);
  }
  if (others.length === 0) throw refused(`Cannot drain shard ${shard}: no other one has slots`);
  return evenlyOver(plan, others);
}

/**
 * Returns a plan that assigns a range of hash slots to `shard`, which may be the next unused shard
 * number.
 */
export function withMovedSlots(
  plan: ShardPlan,
  slots: readonly [number, number],
  shard: number,
): ShardPlan {
  const [first, last] = slots;
  if (first > last || last >= HASH_SLOT_COUNT) {
    throw refused(
      `Slots must be first-last, from 0 to ${HASH_SLOT_COUNT - 1}: got ${first}-${last}`,
    );
  }
  const highest = Math.min(Math.max(plan.map.shards.length, plan.kept), SHARDS_MAX - 1);
  if (shard > highest)
    throw refused(`Shard must be from ${META_SHARD} to ${highest}: got ${shard}`);
  const homes = (plan.homes ?? []).filter(([slot]) => slot < first || slot > last);
  return { ...plan, map: plan.map.giving(slots, shard), homes };
}

export function withRebalancedSlots(plan: ShardPlan): ShardPlan {
  return { ...evenlyOver(plan, plan.map.owners), pinned: [] };
}

function evenlyOver(plan: ShardPlan, shards: readonly number[]): ShardPlan {
  return { ...plan, map: plan.map.evenlyOver(shards), homes: undefined };
}

function refused(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
