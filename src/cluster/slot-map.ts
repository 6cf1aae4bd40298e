/**
 * Which shard has the keys of each slot. A slot that *moves* has its new owner already, and a
 * source, from which the owner takes the keys that it does not have yet.
 *
 *   settled ── towards(): a new version ──▶ moving ── settled(): the same version ──▶ settled
 */
import { assert } from "../base/assert.ts";
import { SLOTS } from "../base/crc16.ts";

export const SHARDS_MAX = 64;
/** The shard that has everything but keys, and some of these. */
export const META = 0;
const NONE = -1;

/** Slots from the first to the last; with a source while they move. */
export type SlotRange = readonly [first: number, last: number, owner: number, source?: number];

/** As it is stored. */
export interface StoredMap {
  readonly version: number;
  readonly ranges: readonly SlotRange[];
}

export class SlotMap {
  /** Grows whenever a slot gets another owner. */
  readonly version: number;
  /** The shards that may have keys, from 0 on. */
  readonly shards: readonly number[];
  /** Those that slots move away from. */
  readonly sources: readonly number[];
  readonly ranges: readonly SlotRange[];
  readonly #owners = new Int8Array(SLOTS);
  readonly #sources = new Int8Array(SLOTS);

  constructor({ version, ranges }: StoredMap = { version: 0, ranges: [[0, SLOTS - 1, META]] }) {
    this.version = version;
    this.ranges = ranges;
    let count = 0;
    for (const [first, last, owner, source = NONE] of ranges) {
      this.#owners.fill(owner, first, last + 1);
      this.#sources.fill(source, first, last + 1);
      count = Math.max(count, owner + 1, source + 1);
    }
    this.shards = firstShards(count);
    this.sources = [...new Set(ranges.flatMap(([, , , source]) => source ?? []))];
  }

  get isMoving(): boolean {
    return this.sources.length > 0;
  }

  ownerOf(slot: number): number {
    return this.#owners[slot] as number;
  }

  /** Undefined: the slot does not move. */
  sourceOf(slot: number): number | undefined {
    const source = this.#sources[slot] as number;
    return source === NONE ? undefined : source;
  }

  slotCountOf(shard: number): number {
    const own = this.ranges.filter(([, , owner]) => owner === shard);
    return own.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  }

  /** Those that own slots. */
  get owners(): readonly number[] {
    return this.shards.filter((shard) => this.slotCountOf(shard) > 0);
  }

  /** Settled: these shards have equal shares, and as few slots have another owner as possible. */
  evenlyOver(shards: readonly number[]): SlotMap {
    // Otherwise the shares do not add up, and the search for an owner below never ends.
    assert(shards.length > 0, "Slots must have at least one shard");
    assert(new Set(shards).size === shards.length, "A shard must have only one share");
    const lacking = new Map(
      shards.map((shard, at) => [shard, Math.floor((SLOTS + at) / shards.length)]),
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

  /** Settled: a shard owns the slots from the first to the last, and the others stay. */
  giving([first, last]: readonly [number, number], shard: number): SlotMap {
    return this.#withOwners((slot) => (slot >= first && slot <= last ? shard : this.ownerOf(slot)));
  }

  /** Of a settled map: the next version, whose slots move to the owners of another; or itself. */
  towards(wanted: SlotMap): SlotMap {
    // A slot has one source: keys that are still at an earlier one would be lost.
    assert(!this.isMoving, "A move of slots must end before the next one begins");
    const ranges = rangesOf((slot) => {
      const owner = wanted.ownerOf(slot);
      const source = this.ownerOf(slot);
      return owner === source ? [owner] : [owner, source];
    });
    const next = new SlotMap({ version: this.version + 1, ranges });
    return next.isMoving ? next : this;
  }

  /** Whether all slots are with the owners of another map. */
  hasReached(wanted: SlotMap): boolean {
    return !this.isMoving && String(this.ranges) === String(wanted.ranges);
  }

  /** The same owners, when all keys have arrived. */
  settled(): SlotMap {
    return this.#withOwners((slot) => this.ownerOf(slot));
  }

  toJSON(): StoredMap {
    return { version: this.version, ranges: this.ranges };
  }

  #withOwners(ownerOf: (slot: number) => number): SlotMap {
    return new SlotMap({ version: this.version, ranges: rangesOf((slot) => [ownerOf(slot)]) });
  }
}

function rangesOf(placeOf: (slot: number) => readonly [number, number?]): SlotRange[] {
  const ranges: [number, number, number, number?][] = [];
  for (let slot = 0; slot < SLOTS; slot++) {
    const place = placeOf(slot);
    const last = ranges.at(-1);
    if (last !== undefined && last[2] === place[0] && last[3] === place[1]) last[1] = slot;
    else ranges.push([slot, slot, ...place]);
  }
  return ranges;
}

/** Shard 0 and those after it. */
export function firstShards(count: number): number[] {
  return Array.from({ length: count }, (_, shard) => shard);
}
