/**
 * Maps each hash slot to the shard that owns its keys. A moving slot already belongs to its new
 * owner, and also has a source shard, from which the owner fetches the keys that it does not have
 * yet.
 *
 *   settled ── towards(): a new version ──▶ moving ── settled(): the same version ──▶ settled
 */
import { assert } from "../base/assert.ts";
import { HASH_SLOT_COUNT } from "../base/crc16.ts";

export const SHARDS_MAX = 64;
/** The number of the meta shard, which stores users and catalogs in addition to its own slots. */
export const META_SHARD = 0;
const NONE = -1;

/**
 * An inclusive range of hash slots and the shard that owns them. While they are moving, `source` is
 * their previous shard.
 */
export type SlotRange = readonly [first: number, last: number, owner: number, source?: number];

/** The stored form of a SlotMap. */
export interface StoredSlotMap {
  readonly version: number;
  readonly ranges: readonly SlotRange[];
}

export class SlotMap {
  /** The version of the map, which increases whenever a slot changes its owner. */
  readonly version: number;
  /** The shards that may have keys, numbered consecutively from 0. */
  readonly shards: readonly number[];
  /** The shards that slots are moving away from. */
  readonly sources: readonly number[];
  readonly ranges: readonly SlotRange[];
  readonly #owners = new Int8Array(HASH_SLOT_COUNT);
  readonly #sources = new Int8Array(HASH_SLOT_COUNT);

  constructor(
    { version, ranges }: StoredSlotMap = {
      version: 0,
      ranges: [[0, HASH_SLOT_COUNT - 1, META_SHARD]],
    },
  ) {
    this.version = version;
    this.ranges = ranges;
    let count = 0;
    for (const [first, last, owner, source = NONE] of ranges) {
      this.#owners.fill(owner, first, last + 1);
      this.#sources.fill(source, first, last + 1);
      count = Math.max(count, owner + 1, source + 1);
    }
    this.shards = shardNumbers(count);
    this.sources = [...new Set(ranges.flatMap(([, , , source]) => source ?? []))];
  }

  get isMoving(): boolean {
    return this.sources.length > 0;
  }

  ownerOf(slot: number): number {
    return this.#owners[slot] as number;
  }

  /** Returns the shard that the slot is moving from, or undefined if it is not moving. */
  sourceOf(slot: number): number | undefined {
    const source = this.#sources[slot] as number;
    return source === NONE ? undefined : source;
  }

  slotCountOf(shard: number): number {
    const own = this.ranges.filter(([, , owner]) => owner === shard);
    return own.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  }

  /** The shards that own at least one slot. */
  get owners(): readonly number[] {
    return this.shards.filter((shard) => this.slotCountOf(shard) > 0);
  }

  /**
   * Returns a map, with no moves in progress, that gives these shards equal shares and reassigns as
   * few hash slots as possible.
   */
  evenlyOver(shards: readonly number[]): SlotMap {
    // With an empty list or duplicates, the search for an owner below would never end.
    assert(shards.length > 0, "Slots must have at least one shard");
    assert(new Set(shards).size === shards.length, "A shard must have only one share");
    const lacking = new Map(
      shards.map((shard, at) => [shard, Math.floor((HASH_SLOT_COUNT + at) / shards.length)]),
    );
    const take = (shard: number): boolean => {
      const left = lacking.get(shard) ?? 0;
      if (left > 0) lacking.set(shard, left - 1);
      return left > 0;
    };
    const stays = Array.from(this.#owners, take);
    let next = 0;
    return this.#withOwners((slot) => {
      if (stays[slot] === true) return this.ownerOf(slot);
      while (!take(shards[next] as number)) next++;
      return shards[next] as number;
    });
  }

  /**
   * Returns a map, with no moves in progress, that assigns the hash slots from `first` to `last` to
   * `shard`.
   */
  giving([first, last]: readonly [number, number], shard: number): SlotMap {
    return this.#withOwners((slot) => (slot >= first && slot <= last ? shard : this.ownerOf(slot)));
  }

  /** Returns a map, with no moves in progress, that assigns single hash slots to other shards. */
  givingEach(owners: ReadonlyMap<number, number>): SlotMap {
    return this.#withOwners((slot) => owners.get(slot) ?? this.ownerOf(slot));
  }

  /**
   * Returns the next version of this map, in which hash slots are moving to their owners in
   * `wanted`. Returns this map if none has to move. No move may be in progress.
   */
  towards(wanted: SlotMap): SlotMap {
    // Moves must not overlap. A hash slot records only one source shard, so keys that are still on
    // an earlier source would be lost.
    assert(!this.isMoving, "A move of slots must end before the next one begins");
    const ranges = rangesOf((slot) => {
      const owner = wanted.ownerOf(slot);
      const source = this.ownerOf(slot);
      return owner === source ? [owner] : [owner, source];
    });
    const next = new SlotMap({ version: this.version + 1, ranges });
    return next.isMoving ? next : this;
  }

  /** Returns whether no slot is moving and all owners match `wanted`. */
  hasReached(wanted: SlotMap): boolean {
    return !this.isMoving && String(this.ranges) === String(wanted.ranges);
  }

  /**
   * Returns a map with the same slot owners and no moves in progress, for use once all keys have
   * moved.
   */
  settled(): SlotMap {
    return this.#withOwners((slot) => this.ownerOf(slot));
  }

  toJSON(): StoredSlotMap {
    return { version: this.version, ranges: this.ranges };
  }

  #withOwners(ownerOf: (slot: number) => number): SlotMap {
    return new SlotMap({ version: this.version, ranges: rangesOf((slot) => [ownerOf(slot)]) });
  }
}

function rangesOf(ownershipOf: (slot: number) => readonly [number, number?]): SlotRange[] {
  const ranges: [number, number, number, number?][] = [];
  for (let slot = 0; slot < HASH_SLOT_COUNT; slot++) {
    const ownership = ownershipOf(slot);
    const last = ranges.at(-1);
    if (last !== undefined && last[2] === ownership[0] && last[3] === ownership[1]) last[1] = slot;
    else ranges.push([slot, slot, ...ownership]);
  }
  return ranges;
}

/** Returns the shard numbers from 0 to `count` - 1. */
export function shardNumbers(count: number): number[] {
  return Array.from({ length: count }, (_, shard) => shard);
}
