/**
 * Where keys and ordered maps are. Both have slots and change with one version, but maps have
 * owners of their own: directories were written in which all of them are on the meta shard.
 */
import { crc16, SLOTS } from "../../base/crc16.ts";
import { firstShards, SlotMap } from "../../cluster/slot-map.ts";
import type { SlotRange, StoredMap } from "../../cluster/slot-map.ts";

export interface StoredPlacement extends StoredMap {
  /** Absent: the meta shard has all ordered maps. */
  readonly maps?: readonly SlotRange[];
}

const idBytes = Buffer.alloc(4);

/** That of the namespace "global" is 0, which the meta shard keeps when shards are added. */
export function mapSlot(namespaceId: number): number {
  idBytes.writeUInt32BE(namespaceId);
  return crc16(idBytes) % SLOTS;
}

/** As a SlotMap it is about keys, but `shards` and `isMoving` include ordered maps. */
export class Placement extends SlotMap {
  override readonly shards: readonly number[];
  readonly maps: SlotMap;

  constructor(stored?: StoredPlacement) {
    super(stored);
    this.maps = new SlotMap(stored?.maps && { version: stored.version, ranges: stored.maps });
    this.shards = firstShards(Math.max(new SlotMap(stored).shards.length, this.maps.shards.length));
  }

  override get isMoving(): boolean {
    return super.isMoving || this.maps.isMoving;
  }

  ownerOfMap(namespaceId: number): number {
    return this.maps.ownerOf(mapSlot(namespaceId));
  }

  /** Undefined: it does not move. */
  sourceOfMap(namespaceId: number): number | undefined {
    return this.maps.sourceOf(mapSlot(namespaceId));
  }

  /** The shards from which an owner gets ordered maps. */
  mapSourcesOf(owner: number): number[] {
    const own = this.maps.ranges.filter((range) => range[2] === owner);
    return [...new Set(own.flatMap(([, , , source]) => source ?? []))];
  }

  override towards(wanted: SlotMap): Placement {
    const { ranges } = super.towards(wanted);
    const maps = this.maps.towards(wanted).ranges;
    const next = new Placement({ version: this.version + 1, ranges, maps });
    return next.isMoving ? next : this;
  }

  override hasReached(wanted: SlotMap): boolean {
    return super.hasReached(wanted) && this.maps.hasReached(wanted);
  }

  override settled(): Placement {
    return new Placement({ ...super.settled().toJSON(), maps: this.maps.settled().ranges });
  }

  override toJSON(): StoredPlacement {
    return { ...super.toJSON(), maps: this.maps.ranges };
  }
}
