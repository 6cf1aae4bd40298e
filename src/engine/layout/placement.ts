/**
 * Assigns keys and ordered maps to shards by hash slot, under one shared version number. Ordered
 * maps have a separate hash slot table, which also defines the home shards of namespaces (see
 * sharding/placement/homes.ts).
 */
import { crc16, HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { shardNumbers, SlotMap } from "../../cluster/slot-map.ts";
import type { SlotRange, StoredSlotMap } from "../../cluster/slot-map.ts";
import { baseNamespaceId } from "../../models/namespaces/databases.ts";

export interface StoredPlacement extends StoredSlotMap {
  /** The hash slot table of ordered maps. If it is absent, they are all on the meta shard. */
  readonly maps?: readonly SlotRange[];
}

const idBytes = Buffer.alloc(4);

/**
 * Returns the hash slot of a namespace's ordered map. "global" has hash slot 0, which stays on the
 * meta shard.
 */
export function orderedMapHashSlot(namespaceId: number): number {
  idBytes.writeUInt32BE(namespaceId);
  return crc16(idBytes) % HASH_SLOT_COUNT;
}

/** Returns the slot whose owner is a namespace's home. Numbered databases share their base's. */
export function homeSlotOf(namespaceId: number): number {
  return orderedMapHashSlot(baseNamespaceId(namespaceId));
}

/** The inherited SlotMap describes keys, but `shards` and `isMoving` also cover ordered maps. */
export class ShardPlacement extends SlotMap {
  override readonly shards: readonly number[];
  readonly maps: SlotMap;

  constructor(stored?: StoredPlacement) {
    super(stored);
    this.maps = new SlotMap(stored?.maps && { version: stored.version, ranges: stored.maps });
    this.shards = shardNumbers(
      Math.max(new SlotMap(stored).shards.length, this.maps.shards.length),
    );
  }

  override get isMoving(): boolean {
    return super.isMoving || this.maps.isMoving;
  }

  homeOf(namespaceId: number): number {
    return this.maps.ownerOf(homeSlotOf(namespaceId));
  }

  ownerOfMap(namespaceId: number): number {
    return this.maps.ownerOf(orderedMapHashSlot(namespaceId));
  }

  /**
   * Returns the shard that the namespace's map is moving from, or undefined if it is not moving.
   */
  sourceOfMap(namespaceId: number): number | undefined {
    return this.maps.sourceOf(orderedMapHashSlot(namespaceId));
  }

  /** Returns the shards from which `owner` is receiving ordered maps. */
  mapSourcesOf(owner: number): number[] {
    const own = this.maps.ranges.filter((range) => range[2] === owner);
    return [...new Set(own.flatMap(([, , , source]) => source ?? []))];
  }

  override towards(wanted: SlotMap, homes = wanted): ShardPlacement {
    const { ranges } = super.towards(wanted);
    const maps = this.maps.towards(homes).ranges;
    const next = new ShardPlacement({ version: this.version + 1, ranges, maps });
    return next.isMoving ? next : this;
  }

  override hasReached(wanted: SlotMap, homes = wanted): boolean {
    return super.hasReached(wanted) && this.maps.hasReached(homes);
  }

  override settled(): ShardPlacement {
    return new ShardPlacement({ ...super.settled().toJSON(), maps: this.maps.settled().ranges });
  }

  override toJSON(): StoredPlacement {
    return { ...super.toJSON(), maps: this.maps.ranges };
  }
}
