/**
 * A measurement's *shape* is the line protocol parser's cache of its fields: for each shard group,
 * their raw names and the order in which they last appeared. Consecutive lines nearly always use
 * the same order, so each name needs one comparison instead of a lookup.
 */
import type { FieldType } from "../columns/field-type.ts";
import type { Field, Measurement } from "../catalog/measurement.ts";
import type { WriteBatchBuilder } from "./batch-builder.ts";
import type { ShardGroup } from "../catalog/shard-groups.ts";

/** A field together with its raw (still escaped) name. */
export interface CachedLineField {
  readonly raw: Uint8Array;
  /** `raw` as little-endian 32-bit words, without any leftover bytes, for fast comparison. */
  readonly words: Int32Array;
  readonly id: number;
  readonly type: FieldType;
}

/** The maximum number of raw field names that are cached per shard group. */
const SLOTS_MAX = 10_000;

/** The fields that a measurement has in a shard group. */
export class ShardGroupFieldLayout {
  readonly group: ShardGroup;
  /** The field that was last seen at each position of a line. */
  readonly order: CachedLineField[] = [];
  /** The ids of the fields that were written into the group. */
  readonly ids: Set<number>;
  readonly #byRaw = new Map<string, CachedLineField>();

  constructor(group: ShardGroup, ids: Iterable<number>) {
    this.group = group;
    this.ids = new Set(ids);
  }

  /** The cached fields, keyed by raw name. */
  get slots(): ReadonlyMap<string, CachedLineField> {
    return this.#byRaw;
  }

  /** Looks up a field by its raw name, which is a binary string. */
  find(raw: string): CachedLineField | undefined {
    return this.#byRaw.get(raw);
  }

  /** Returns whether the group contains all fields of the batch's unfinished row. */
  hasAll({ fieldIds, fieldStart, rows, fields }: WriteBatchBuilder): boolean {
    for (let i = fieldStart[rows] as number; i < fields; i++) {
      if (!this.ids.has(fieldIds[i] as number)) return false;
    }
    return true;
  }

  remember(raw: string, { id, type }: Pick<Field, "id" | "type">): CachedLineField {
    if (this.#byRaw.size >= SLOTS_MAX) this.#byRaw.clear();
    const bytes = Buffer.from(raw, "latin1");
    const words = new Int32Array(bytes.length >> 2).map((_, at) => bytes.readInt32LE(at * 4));
    const slot = { raw: bytes, words, id, type };
    this.#byRaw.set(raw, slot);
    return slot;
  }
}

export class MeasurementFieldLayout {
  readonly measurement: Measurement;
  /** The shard group of the most recent point, or undefined before the first point. */
  current: ShardGroupFieldLayout | undefined;
  /**
   * All shard groups seen, sorted by policy and time. They are all kept because importing an export
   * revisits every group for each series.
   */
  readonly #groups: ShardGroupFieldLayout[] = [];

  constructor(measurement: Measurement) {
    this.measurement = measurement;
  }

  get groups(): readonly ShardGroupFieldLayout[] {
    return this.#groups;
  }

  /** Selects the cached group that contains `second`. Returns false if it is not cached. */
  selectGroup(policyId: number, second: number): boolean {
    if (isIn(this.current, policyId, second)) return true;
    const found = this.#groups[this.#indexAfter(policyId, second) - 1];
    if (!isIn(found, policyId, second)) return false;
    this.current = found;
    return true;
  }

  /** Adds a group, and makes it the current one. */
  add(shape: ShardGroupFieldLayout): void {
    const { policyId, from } = shape.group;
    this.#groups.splice(this.#indexAfter(policyId, from), 0, shape);
    this.current = shape;
  }

  forgetGroups(): void {
    this.#groups.length = 0;
    this.current = undefined;
  }

  /** Returns the index of the first group that starts after `second`. */
  #indexAfter(policyId: number, second: number): number {
    let low = 0;
    let high = this.#groups.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { group } = this.#groups[middle] as ShardGroupFieldLayout;
      const isAfter = (group.policyId - policyId || group.from - second) > 0;
      if (isAfter) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

function isIn(shape: ShardGroupFieldLayout | undefined, policyId: number, second: number): boolean {
  if (shape === undefined) return false;
  const { group } = shape;
  return second >= group.from && second < group.to && group.policyId === policyId;
}
