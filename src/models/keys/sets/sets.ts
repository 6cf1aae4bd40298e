/** Implements the sets of Redis 7. A missing key behaves as an empty set. */
import type { Key } from "../../../base/key.ts";
import type { Random } from "../../../ports/random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { deleteKey } from "../generic.ts";
import { keyTypeCodes } from "../header.ts";
import type { KeyOperationContext } from "../keys.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import { MemberSet } from "./member-set.ts";

const type = keyTypeCodes.set;
/** Redis returns a set of up to this many integers in numeric order, and programs rely on that. */
export const INTSET_MEMBERS_MAX = 512;

export type SetOperation = "union" | "inter" | "diff";

interface Members {
  readonly key: Key;
  readonly members: readonly Key[];
}

export function readSet(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): MemberSet | undefined {
  const collection = CollectionKeyHandle.read(view, keys, { key, type });
  return collection && new MemberSet(view, collection);
}

function openSet(tx: Transaction, keys: KeyOperationContext, key: Key): MemberSet {
  return new MemberSet(tx, CollectionKeyHandle.open(tx, keys, { key, type }));
}

/** Implements SADD. Returns the number of new members. */
export function addToSet(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, members }: Members,
): number {
  const set = openSet(tx, keys, key);
  let added = 0;
  for (const member of members) if (set.add(tx, member)) added++;
  if (added > 0) set.collection.save(tx, "sadd");
  return added;
}

/** Implements SREM. Returns the number of removed members. */
export function removeFromSet(tx: Transaction, keys: KeyOperationContext, change: Members): number {
  const set = openSet(tx, keys, change.key);
  let removed = 0;
  for (const member of change.members) if (set.size > 0 && set.remove(tx, member)) removed++;
  if (removed > 0) set.collection.save(tx, "srem");
  return removed;
}

/** Implements SPOP. */
export function popFromSet(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, count, random }: { readonly key: Key; readonly count: number; readonly random: Random },
): readonly Key[] {
  const set = openSet(tx, keys, key);
  if (set.size === 0 || count === 0) return [];
  const members = set.sample(count, random);
  for (const member of members) set.remove(tx, member);
  set.collection.save(tx, "spop");
  return members;
}

/** Implements SMOVE. Returns whether the source had the member. */
export function moveBetweenSets(
  tx: Transaction,
  keys: KeyOperationContext,
  { from, to, member }: { readonly from: Key; readonly to: Key; readonly member: Key },
): boolean {
  const source = openSet(tx, keys, from);
  if (source.size === 0) return false;
  if (from === to) return source.has(member);
  const target = openSet(tx, keys, to);
  if (!source.remove(tx, member)) return false;
  source.collection.save(tx, "srem");
  if (target.add(tx, member)) target.collection.save(tx, "sadd");
  return true;
}

/** Yields the members of a union, an intersection or a difference, each once. */
export function* combineSets(
  operation: SetOperation,
  sets: readonly (MemberSet | undefined)[],
): Generator<Key> {
  const present = sets.filter((set) => set !== undefined);
  if (operation === "union") {
    const seen = new Set<Key>();
    for (const set of present) {
      for (const member of set.members()) if (seen.size < seen.add(member).size) yield member;
    }
    return;
  }
  const isInter = operation === "inter";
  if (isInter ? present.length < sets.length : sets[0] === undefined) return;
  const [first, ...others] = isInter ? present.toSorted((a, b) => a.size - b.size) : present;
  for (const member of first?.members() ?? []) {
    if (others.every((set) => set.has(member) === isInter)) yield member;
  }
}

export function isIntegerMember(member: Key): boolean {
  return /^(?:0|-?[1-9]\d{0,18})$/.test(member);
}

/** Collects members for a reply. */
export function collectMembersWithinLimit(members: Iterable<Key>): Key[] {
  const limit = new ResultSizeLimiter();
  const list: Key[] = [];
  for (const member of members) {
    limit.add(member.length);
    list.push(member);
  }
  if (list.length > INTSET_MEMBERS_MAX || !list.every(isIntegerMember)) return list;
  return list.sort((a, b) => Number(a) - Number(b) || Number(BigInt(a) - BigInt(b)));
}

/** Replaces a key of any type by a set; without members it is deleted. Returns the size. */
export function storeSet(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, members, event }: Members & { readonly event: string },
): number {
  if (members.length === 0) {
    deleteKey(tx, keys, key);
    return 0;
  }
  const set = new MemberSet(tx, CollectionKeyHandle.replacing(tx, keys, { key, type }));
  for (const member of members) set.add(tx, member);
  set.collection.save(tx, event);
  return set.size;
}
