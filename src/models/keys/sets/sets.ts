/** Implements the sets of Redis 7. A missing key behaves as an empty set. */
import type { Key } from "../../../base/key.ts";
import { forEachInSteps, countInSteps, finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Random } from "../../../ports/random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { deleteKey } from "../generic.ts";
import { keyTypeCodes } from "../header.ts";
import type { KeyOperationContext } from "../keys.ts";
import { collectInSteps, ResultSizeLimiter } from "../result-limit.ts";
import { MemberSet } from "./member-set.ts";
import { copyRemainder } from "../hidden-collections.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import { DeletionBudget, FEW_MEMBERS_MAX } from "../members.ts";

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
export function addToSet(tx: Transaction, keys: KeyOperationContext, change: Members): number {
  // This does not call addToSetInSteps(), because generators are slow for a few members.
  const set = openSet(tx, keys, change.key);
  let added = 0;
  for (const member of change.members) if (set.add(tx, member)) added++;
  if (added > 0) set.collection.save(tx, "sadd");
  return added;
}

export function* addToSetInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, members }: Members,
): Steps<number> {
  const set = openSet(tx, keys, key);
  const added = yield* countInSteps(members, (member) => set.add(tx, member));
  if (added > 0) set.collection.save(tx, "sadd");
  return added;
}

/** Implements SREM. Returns the number of removed members. */
export function removeFromSet(tx: Transaction, keys: KeyOperationContext, change: Members): number {
  return finishSteps(removeFromSetInSteps(tx, keys, change));
}

export function* removeFromSetInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, members }: Members,
): Steps<number> {
  const set = openSet(tx, keys, key);
  const removed = yield* countInSteps(members, (member) => set.size > 0 && set.remove(tx, member));
  if (removed > 0) set.collection.save(tx, "srem");
  return removed;
}

/** Implements SPOP. */
export function* popFromSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, count, random }: { readonly key: Key; readonly count: number; readonly random: Random },
): Steps<readonly Key[]> {
  const set = openSet(tx, keys, key);
  if (set.size === 0 || count === 0) return [];
  // A copy is worth more if it lets other work run meanwhile.
  const prefersCopy = set.size <= (tx.hide === undefined ? 2 : 4) * count;
  if (Math.min(count, set.size) > FEW_MEMBERS_MAX && prefersCopy)
    return yield* popByCopying(tx, set, { count, random });
  const members = yield* set.sample(count, random);
  const budget = new DeletionBudget();
  if (tx.hide !== undefined && !members.every((member) => budget.add(member)))
    return yield* popByCopying(tx, set, { count, random });
  yield* countInSteps(members, (member) => set.remove(tx, member));
  set.collection.save(tx, "spop");
  return members;
}

/** Pops members by replacing the set with a copy of the others. */
function* popByCopying(
  tx: SteppedTransaction,
  set: MemberSet,
  { count, random }: { readonly count: number; readonly random: Random },
): Steps<readonly Key[]> {
  const rest = new MemberSet(tx, set.collection.successor(tx));
  const limit = new ResultSizeLimiter();
  const popped: Key[] = [];
  let unseen = set.size;
  const dividing = forEachInSteps(set.members(), (member) => {
    if (member === undefined) return 0;
    if (random.below(unseen--) < count - popped.length) {
      limit.add(member.length);
      popped.push(member);
    } else rest.addNew(tx, member);
    return member.length;
  });
  yield* copyRemainder(tx, dividing);
  set.collection.clear(tx);
  rest.collection.save(tx, "spop");
  return popped;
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
  tx.consume(to.length + member.length);
  if (target.add(tx, member)) target.collection.save(tx, "sadd");
  return true;
}

/**
 * Yields the members of a union, an intersection or a difference, each once. It yields undefined
 * for each other member that it reads or looks up, so that the caller can pause.
 */
export function combineSets(
  operation: SetOperation,
  sets: readonly (MemberSet | undefined)[],
): Generator<Key | undefined> {
  // SMEMBERS passes one set, and a second generator would slow down each of its members.
  const only = sets.length === 1 ? sets[0] : undefined;
  return only?.members() ?? combineSeveralSets(operation, sets);
}

function* combineSeveralSets(
  operation: SetOperation,
  sets: readonly (MemberSet | undefined)[],
): Generator<Key | undefined> {
  const present = sets.filter((set) => set !== undefined);
  if (operation === "union") {
    const seen = new Set<Key>();
    for (const set of present) {
      for (const member of set.members())
        yield member !== undefined && seen.size < seen.add(member).size ? member : undefined;
    }
    return;
  }
  const isInter = operation === "inter";
  if (isInter ? present.length < sets.length : sets[0] === undefined) return;
  const [first, ...others] = isInter ? present.toSorted((a, b) => a.size - b.size) : present;
  for (const member of first?.members() ?? []) {
    let result = member;
    for (let at = 0; result !== undefined && at < others.length; at++) {
      if (at > 0) yield undefined;
      if (others[at]?.has(result) !== isInter) result = undefined;
    }
    yield result;
  }
}

export function isIntegerMember(member: Key): boolean {
  return /^(?:0|-?[1-9]\d{0,18})$/.test(member);
}

/** Collects members for a reply. */
export function* collectMembersWithinLimit(members: Iterable<Key | undefined>): Steps<Key[]> {
  const list = yield* collectInSteps(members, (member) => member.length);
  if (list.length > INTSET_MEMBERS_MAX || !list.every(isIntegerMember)) return list;
  return list.sort((a, b) => Number(a) - Number(b) || Number(BigInt(a) - BigInt(b)));
}

/** Replaces a key of any type by a set of distinct members, or deletes it. Returns the size. */
export function* storeSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, members, event }: Members & { readonly event: string },
): Steps<number> {
  if (members.length === 0) {
    deleteKey(tx, keys, key);
    return 0;
  }
  const set = new MemberSet(tx, CollectionKeyHandle.hidden(tx, keys, { key, type }));
  yield* set.fill(tx, members);
  set.collection.removeOldValue(tx);
  set.collection.save(tx, event);
  return set.size;
}
