/**
 * Plans the *home* of each namespace: the shard of its ordered map, and of its new topics and
 * buckets. The home is the owner of the namespace's slot in `ShardPlacement.maps`, so every process
 * knows it, and creating a namespace changes no map.
 *
 * A hash spreads a few namespaces unevenly. So the plan assigns the slots of the existing
 * namespaces, and of those that will be created next, individually.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { SlotMap } from "../../cluster/slot-map.ts";
import { homeSlotOf } from "../../engine/layout/placement.ts";
import type { NamespacesService } from "../../engine/keys/namespaces-service.ts";
import { nextNamespaceId } from "../../models/namespaces/namespaces.ts";
import { globalNamespaceId } from "../../models/namespaces/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ShardPlan } from "./plan.ts";

/** The number of future namespaces that get a home in advance. The hash spreads later ones. */
const FUTURE_NAMESPACES = 128;

/** Returns the planned owners of the namespaces' slots. */
export function plannedHomes({ map, homes = [] }: ShardPlan): SlotMap {
  const { owners } = map;
  // Release 0.2.0 drains a shard without updating `homes`.
  const valid = homes.filter(([, shard]) => owners.includes(shard));
  return valid.length === 0 ? map : map.givingEach(new Map(valid));
}

export function plannedHomeOf({ map, homes = [] }: ShardPlan, namespaceId: number): number {
  const slot = homeSlotOf(namespaceId);
  const entry = homes.find(([each, shard]) => each === slot && map.owners.includes(shard));
  return entry?.[1] ?? map.ownerOf(slot);
}

/** Returns a plan with another home for a namespace, and for any others that share its slot. */
export function withHome(plan: ShardPlan, namespaceId: number, shard: number): ShardPlan {
  const { owners } = plan.map;
  if (!owners.includes(shard)) {
    const text = `Shard must have slots: one of ${owners.join(", ")}, got ${shard}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  return { ...plan, homes: [...new Map(plan.homes).set(homeSlotOf(namespaceId), shard)] };
}

/** The slots of namespaces in the order of their ids, without the slot of "global". */
export interface HomeSlots {
  readonly existing: readonly number[];
  readonly future: readonly number[];
}

/** Reads the namespaces in slices. Those that are created meanwhile count as future ones. */
export async function readHomeSlots(
  namespaces: NamespacesService,
  tip: ReadView,
): Promise<HomeSlots> {
  const nextId = nextNamespaceId(tip);
  const lowestIds = new Map<number, number>();
  await namespaces.forEach((id) => {
    const slot = homeSlotOf(id);
    lowestIds.set(slot, Math.min(id, lowestIds.get(slot) ?? id));
  });
  return {
    existing: slotsOf([...lowestIds.values()].sort((a, b) => a - b)),
    future: slotsOf(Array.from({ length: FUTURE_NAMESPACES }, (_, at) => nextId + at)),
  };
}

/**
 * Gives the shards of `plan` equal numbers of namespaces, and changes as few of the homes in
 * `before` as possible. "global" is not counted, and leaves only a drained shard.
 */
export function withEvenHomes(plan: ShardPlan, before: SlotMap, slots: HomeSlots): ShardPlan {
  const { owners } = plan.map;
  const { existing, future } = slots;
  const homes = new Map<number, number>();
  const counts = new Map(owners.map((shard) => [shard, 0]));
  const assign = (slot: number, shard: number): void => {
    homes.set(slot, shard);
    counts.set(shard, must(counts.get(shard)) + 1);
  };
  const globalSlot = homeSlotOf(globalNamespaceId);
  if (counts.has(before.ownerOf(globalSlot))) homes.set(globalSlot, before.ownerOf(globalSlot));
  const share = Math.floor(existing.length / owners.length);
  let remainder = existing.length % owners.length;
  for (const slot of existing) {
    const count = counts.get(before.ownerOf(slot)) ?? Infinity;
    if (count < share || (count === share && remainder-- > 0)) assign(slot, before.ownerOf(slot));
  }
  for (const slot of [...existing, ...future]) {
    if (!homes.has(slot)) assign(slot, emptiestShard(counts, plan.map.ownerOf(slot)));
  }
  return { ...plan, homes: [...homes].filter(([slot, shard]) => plan.map.ownerOf(slot) !== shard) };
}

function slotsOf(namespaceIds: readonly number[]): number[] {
  const slots = new Set(namespaceIds.map(homeSlotOf));
  slots.delete(homeSlotOf(globalNamespaceId));
  return [...slots];
}

/** Prefers the owner of the slot's keys, which needs no entry in the plan. */
function emptiestShard(counts: ReadonlyMap<number, number>, preferred: number): number {
  const fewest = Math.min(...counts.values());
  return must([preferred, ...counts.keys()].find((shard) => counts.get(shard) === fewest));
}
