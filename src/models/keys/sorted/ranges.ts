/** Ranges of a sorted set: by rank, by score, or by member where all scores are equal. */
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import { sortKeyUpperBound } from "./rank-index.ts";
import { encodeSortableScore } from "./scores.ts";
import { fullSortKeyRange } from "./sorted-set.ts";
import type { SortKeyRange, SortedSetSlice, SortedSet } from "./sorted-set.ts";

export interface RangeBound<T> {
  readonly value: T;
  readonly isExclusive: boolean;
}

export type LexRangeBound = RangeBound<Key> | "first" | "last";

export type ScoreOrLexRange =
  | { readonly by: "score"; readonly min: RangeBound<number>; readonly max: RangeBound<number> }
  | { readonly by: "lex"; readonly min: LexRangeBound; readonly max: LexRangeBound };

/** Ranks include both ends; negative ones count from the end. */
export type SortedSetRange =
  | ScoreOrLexRange
  | { readonly by: "rank"; readonly min: number; readonly max: number };

export interface SortedSetRangeQuery {
  readonly range: SortedSetRange;
  /** Whether to read from the highest score down. Ranks then also count from the highest score. */
  readonly reverse?: boolean;
  /**
   * The LIMIT clause, which rank ranges ignore. A negative offset selects nothing, a negative count
   * all.
   */
  readonly offset?: number;
  readonly count?: number;
}

export function* rangeQueryToSetSlice(
  set: SortedSet,
  query: SortedSetRangeQuery,
): Steps<SortedSetSlice> {
  const { range, reverse = false, offset = 0, count = -1 } = query;
  const { size } = set;
  if (range.by !== "rank") {
    const limit = offset < 0 ? 0 : count < 0 ? size : Math.min(count, size);
    const skip = Math.max(0, Math.min(offset, size));
    return { places: yield* sortKeyRangeOf(set, range), reverse, skip, limit };
  }
  const skip = Math.min(size, Math.max(0, range.min < 0 ? size + range.min : range.min));
  const last = Math.min(size - 1, range.max < 0 ? size + range.max : range.max);
  return { places: fullSortKeyRange, reverse, skip, limit: Math.max(0, last - skip + 1) };
}

/** Implements ZCOUNT and ZLEXCOUNT. */
export function* countSortedRange(
  set: SortedSet | undefined,
  range: ScoreOrLexRange,
): Steps<number> {
  return set === undefined ? 0 : yield* set.countIn(yield* sortKeyRangeOf(set, range));
}

function* sortKeyRangeOf(set: SortedSet, range: ScoreOrLexRange): Steps<SortKeyRange> {
  if (range.by === "score") {
    const { min, max } = range;
    return { start: scoreBound(min, min.isExclusive), end: scoreBound(max, !max.isExclusive) };
  }
  const { score: lowest } = yield* set.at(0);
  const { score: highest } = yield* set.at(0, true);
  const score = highest === lowest ? lowest : undefined;
  return {
    start: yield* lexBound(set, range.min, { isMin: true, score }),
    end: yield* lexBound(set, range.max, { isMin: false, score }),
  };
}

/** `score` is the score of all members, or undefined if they differ. */
function* lexBound(
  set: SortedSet,
  bound: LexRangeBound,
  { isMin, score }: { readonly isMin: boolean; readonly score: number | undefined },
): Steps<Key> {
  if (typeof bound === "string") return bound === "first" ? "" : sortKeyUpperBound;
  const member = bound.value;
  const side = bound.isExclusive === isMin ? "after" : "before";
  return set.boundAt({ member, score: score ?? (yield* scoreNear(set, member)) }, side);
}

/**
 * Returns the score of the first member that is not less than `member`. Redis leaves lexicographic
 * ranges undefined when scores differ, but they do work there if members and scores have the same
 * order.
 */
function* scoreNear(set: SortedSet, member: Key): Steps<number> {
  let low = 0;
  let high = set.size - 1;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((yield* set.at(middle)).member < member) low = middle + 1;
    else high = middle;
  }
  return (yield* set.at(low)).score;
}

function scoreBound({ value }: RangeBound<number>, isAfter: boolean): Key {
  if (!isAfter) return value === -Infinity ? "" : encodeSortableScore(value);
  return value === Infinity
    ? sortKeyUpperBound
    : (keyAfterPrefix(encodeSortableScore(value)) as Key);
}
