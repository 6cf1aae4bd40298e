/**
 * Shard groups: the spans of a policy's time in which a field has one type, as in 1.x. They are as
 * long as the policy's shard duration and counted from the year 1, as there: what 1.x exports
 * changes its types where its groups end, which is inside of storage's windows.
 *
 *   row      key after "Sc" + kind                          value
 *   group    policy id u32, first second u48                JSON: to, isOld
 *   fields   policy id u32, first second u48, measurement   JSON: ids of the measurement's fields
 *            id u32                                         that were written into the group
 *
 * A group is made with its first point and stays as it is, so a policy whose shard duration was
 * altered has groups of several lengths, which never overlap. *Old* groups have points from before
 * there were groups: where they have no row of a measurement, they have all its fields from then.
 *
 * Writers remember the groups that they write into, and queries share a GroupCache.
 */
import type { Key } from "../../../base/key.ts";
import { keyU32, keyU48, keyU8, readKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { catalogPrefix, countersKey, jsonBytes, prefixEnd, readJson } from "./catalog-rows.ts";
import type { Counters } from "./catalog-rows.ts";
import type { Measurement } from "./measurement.ts";
import type { RetentionPolicy } from "./retention-policy.ts";
import type { WindowPlace } from "./rows.ts";
import { HOUR_S, SECOND_NS } from "./series-time.ts";

const groupPrefix: Key = catalogPrefix + keyU8(4);
const fieldsPrefix: Key = catalogPrefix + keyU8(5);

/** From the year 1 to 1970. */
const ORIGIN_S = 62_135_596_800;
/** Makes all seconds positive in keys. */
const SECOND_BIAS = 2 ** 40;
/** More than points can have. */
export const allSeconds = { from: 1 - SECOND_BIAS, to: SECOND_BIAS - 1 };
/** Of more groups, all fields are taken to be there. */
const GROUPS_SEEN_MAX = 10_000;
/** Old groups that one operation makes: of more windows, some share one. */
const OLD_GROUPS_MAX = 10_000;

/** Seconds since 1970, whole: `from` is in it, `to` is not. */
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

/** Whether there are groups: not before the first write of a release that has them. */
export function keepsGroups(view: ReadView): boolean {
  const bytes = view.get(countersKey);
  return bytes !== undefined && readJson<Counters>(bytes).hasGroups === true;
}

/** The group that a second is in; undefined: there is none yet. */
export function groupAt(view: ReadView, policyId: number, second: number): ShardGroup | undefined {
  const before = neighbour(view, policyId, { before: second + 1 });
  return before !== undefined && second < before.to ? before : undefined;
}

/** The group that a second is in, made if it is new. */
export function ensureGroup(tx: Transaction, policy: RetentionPolicy, second: number): ShardGroup {
  return groupAt(tx, policy.id, second) ?? makeGroup(tx, policy, second);
}

/** Makes the group of a second that is in none. */
export function makeGroup(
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

/** Groups of a policy that have any of the seconds, in the order of time. */
export function* groupsBetween(
  view: ReadView,
  policyId: number,
  { from, to }: { readonly from: number; readonly to: number },
): Generator<ShardGroup, void, undefined> {
  const first = groupAt(view, policyId, from)?.from ?? from;
  const end = groupKey(policyId, to + 1);
  for (const row of view.range(groupKey(policyId, first), end)) yield groupOf(policyId, row);
}

/** Ids of the measurement's fields that were written into the group. */
export function fieldsIn(
  view: ReadView,
  group: ShardGroup,
  measurement: Measurement,
): readonly number[] {
  const bytes = view.get(fieldsKey(group, measurement.id));
  if (bytes !== undefined) return readJson<readonly number[]>(bytes);
  if (!group.isOld) return [];
  return measurement.fields.filter(({ isGrouped }) => isGrouped !== true).map(({ id }) => id);
}

const CACHED_GROUPS_MAX = 10_000;

/** For views of one state: by measurement, a group that was found to have all its fields. */
export class GroupCache {
  readonly #complete = new Map<number, { readonly group: ShardGroup; readonly fields: number }>();

  add({ id, fields }: Measurement, group: ShardGroup): void {
    if (this.#complete.size >= CACHED_GROUPS_MAX) this.#complete.clear();
    this.#complete.set(id, { group, fields: fields.length });
  }

  /** False: not known. */
  hasAllFields({ id, fields }: Measurement, { policyIds, from, to }: Span): boolean {
    const known = this.#complete.get(id);
    if (known?.fields !== fields.length) return false;
    const { group } = known;
    return policyIds.includes(group.policyId) && group.from <= to && from < group.to;
  }
}

/** Groups of some policies between two seconds, read once for all measurements. */
export class GroupSpan {
  readonly #view: ReadView;
  readonly #span: Span;
  #isKept: boolean | undefined;
  #first: readonly ShardGroup[] | undefined;
  #all: readonly ShardGroup[] | undefined;

  constructor(view: ReadView, span: Span) {
    this.#view = view;
    this.#span = span;
  }

  /** Ids of the measurement's fields that were written into them; undefined: all of them. */
  fieldsOf(measurement: Measurement): ReadonlySet<number> | undefined {
    const { cache } = this.#span;
    if (cache?.hasAllFields(measurement, this.#span) === true) return undefined;
    this.#isKept ??= keepsGroups(this.#view);
    if (!this.#isKept) return undefined;
    const { length } = measurement.fields;
    // Most groups have all fields, so the first one tells.
    this.#first ??= this.#read(1);
    const [first] = this.#first;
    if (first === undefined) return new Set();
    if (fieldsIn(this.#view, first, measurement).length === length) {
      cache?.add(measurement, first);
      return undefined;
    }
    this.#all ??= this.#read(GROUPS_SEEN_MAX);
    if (this.#all.length === GROUPS_SEEN_MAX) return undefined;
    const found = new Set<number>();
    for (const group of this.#all) {
      for (const id of fieldsIn(this.#view, group, measurement)) found.add(id);
      if (found.size === length) return undefined;
    }
    return found;
  }

  #read(most: number): readonly ShardGroup[] {
    const groups: ShardGroup[] = [];
    for (const policyId of this.#span.policyIds) {
      for (const group of groupsBetween(this.#view, policyId, this.#span)) {
        if (groups.push(group) === most) return groups;
      }
    }
    return groups;
  }
}

interface Span {
  readonly cache?: GroupCache | undefined;
  readonly policyIds: readonly number[];
  readonly from: number;
  readonly to: number;
}

export function putFieldsIn(
  tx: Transaction,
  group: ShardGroup,
  { measurement, ids }: { readonly measurement: Measurement; readonly ids: Iterable<number> },
): void {
  tx.put(fieldsKey(group, measurement.id), jsonBytes([...ids]));
}

/** Makes groups of windows that have points from before there were groups. */
export function makeOldGroups(
  tx: Transaction,
  windows: readonly (WindowPlace & { readonly windowHours: number })[],
): void {
  const shared = Math.ceil(windows.length / OLD_GROUPS_MAX);
  let open: ShardGroup | undefined;
  let count = 0;
  for (const { policyId, startHour, windowHours } of windows) {
    const from = startHour * HOUR_S;
    const to = from + windowHours * HOUR_S;
    const isNext = open?.policyId === policyId && open.to === from && count < shared;
    if (open !== undefined && !isNext) putGroup(tx, open);
    count = isNext ? count + 1 : 1;
    open = { policyId, from: isNext && open !== undefined ? open.from : from, to, isOld: true };
  }
  if (open !== undefined) putGroup(tx, open);
}

/** Removes a group: later points make it anew. */
export function removeGroup(tx: Transaction, { policyId, from }: ShardGroup): void {
  tx.delete(groupKey(policyId, from));
  const fields = fieldsPrefix + placeKey(policyId, from);
  tx.deleteRange(fields, prefixEnd(fields));
}

/** Removes the groups of a policy, whose id is not used again. */
export function removeGroupsOf(tx: Transaction, policyId: number): void {
  for (const prefix of [groupPrefix, fieldsPrefix]) {
    const ofPolicy = prefix + keyU32(policyId);
    tx.deleteRange(ofPolicy, prefixEnd(ofPolicy));
  }
}

/** Removes what the groups of a policy have of a measurement, whose id is not used again. */
export function forgetFields(tx: Transaction, policyId: number, measurementId: number): void {
  const groups = [...groupsBetween(tx, policyId, allSeconds)];
  for (const group of groups) {
    const key = fieldsKey(group, measurementId);
    if (tx.get(key) !== undefined) tx.delete(key);
  }
}

/** The last group that begins before a second, or the first that begins after it. */
function neighbour(
  view: ReadView,
  policyId: number,
  where: { readonly before: number } | { readonly after: number },
): ShardGroup | undefined {
  const ofPolicy = groupPrefix + keyU32(policyId);
  const rows =
    "before" in where
      ? view.range(ofPolicy, groupKey(policyId, where.before), { reverse: true, limit: 1 })
      : view.range(groupKey(policyId, where.after), prefixEnd(ofPolicy), { limit: 1 });
  for (const row of rows) return groupOf(policyId, row);
  return undefined;
}

function putGroup(tx: Transaction, { policyId, from, to, isOld }: ShardGroup): void {
  const row: GroupRow = isOld ? { to, isOld } : { to };
  tx.put(groupKey(policyId, from), jsonBytes(row));
}

function groupOf(policyId: number, [key, bytes]: readonly [Key, Uint8Array]): ShardGroup {
  const { to, isOld = false } = readJson<GroupRow>(bytes);
  return { policyId, from: readKeyU48(key, groupPrefix.length + 4) - SECOND_BIAS, to, isOld };
}

function groupKey(policyId: number, from: number): Key {
  return groupPrefix + placeKey(policyId, from);
}

function fieldsKey({ policyId, from }: ShardGroup, measurementId: number): Key {
  return fieldsPrefix + placeKey(policyId, from) + keyU32(measurementId);
}

function placeKey(policyId: number, from: number): Key {
  return keyU32(policyId) + keyU48(from + SECOND_BIAS);
}
