/** Implements the sorted sets of Redis 7. A missing key behaves as an empty set. */
import type { Key } from "../../../base/key.ts";
import { finishSteps, countInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { withoutStops } from "../../../store/tombstone-limited-scan.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { deleteKey } from "../generic.ts";
import { keyTypeCodes } from "../header.ts";
import { KeyCommandError } from "../key-error.ts";
import type { KeyOperationContext } from "../keys.ts";
import { collectInSteps } from "../result-limit.ts";
import { rangeQueryToSetSlice } from "./ranges.ts";
import type { SortedSetRangeQuery, SortedSetRange } from "./ranges.ts";
import { fullSortKeyRange, SortedSet } from "./sorted-set.ts";
import type { ScoredMember } from "./sorted-set.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import { FEW_MEMBERS_MAX } from "../members.ts";
import { removeRanks } from "./remove-ranks.ts";

const type = keyTypeCodes.zset;

export function readSortedSet(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): SortedSet | undefined {
  const collection = CollectionKeyHandle.read(view, keys, { key, type });
  return collection && new SortedSet(view, collection);
}

function findSorted(tx: Transaction, keys: KeyOperationContext, key: Key): SortedSet | undefined {
  const collection = CollectionKeyHandle.find(tx, keys, { key, type });
  return collection && new SortedSet(tx, collection);
}

export interface SortedSetAddRequest {
  readonly key: Key;
  readonly entries: readonly ScoredMember[];
  readonly only?: "absent" | "present" | undefined;
  /**
   * The GT or LT option: an existing member is updated only if its new score is greater or less.
   */
  readonly onlyIf?: "greater" | "less" | undefined;
  /** Whether the given scores are added to the existing scores instead of replacing them. */
  readonly increments?: boolean;
}

export interface SortedSetAddResult {
  readonly added: number;
  readonly updated: number;
  /** The resulting score of the last entry that met the conditions. */
  readonly score: number | undefined;
}

/** Implements ZADD and ZINCRBY. */
export function addToSortedSet(
  tx: Transaction,
  keys: KeyOperationContext,
  add: SortedSetAddRequest,
): SortedSetAddResult {
  return finishSteps(addToSortedSetInSteps(tx, keys, add));
}

export function* addToSortedSetInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  add: SortedSetAddRequest,
): Steps<SortedSetAddResult> {
  const { key, increments = false } = add;
  const set = new SortedSet(tx, CollectionKeyHandle.open(tx, keys, { key, type }));
  const result = { added: 0, updated: 0, score: undefined as number | undefined };
  const meter = new StepMeter();
  for (const entry of add.entries) {
    if (meter.add(entry.member.length)) yield;
    const before = set.scoreOf(entry.member);
    const score = increments ? entry.score + (before ?? 0) : entry.score;
    if (!meetsAddConditions(add, before, score)) continue;
    if (Number.isNaN(score)) throw new KeyCommandError("ERR resulting score is not a number (NaN)");
    result.score = score;
    if (score === before) continue;
    set.set(tx, increments ? { member: entry.member, score } : entry, before);
    if (before === undefined) result.added++;
    else result.updated++;
  }
  if (result.added + result.updated > 0) set.save(tx, increments ? "zincr" : "zadd");
  return result;
}

/** Whether the options of ZADD allow a member with the score `before` to get a new score. */
export function meetsAddConditions(
  { only, onlyIf }: Pick<SortedSetAddRequest, "only" | "onlyIf">,
  before: number | undefined,
  score: number,
): boolean {
  if (before === undefined) return only !== "present";
  if (only === "absent") return false;
  return onlyIf === undefined || !(onlyIf === "greater" ? score <= before : score >= before);
}

interface MemberRemoval {
  readonly key: Key;
  readonly members: readonly Key[];
}

/** Implements ZREM. Returns the number of removed members. */
export function removeFromSortedSet(
  tx: Transaction,
  keys: KeyOperationContext,
  removal: MemberRemoval,
): number {
  return finishSteps(removeFromSortedSetInSteps(tx, keys, removal));
}

export function* removeFromSortedSetInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, members }: MemberRemoval,
): Steps<number> {
  const set = findSorted(tx, keys, key);
  if (set === undefined) return 0;
  const removed = yield* countInSteps(members, (member) => {
    const score = set.scoreOf(member);
    if (score !== undefined) set.remove(tx, { member, score });
    return score !== undefined;
  });
  if (removed > 0) set.save(tx, "zrem");
  return removed;
}

/** Implements ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX. Returns the number removed. */
export function* removeSortedRange(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, range }: { readonly key: Key; readonly range: SortedSetRange },
): Steps<number> {
  const set = findSorted(tx, keys, key);
  if (set === undefined) return 0;
  const slice = yield* rangeQueryToSetSlice(set, { range });
  const event = `zremrangeby${range.by}`;
  const limit = Math.min(slice.limit, FEW_MEMBERS_MAX + 1);
  const first = yield* withoutStops(set.read({ ...slice, limit }));
  if (first.length > FEW_MEMBERS_MAX) {
    const from = (yield* set.rankOf(slice.places.start)) + slice.skip;
    const count = Math.min(slice.limit, (yield* set.countIn(slice.places)) - slice.skip);
    yield* removeRanks(tx, set, { from, count, event });
    return count;
  }
  for (const entry of first) set.remove(tx, entry);
  if (first.length > 0) set.save(tx, event);
  return first.length;
}

export interface SortedSetPopRequest {
  readonly key: Key;
  readonly end: "min" | "max";
  readonly count: number;
}

/** Implements ZPOPMIN and ZPOPMAX. */
export function* popFromSortedSetInSteps(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  pop: SortedSetPopRequest,
): Steps<ScoredMember[]> {
  const set = findSorted(tx, keys, pop.key);
  if (set === undefined || pop.count === 0) return [];
  const reverse = pop.end === "max";
  const limit = Math.min(pop.count, set.size);
  const slice = { places: fullSortKeyRange, reverse, skip: 0, limit };
  const next = limit === 1 && !reverse ? set.peekCachedLowest() : undefined;
  const entries = next === undefined ? yield* collectScoredMembers(set.read(slice)) : [next];
  const event = reverse ? "zpopmax" : "zpopmin";
  if (limit > FEW_MEMBERS_MAX) {
    yield* removeRanks(tx, set, { from: reverse ? set.size - limit : 0, count: limit, event });
    return entries;
  }
  for (const entry of entries) set.remove(tx, entry);
  set.save(tx, event);
  return entries;
}

/** Implements ZRANGE and its variants. */
export function* readSortedSetRange(
  set: SortedSet | undefined,
  query: SortedSetRangeQuery,
): Steps<ScoredMember[]> {
  if (set === undefined) return [];
  return yield* collectScoredMembers(set.read(yield* rangeQueryToSetSlice(set, query)));
}

/** Collects members for a reply. */
export function collectScoredMembers(
  entries: Iterable<ScoredMember | undefined>,
): Steps<ScoredMember[]> {
  return collectInSteps(entries, ({ member }) => member.length);
}

/**
 * Replaces a key of any type with a sorted set of distinct, ordered `entries`, or deletes it if
 * there are none.
 */
export function* storeSortedSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  {
    key,
    entries,
    event,
  }: Pick<SortedSetAddRequest, "key" | "entries"> & { readonly event: string },
): Steps<number> {
  if (entries.length === 0) {
    deleteKey(tx, keys, key);
    return 0;
  }
  const set = new SortedSet(tx, CollectionKeyHandle.hidden(tx, keys, { key, type }));
  yield* set.fill(tx, entries);
  set.collection.removeOldValue(tx);
  set.save(tx, event);
  return set.size;
}
