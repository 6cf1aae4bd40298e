/** What the operator wants of the shards. The meta shard stores it, and works towards it. */
import { CronosError } from "../../base/errors.ts";
import { SLOTS } from "../../base/crc16.ts";
import type { Assignment, ReplicaCount } from "../../cluster/assignment.ts";
import { firstShards, META, SHARDS_MAX, SlotMap } from "../../cluster/slot-map.ts";
import type { StoredMap } from "../../cluster/slot-map.ts";
import { readJson } from "../../models/events/topics/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { mapIn, mapKey, planKey, storedShards } from "../../engine/layout/rows.ts";

export interface Plan extends Assignment {
  /** Settled: who is to own each slot. */
  readonly map: SlotMap;
  /** In a cluster: the most shards that there have been. Their logs stay, so they keep running. */
  readonly kept: number;
  /** Nodes that are to lead no shard, and with `replicas` to store only the meta shard. */
  readonly drained: readonly string[];
  /** Shards that a certain node is to lead. */
  readonly pinned: readonly (readonly [shard: number, node: string])[];
}

type StoredPlan = Omit<Plan, "map"> & { readonly map: StoredMap };

/** Without a row: all stays as it is. */
export function planIn(view: ReadView): Plan {
  const row = view.get(planKey);
  const stored = row && readJson<StoredPlan>(row);
  if (stored !== undefined) return { ...stored, map: new SlotMap(stored.map) };
  return { map: mapIn(view.get(mapKey)).settled(), kept: 1, drained: [], pinned: [] };
}

/** How many shards must run. */
export function processesNeeded(view: ReadView): number {
  const { map, kept } = planIn(view);
  return Math.max(map.shards.length, kept, storedShards(view));
}

/** So many shards have slots. If they do already, their shares stay as they are. */
export function spreadOver(plan: Plan, count: number): Plan {
  const isSo = plan.map.shards.length === count && plan.map.owners.length === count;
  return isSo ? plan : { ...plan, map: plan.map.evenlyOver(firstShards(count)) };
}

/** For a database that has left its cluster, or is restored from one: drained shards can go. */
export function withoutCluster(plan: Plan): Plan {
  const isAlone = plan.kept === 1 && plan.replicas === undefined;
  return isAlone ? plan : { map: plan.map, kept: 1, drained: [], pinned: [] };
}

export function withReplicas(plan: Plan, count: ReplicaCount): Plan {
  if (count !== "all") return { ...plan, replicas: count };
  return { ...plan, replicas: undefined, holders: undefined };
}

/** Those without slots come first. */
export function addShards(plan: Plan, count: number): Plan {
  const { owners } = plan.map;
  const free = firstShards(SHARDS_MAX).filter((shard) => !owners.includes(shard));
  if (count > free.length) {
    throw refused(`Cannot add ${count} shards to ${owners.length}: the maximum is ${SHARDS_MAX}`);
  }
  const all = [...owners, ...free.slice(0, count)].sort((a, b) => a - b);
  return { ...plan, map: plan.map.evenlyOver(all) };
}

export function drainShard(plan: Plan, shard: number): Plan {
  const { owners } = plan.map;
  const others = owners.filter((each) => each !== shard);
  if (others.length === owners.length) {
    throw refused(`Cannot drain shard ${shard}: the shards with slots are ${owners.join(", ")}`);
  }
  if (others.length === 0) throw refused(`Cannot drain shard ${shard}: no other one has slots`);
  return { ...plan, map: plan.map.evenlyOver(others) };
}

/** The shard may be a new one, the next in number. */
export function moveSlots(plan: Plan, slots: readonly [number, number], shard: number): Plan {
  const [first, last] = slots;
  if (first > last || last >= SLOTS) {
    throw refused(`Slots must be first-last, from 0 to ${SLOTS - 1}: got ${first}-${last}`);
  }
  const highest = Math.min(Math.max(plan.map.shards.length, plan.kept), SHARDS_MAX - 1);
  if (shard > highest) throw refused(`Shard must be from ${META} to ${highest}: got ${shard}`);
  return { ...plan, map: plan.map.giving(slots, shard) };
}

export function rebalance(plan: Plan): Plan {
  return { ...plan, map: plan.map.evenlyOver(plan.map.owners), pinned: [] };
}

function refused(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
