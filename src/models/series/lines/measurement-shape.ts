/**
 * Caches what the parser of line protocol knows of a measurement: in each shard group its fields by
 * their names as written in lines, and their last order. The next line is nearly always the same,
 * so each name is compared with one, instead of being looked up.
 */
import type { FieldType } from "../columns/field-type.ts";
import type { Field, Measurement } from "../catalog/measurement.ts";
import type { BatchBuilder } from "./batch-builder.ts";
import type { ShardGroup } from "../catalog/shard-groups.ts";

/** A field, and its name as lines have it. */
export interface FieldSlot {
  readonly raw: Uint8Array;
  /** The whole little-endian words at the start of `raw`. */
  readonly words: Int32Array;
  readonly id: number;
  readonly type: FieldType;
}

/** Spellings of fields that are remembered. */
const SLOTS_MAX = 10_000;

/** The fields that a measurement has in a shard group. */
export class GroupShape {
  readonly group: ShardGroup;
  /** By place in the line. */
  readonly order: FieldSlot[] = [];
  /** Those that were written into the group. */
  readonly ids: Set<number>;
  readonly #byRaw = new Map<string, FieldSlot>();

  constructor(group: ShardGroup, ids: Iterable<number>) {
    this.group = group;
    this.ids = new Set(ids);
  }

  /** By their names as lines have them. */
  get slots(): ReadonlyMap<string, FieldSlot> {
    return this.#byRaw;
  }

  /** The field whose name stands in a line as `raw` (binary). */
  find(raw: string): FieldSlot | undefined {
    return this.#byRaw.get(raw);
  }

  /** Whether the group has the fields of the row that is not ended. */
  hasAll({ fieldIds, fieldStart, rows, fields }: BatchBuilder): boolean {
    for (let i = fieldStart[rows] as number; i < fields; i++) {
      if (!this.ids.has(fieldIds[i] as number)) return false;
    }
    return true;
  }

  remember(raw: string, { id, type }: Pick<Field, "id" | "type">): FieldSlot {
    if (this.#byRaw.size >= SLOTS_MAX) this.#byRaw.clear();
    const bytes = Buffer.from(raw, "latin1");
    const words = new Int32Array(bytes.length >> 2).map((_, at) => bytes.readInt32LE(at * 4));
    const slot = { raw: bytes, words, id, type };
    this.#byRaw.set(raw, slot);
    return slot;
  }
}

export class MeasurementShape {
  readonly measurement: Measurement;
  /** In the group of the last point; undefined: no point came yet. */
  current: GroupShape | undefined;
  /** By policy and time: exports go from series to series, each through all groups. */
  readonly #groups: GroupShape[] = [];

  constructor(measurement: Measurement) {
    this.measurement = measurement;
  }

  get groups(): readonly GroupShape[] {
    return this.#groups;
  }

  /** Makes the group that a second of a policy is in the current one; false: it is not known. */
  enter(policyId: number, second: number): boolean {
    if (isIn(this.current, policyId, second)) return true;
    const found = this.#groups[this.#placeAfter(policyId, second) - 1];
    if (!isIn(found, policyId, second)) return false;
    this.current = found;
    return true;
  }

  /** Adds a group, and makes it the current one. */
  add(shape: GroupShape): void {
    const { policyId, from } = shape.group;
    this.#groups.splice(this.#placeAfter(policyId, from), 0, shape);
    this.current = shape;
  }

  /** Where the groups end that begin at a second or before. */
  #placeAfter(policyId: number, second: number): number {
    let low = 0;
    let high = this.#groups.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { group } = this.#groups[middle] as GroupShape;
      const isAfter = (group.policyId - policyId || group.from - second) > 0;
      if (isAfter) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

function isIn(shape: GroupShape | undefined, policyId: number, second: number): boolean {
  if (shape === undefined) return false;
  const { group } = shape;
  return second >= group.from && second < group.to && group.policyId === policyId;
}
