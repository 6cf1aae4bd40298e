/**
 * A shard group is a time span of a retention policy in which each field has a single type. As in
 * InfluxDB 1.x, groups last for the policy's shard duration and are aligned to the year 1. The
 * alignment matters because data exported from 1.x changes types at group boundaries, which fall
 * inside our storage windows.
 *
 *   row      key after "Sc" + kind                          value
 *   group    policy id u32, first second u48                JSON: to, isOld
 *   fields   policy id u32, first second u48, measurement   JSON: ids of the measurement's fields
 *            id u32                                         that were written into the group
 *
 * A group is created with its first point and never changes. A policy whose shard duration was
 * altered thus has groups of several lengths, which never overlap. Legacy groups (`isOld`) cover
 * points from CronosDB versions without shard groups. If a legacy group has no fields row for a
 * measurement, it contains all fields that those versions created.
 *
 * Writers cache the groups that they write into, and queries share a ShardGroupCache.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32, encodeKeyU48, encodeKeyU8, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import {
  catalogPrefix,
  catalogIdCountersKey,
  encodeJsonBytes,
  prefixUpperBound,
  decodeJsonBytes,
} from "./catalog-rows.ts";
import type { CatalogIdCounters } from "./catalog-rows.ts";
import type { Measurement } from "./measurement.ts";
import type { RetentionPolicy } from "./retention-policy.ts";
import type { TimeWindowId } from "./rows.ts";
import { HOUR_SECONDS, SECOND_NS } from "./series-time.ts";

const groupPrefix: Key = catalogPrefix + encodeKeyU8(4);
const fieldsPrefix: Key = catalogPrefix + encodeKeyU8(5);

/** The number of seconds from the year 1 to 1970. */
const ORIGIN_S = 62_135_596_800;
/** The bias that is added to seconds in keys to make them positive. */
const SECOND_BIAS = 2 ** 40;
/** A range of seconds that includes every valid point time. */
export const allTimeRangeInSeconds = { from: 1 - SECOND_BIAS, to: SECOND_BIAS - 1 };
/** If a query spans this many groups, all fields are assumed to be present. */
const GROUPS_SEEN_MAX = 10_000;
/** The maximum number of legacy groups to create. Beyond it, adjacent windows share a group. */
const OLD_GROUPS_MAX = 10_000;

/** A shard group covers `from` (inclusive) to `to` (exclusive), in whole seconds since 1970. */
export interface ShardGroup {
  readonly policyId: number;
  readonly from: number;
  readonly to: number;
  readonly isOld: boolean;
}

interface GroupRow {
  readonly to: number;
  readonly isOld?: boolean;
}

/**
 * Returns whether shard groups are recorded, which starts with the first write by a CronosDB
 * version that supports them.
 */
export function hasShardGroups(view: ReadView): boolean {
  const bytes = view.get(catalogIdCountersKey);
  return bytes !== undefined && decodeJsonBytes<CatalogIdCounters>(bytes).hasGroups === true;
}

/** Returns the group that contains `second`, or undefined if none exists yet. */
export function shardGroupAt(
  view: ReadView,
  policyId: number,
  second: number,
): ShardGroup | undefined {
  const before = neighbour(view, policyId, { before: second + 1 });
  return before !== undefined && second < before.to ? before : undefined;
}

/** Returns the group that contains `second`, creating it if necessary. */
export function ensureShardGroup(
  tx: Transaction,
  policy: RetentionPolicy,
  second: number,
): ShardGroup {
  return shardGroupAt(tx, policy.id, second) ?? createShardGroup(tx, policy, second);
}

/** Creates the group for a second that no existing group contains. */
export function createShardGroup(
  tx: Transaction,
  { id: policyId, shardDuration }: RetentionPolicy,
  second: number,
): ShardGroup {
  const length = Number(shardDuration / SECOND_NS);
  const start = Math.floor((second + ORIGIN_S) / length) * length - ORIGIN_S;
  const group = {
    policyId,
    from: Math.max(start, neighbour(tx, policyId, { before: second })?.to ?? start),
    to: Math.min(start + length, neighbour(tx, policyId, { after: second })?.from ?? Infinity),
    isOld: false,
  };
  putGroup(tx, group);
  return group;
}

/** Yields the groups of a policy that overlap a range of seconds, in time order. */
export function* shardGroupsBetween(
  view: ReadView,
  policyId: number,
  { from, to }: { readonly from: number; readonly to: number },
): Generator<ShardGroup, void, undefined> {
  const first = shardGroupAt(view, policyId, from)?.from ?? from;
  const end = groupKey(policyId, to + 1);
  for (const row of view.range(groupKey(policyId, first), end)) yield groupOf(policyId, row);
}

/** Returns the ids of the measurement's fields that were written into the group. */
export function fieldIdsInGroup(
  view: ReadView,
  group: ShardGroup,
  measurement: Measurement,
): readonly number[] {
  const bytes = view.get(fieldsKey(group, measurement.id));
  if (bytes !== undefined) return decodeJsonBytes<readonly number[]>(bytes);
  if (!group.isOld) return [];
  return measurement.fields.filter(({ isGrouped }) => isGrouped !== true).map(({ id }) => id);
}

const CACHED_GROUPS_MAX = 10_000;

/**
 * Caches, for each measurement, a group that is known to contain all of its fields. The cache is
 * valid only for views of the same database state.
 */
export class ShardGroupCache {
  readonly #complete = new Map<number, { readonly group: ShardGroup; readonly fields: number }>();

  add({ id, fields }: Measurement, group: ShardGroup): void {
    if (this.#complete.size >= CACHED_GROUPS_MAX) this.#complete.clear();
    this.#complete.set(id, { group, fields: fields.length });
  }

  /**
   * Returns true if the time range is known to contain all fields, and false if that is unknown.
   */
  hasAllFields({ id, fields }: Measurement, { policyIds, from, to }: Span): boolean {
    const known = this.#complete.get(id);
    if (known?.fields !== fields.length) return false;
    const { group } = known;
    return policyIds.includes(group.policyId) && group.from <= to && from < group.to;
  }
}

/** The groups of a set of policies within a time range. They are read once for all measurements. */
export class ShardGroupsInTimeRange {
  readonly #view: ReadView;
  readonly #span: Span;
  #isKept: boolean | undefined;
  #first: readonly ShardGroup[] | undefined;
  #all: readonly ShardGroup[] | undefined;

  constructor(view: ReadView, span: Span) {
    this.#view = view;
    this.#span = span;
  }

  /** Returns the ids of the measurement's fields in these groups, or undefined for all fields. */
  fieldsOf(measurement: Measurement): ReadonlySet<number> | undefined {
    const { cache } = this.#span;
    if (cache?.hasAllFields(measurement, this.#span) === true) return undefined;
    this.#isKept ??= hasShardGroups(this.#view);
    if (!this.#isKept) return undefined;
    const { length } = measurement.fields;
    // Most groups contain all fields, so checking the first group is usually enough.
    this.#first ??= this.#read(1);
    const [first] = this.#first;
    if (first === undefined) return new Set();
    if (fieldIdsInGroup(this.#view, first, measurement).length === length) {
      cache?.add(measurement, first);
      return undefined;
    }
    this.#all ??= this.#read(GROUPS_SEEN_MAX);
    if (this.#all.length === GROUPS_SEEN_MAX) return undefined;
    const found = new Set<number>();
    for (const group of this.#all) {
      for (const id of fieldIdsInGroup(this.#view, group, measurement)) found.add(id);
      if (found.size === length) return undefined;
    }
    return found;
  }

  #read(most: number): readonly ShardGroup[] {
    const groups: ShardGroup[] = [];
    for (const policyId of this.#span.policyIds) {
      for (const group of shardGroupsBetween(this.#view, policyId, this.#span)) {
        if (groups.push(group) === most) return groups;
      }
    }
    return groups;
  }
}

interface Span {
  readonly cache?: ShardGroupCache | undefined;
  readonly policyIds: readonly number[];
  readonly from: number;
  readonly to: number;
}

export function putGroupFieldIds(
  tx: Transaction,
  group: ShardGroup,
  { measurement, ids }: { readonly measurement: Measurement; readonly ids: Iterable<number> },
): void {
  tx.put(fieldsKey(group, measurement.id), encodeJsonBytes([...ids]));
}

/** Creates legacy groups for windows that were written before shard groups were recorded. */
export function createLegacyShardGroups(
  tx: Transaction,
  windows: readonly (TimeWindowId & { readonly windowHours: number })[],
): void {
  const shared = Math.ceil(windows.length / OLD_GROUPS_MAX);
  let open: ShardGroup | undefined;
  let count = 0;
  for (const { policyId, startHour, windowHours } of windows) {
    const from = startHour * HOUR_SECONDS;
    const to = from + windowHours * HOUR_SECONDS;
    const isNext = open?.policyId === policyId && open.to === from && count < shared;
    if (open !== undefined && !isNext) putGroup(tx, open);
    count = isNext ? count + 1 : 1;
    open = { policyId, from: isNext && open !== undefined ? open.from : from, to, isOld: true };
  }
  if (open !== undefined) putGroup(tx, open);
}

/** Removes a group. A later write to its time span recreates it. */
export function removeShardGroup(tx: Transaction, { policyId, from }: ShardGroup): void {
  tx.delete(groupKey(policyId, from));
  const fields = fieldsPrefix + groupKeySuffix(policyId, from);
  tx.deleteRange(fields, prefixUpperBound(fields));
}

/** Removes the groups of a dropped policy. Policy ids are never reused. */
export function removePolicyShardGroups(tx: Transaction, policyId: number): void {
  for (const prefix of [groupPrefix, fieldsPrefix]) {
    const policyPrefix = prefix + encodeKeyU32(policyId);
    tx.deleteRange(policyPrefix, prefixUpperBound(policyPrefix));
  }
}

/** Removes a dropped measurement's field lists from a policy's groups. Its id is never reused. */
export function removeGroupFieldIds(
  tx: Transaction,
  policyId: number,
  measurementId: number,
): void {
  const groups = [...shardGroupsBetween(tx, policyId, allTimeRangeInSeconds)];
  for (const group of groups) {
    const key = fieldsKey(group, measurementId);
    if (tx.get(key) !== undefined) tx.delete(key);
  }
}

/** Returns the last group that begins before a second, or the first that begins after it. */
function neighbour(
  view: ReadView,
  policyId: number,
  where: { readonly before: number } | { readonly after: number },
): ShardGroup | undefined {
  const policyPrefix = groupPrefix + encodeKeyU32(policyId);
  const rows =
    "before" in where
      ? view.range(policyPrefix, groupKey(policyId, where.before), { reverse: true, limit: 1 })
      : view.range(groupKey(policyId, where.after), prefixUpperBound(policyPrefix), { limit: 1 });
  for (const row of rows) return groupOf(policyId, row);
  return undefined;
}

function putGroup(tx: Transaction, { policyId, from, to, isOld }: ShardGroup): void {
  const row: GroupRow = isOld ? { to, isOld } : { to };
  tx.put(groupKey(policyId, from), encodeJsonBytes(row));
}

function groupOf(policyId: number, [key, bytes]: readonly [Key, Uint8Array]): ShardGroup {
  const { to, isOld = false } = decodeJsonBytes<GroupRow>(bytes);
  return { policyId, from: readKeyU48(key, groupPrefix.length + 4) - SECOND_BIAS, to, isOld };
}

function groupKey(policyId: number, from: number): Key {
  return groupPrefix + groupKeySuffix(policyId, from);
}

function fieldsKey({ policyId, from }: ShardGroup, measurementId: number): Key {
  return fieldsPrefix + groupKeySuffix(policyId, from) + encodeKeyU32(measurementId);
}

function groupKeySuffix(policyId: number, from: number): Key {
  return encodeKeyU32(policyId) + encodeKeyU48(from + SECOND_BIAS);
}
