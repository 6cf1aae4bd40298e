/**
 * Removes many consecutive members of a sorted set. Each member has a row that can only be deleted
 * singly. If these deletions would cost more, or would not fit into one operation, the set is
 * replaced by a copy of the members that remain.
 */
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { copyRemainder } from "../hidden-collections.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import { DeletionBudget } from "../members.ts";
import { fullSortKeyRange, SortedSet, sortKeyOfMember } from "./sorted-set.ts";
import type { ScoredMember } from "./sorted-set.ts";

export interface RankRemoval {
  /** The rank of the first member to remove. */
  readonly from: number;
  readonly count: number;
  readonly event: string;
}

/** Removes the members and saves the set. */
export function* removeRanks(
  tx: SteppedTransaction,
  set: SortedSet,
  removal: RankRemoval,
): Steps<void> {
  const { from, count, event } = removal;
  const kept = set.size - count;
  // A copy writes two rows for each member. It is worth more if it lets other work run meanwhile.
  const prefersCopy = kept <= (tx.hide === undefined ? count / 2 : 2 * count);
  const sortKeys = prefersCopy
    ? undefined
    : yield* sortKeysToDelete(tx, membersAt(set, from, count));
  if (sortKeys !== undefined) {
    yield* set.removeConsecutive(tx, sortKeys);
    return set.save(tx, event);
  }
  const rest = new SortedSet(tx, set.collection.successor(tx));
  yield* copyRemainder(tx, rest.fill(tx, remainingMembers(set, removal)));
  set.collection.clear(tx);
  rest.save(tx, event);
}

/** Returns undefined if the deletions are too large for one operation, and there can be several. */
function* sortKeysToDelete(
  tx: SteppedTransaction,
  entries: Iterable<ScoredMember | undefined>,
): Steps<Key[] | undefined> {
  const budget = new DeletionBudget();
  const meter = new StepMeter();
  const sortKeys: Key[] = [];
  for (const entry of entries) {
    if (meter.add(entry?.member.length ?? 0)) yield;
    if (entry === undefined) continue;
    if (!budget.add(entry.member) && tx.hide !== undefined) return undefined;
    sortKeys.push(sortKeyOfMember(entry));
  }
  return sortKeys;
}

function* remainingMembers(
  set: SortedSet,
  { from, count }: RankRemoval,
): Generator<ScoredMember | undefined> {
  yield* membersAt(set, 0, from);
  yield* membersAt(set, from + count, set.size - from - count);
}

function membersAt(
  set: SortedSet,
  skip: number,
  limit: number,
): Iterable<ScoredMember | undefined> {
  return limit === 0 ? [] : set.read({ places: fullSortKeyRange, reverse: false, skip, limit });
}
