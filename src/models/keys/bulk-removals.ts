/**
 * Implements SREM and ZREM for many members. If few members remain, they are copied to a hidden
 * collection. That is faster than removing in place, which needs a transaction if it takes several
 * slices.
 */
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { readAll } from "./bulk-adds.ts";
import { CollectionKeyHandle } from "./collection.ts";
import { keyTypeCodes } from "./header.ts";
import { copyRemainder } from "./hidden-collections.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import type { KeyOperationContext } from "./keys.ts";
import { FEW_MEMBERS_MAX } from "./members.ts";
import { MemberSet } from "./sets/member-set.ts";
import { removeFromSetInSteps } from "./sets/sets.ts";
import { SortedSet } from "./sorted/sorted-set.ts";
import { removeFromSortedSetInSteps } from "./sorted/sorted-sets.ts";

export interface MemberRemoval {
  readonly key: Key;
  readonly members: readonly Key[];
}

export function* removeManyFromSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, members }: MemberRemoval,
): Steps<number> {
  const old = CollectionKeyHandle.open(tx, keys, { key, type: keyTypeCodes.set });
  const all = { old, elements: new MemberSet(tx, old).members(), nameOf: (name: Key) => name };
  const { removed, kept } = yield* planRemoval(tx, all, members);
  if (kept === undefined) return yield* removeFromSetInSteps(tx, keys, { key, members: removed });
  const rest = new MemberSet(tx, old.successor(tx));
  yield* copyRemainder(tx, rest.fill(tx, kept));
  old.clear(tx);
  rest.collection.save(tx, "srem");
  return removed.length;
}

export function* removeManyFromSortedSet(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, members }: MemberRemoval,
): Steps<number> {
  const old = CollectionKeyHandle.open(tx, keys, { key, type: keyTypeCodes.zset });
  const elements = new SortedSet(tx, old).all();
  const { removed, kept } = yield* planRemoval(
    tx,
    { old, elements, nameOf: ({ member }) => member },
    members,
  );
  if (kept === undefined)
    return yield* removeFromSortedSetInSteps(tx, keys, { key, members: removed });
  const rest = new SortedSet(tx, old.successor(tx));
  yield* copyRemainder(tx, rest.fill(tx, kept));
  old.clear(tx);
  rest.save(tx, "zrem");
  return removed.length;
}

interface Elements<T> {
  readonly old: CollectionKeyHandle;
  readonly elements: Iterable<T | undefined>;
  readonly nameOf: (element: T) => Key;
}

/** Returns the members to remove, and also the remaining elements if they are to be copied. */
function* planRemoval<T>(
  tx: SteppedTransaction,
  { old, elements, nameOf }: Elements<T>,
  members: readonly Key[],
): Steps<{ readonly removed: readonly Key[]; readonly kept?: readonly T[] }> {
  if (old.isNew) return { removed: [] };
  if (tx.hide === undefined || old.count > 2 * members.length) return { removed: members };
  const names = new Set<Key>();
  yield* forEachInSteps(members, (member) => {
    names.add(member);
    return member.length;
  });
  const removed: Key[] = [];
  const kept: T[] = [];
  const isRead = yield* readAll(elements, (element) => {
    const name = nameOf(element);
    if (names.has(name)) removed.push(name);
    else kept.push(element);
    return name.length;
  });
  if (!isRead) return { removed: members };
  return removed.length > FEW_MEMBERS_MAX ? { removed, kept } : { removed };
}
