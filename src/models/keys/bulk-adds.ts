/**
 * Implements SADD, ZADD, HSET, LPUSH and RPUSH for many items. The items are merged with a copy of
 * the key's elements in a hidden collection, which can be written in steps. If the key is too large
 * to be worth copying, the items are added in place, in one step.
 */
import type { Key } from "../../base/key.ts";
import { forEachInSteps, sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { CollectionKeyHandle } from "./collection.ts";
import { fillHash, setHashFields } from "./hashes.ts";
import type { HashFieldsRequest } from "./hashes.ts";
import { keyTypeCodes } from "./header.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import { findHeaderForWrite } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import { List } from "./lists/list.ts";
import { fillList, pushElements } from "./lists/lists.ts";
import type { ListPushRequest } from "./lists/lists.ts";
import { MemberSet } from "./sets/member-set.ts";
import { addToSet } from "./sets/sets.ts";
import { compareScoredMembers, SortedSet } from "./sorted/sorted-set.ts";
import type { ScoredMember } from "./sorted/sorted-set.ts";
import { addToSortedSet, meetsAddConditions } from "./sorted/sorted-sets.ts";
import type { SortedSetAddRequest, SortedSetAddResult } from "./sorted/sorted-sets.ts";

/** Up to this many items are added in place, without the functions of this file. */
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
    return addToSet(tx, keys, add);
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
    return addToSortedSet(tx, keys, add);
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

export function* pushManyElements(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  push: ListPushRequest,
): Steps<number> {
  const old = CollectionKeyHandle.open(tx, keys, { key: push.key, type: keyTypeCodes.list });
  if (old.isNew && push.onlyIfExists === true) return 0;
  const kept: Uint8Array[] = [];
  const keep = (value: Uint8Array): number => {
    kept.push(value);
    return value.length;
  };
  const elements = new List(tx, old).values({ from: 0, to: old.count }, false);
  if (!isWorthCopying(tx, old, push.values) || !(yield* readAll(elements, keep)))
    return pushElements(tx, keys, push);
  const isLeft = push.end === "left";
  const list = new List(tx, old.successor(tx));
  yield* fillList(tx, list, isLeft ? push.values.toReversed() : kept);
  yield* fillList(tx, list, isLeft ? kept : push.values);
  if (!old.isNew) old.clear(tx);
  list.save(tx, isLeft ? "lpush" : "rpush");
  return list.length;
}

/** Only a new hash is built in steps, so that an existing one keeps its stored form. */
export function* setManyHashFields(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: HashFieldsRequest,
): Steps<number> {
  const { key } = request;
  const isBuilt = tx.allowsHashIds === true && findHeaderForWrite(tx, keys, key) === undefined;
  if (!isBuilt) return setHashFields(tx, keys, request);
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
export function* readAll<T>(elements: Iterable<T>, keep: (element: T) => number): Steps<boolean> {
  const meter = new StepMeter();
  let total = 0;
  for (const element of elements) {
    const bytes = keep(element);
    if ((total += bytes) > COPIED_BYTES_MAX) return false;
    if (meter.add(bytes)) yield;
  }
  return true;
}
