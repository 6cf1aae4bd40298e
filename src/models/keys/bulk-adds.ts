/**
 * Implements SADD, ZADD, HSET, LPUSH and RPUSH for many items. A new key, or a small set or sorted set
 * together with the items, is built as a hidden collection. That is two to three times as fast as
 * adding in place, which needs a transaction if it takes several slices.
 */
import type { Key } from "../../base/key.ts";
import { forEachInSteps, sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { CollectionKeyHandle } from "./collection.ts";
import { fillHash, setHashFieldsInSteps } from "./hashes.ts";
import type { HashFieldsRequest } from "./hashes.ts";
import { keyTypeCodes } from "./header.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import { findHeaderForWrite } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import { List } from "./lists/list.ts";
import { fillList, pushElementsInSteps } from "./lists/lists.ts";
import type { ListPushRequest } from "./lists/lists.ts";
import { MemberSet } from "./sets/member-set.ts";
import { addToSetInSteps } from "./sets/sets.ts";
import { compareScoredMembers, SortedSet } from "./sorted/sorted-set.ts";
import type { ScoredMember } from "./sorted/sorted-set.ts";
import { addToSortedSetInSteps, meetsAddConditions } from "./sorted/sorted-sets.ts";
import type { SortedSetAddRequest, SortedSetAddResult } from "./sorted/sorted-sets.ts";

/** Up to this many items are added in one step, without the functions of this file. */
export const FEW_ITEMS_MAX = 4096;
/** This is higher, because transactions that change a hash with an id conflict more often. */
export const FEW_FIELDS_MAX = 16_384;
const COPIED_BYTES_MAX = 16 * 1024 * 1024;

export function* addManyToSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  add: { readonly key: Key; readonly members: readonly Key[] },
): Steps<number> {
  const old = CollectionKeyHandle.open(tx, keys, { key: add.key, type: keyTypeCodes.set });
  const all = new Set<Key>();
  const keep = (member: Key): number => {
    all.add(member);
    return member.length;
  };
  const mayCopy = isWorthCopying(tx, old, add.members);
  if (!mayCopy || !(yield* readAll(new MemberSet(tx, old).members(), keep)))
    return yield* addToSetInSteps(tx, keys, add);
  yield* forEachInSteps(add.members, keep);
  const added = all.size - old.count;
  if (added === 0) return 0;
  const set = new MemberSet(tx, old.successor(tx));
  yield* set.fill(tx, [...all]);
  if (!old.isNew) old.clear(tx);
  set.collection.save(tx, "sadd");
  return added;
}

export function* addManyToSortedSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  add: Omit<SortedSetAddRequest, "increments">,
): Steps<Omit<SortedSetAddResult, "score">> {
  const old = CollectionKeyHandle.open(tx, keys, { key: add.key, type: keyTypeCodes.zset });
  const all = new Map<Key, ScoredMember>();
  const keep = (entry: ScoredMember): number => {
    all.set(entry.member, entry);
    return entry.member.length;
  };
  const mayCopy = isWorthCopying(tx, old, add.entries);
  if (!mayCopy || !(yield* readAll(new SortedSet(tx, old).all(), keep)))
    return yield* addToSortedSetInSteps(tx, keys, add);
  const result = { added: 0, updated: 0 };
  yield* forEachInSteps(add.entries, (entry) => {
    const before = all.get(entry.member)?.score;
    if (entry.score === before || !meetsAddConditions(add, before, entry.score))
      return entry.member.length;
    result[before === undefined ? "added" : "updated"]++;
    return keep(entry);
  });
  if (result.added + result.updated === 0) return result;
  const entries = yield* sortInSteps([...all.values()], compareScoredMembers);
  const set = new SortedSet(tx, old.successor(tx));
  yield* set.fill(tx, entries);
  if (!old.isNew) old.clear(tx);
  set.save(tx, "zadd");
  return result;
}

/** Only a new list is hidden, because a copy would be no faster than a push in place. */
export function* pushManyElements(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  push: ListPushRequest,
): Steps<number> {
  const { key, values, end } = push;
  const isBuilt = push.onlyIfExists !== true && findHeaderForWrite(tx, keys, key) === undefined;
  if (!isBuilt) return yield* pushElementsInSteps(tx, keys, push);
  const list = new List(tx, CollectionKeyHandle.hidden(tx, keys, { key, type: keyTypeCodes.list }));
  yield* fillList(tx, list, end === "left" ? values.toReversed() : values);
  list.save(tx, end === "left" ? "lpush" : "rpush");
  return list.length;
}

/** Only a new hash is built in steps, so that an existing one keeps its stored form. */
export function* setManyHashFields(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: HashFieldsRequest,
): Steps<number> {
  const { key } = request;
  const isBuilt =
    request.fields.length > FEW_FIELDS_MAX &&
    tx.allowsHashIds === true &&
    findHeaderForWrite(tx, keys, key) === undefined;
  if (!isBuilt) return yield* setHashFieldsInSteps(tx, keys, request);
  const fields = new Map<Key, Uint8Array>();
  yield* forEachInSteps(request.fields, ([name, value]) => {
    fields.set(name, value);
    return name.length;
  });
  const hash = CollectionKeyHandle.hidden(tx, keys, { key, type: keyTypeCodes.hash });
  yield* fillHash(tx, hash, fields);
  hash.save(tx, "hset");
  return fields.size;
}

function isWorthCopying(
  tx: SteppedTransaction,
  old: CollectionKeyHandle,
  items: readonly unknown[],
): boolean {
  return tx.hide !== undefined && old.count <= items.length;
}

/** Passes the elements to `keep`, which returns their sizes. Returns false if they are too large. */
export function* readAll<T>(
  elements: Iterable<T | undefined>,
  keep: (element: T) => number,
): Steps<boolean> {
  const meter = new StepMeter();
  let total = 0;
  for (const element of elements) {
    const bytes = element === undefined ? 0 : keep(element);
    if ((total += bytes) > COPIED_BYTES_MAX) return false;
    if (meter.add(bytes)) yield;
  }
  return true;
}
