/** Unions, intersections and differences of sorted sets. A plain set counts with scores of 1. */
import type { Key } from "../../../base/key.ts";
import { sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { keyTypeFromHeader, keyTypeCodes } from "../header.ts";
import { findLiveKeyHeader } from "../keys.ts";
import type { KeyOperationContext } from "../keys.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import { readSet } from "../sets/sets.ts";
import type { SetOperation } from "../sets/sets.ts";
import { compareScoredMembers } from "./sorted-set.ts";
import type { ScoredMember, SortedSet } from "./sorted-set.ts";
import { collectScoredMembers, readSortedSet } from "./sorted-sets.ts";

export type SortedSetOperand = Pick<SortedSet, "size" | "scoreOf" | "all">;

export interface CombineSortedSetsRequest {
  readonly operation: SetOperation;
  readonly sources: readonly SortedSetOperand[];
  readonly weights?: readonly number[] | undefined;
  readonly aggregate?: keyof typeof aggregates | undefined;
}

/**
 * The AGGREGATE functions. As in Redis, inf - inf is 0, and MIN and MAX ignore a NaN from 0 × inf.
 */
const aggregates = {
  sum: (a: number, b: number): number => a + b || 0,
  min: (a: number, b: number): number => (b < a ? b : a),
  max: (a: number, b: number): number => (b > a ? b : a),
};

const empty: SortedSetOperand = { size: 0, scoreOf: () => undefined, all: () => [] };

export function readSortedSetOperand(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): SortedSetOperand {
  const header = findLiveKeyHeader(view, keys, key);
  const set = header && keyTypeFromHeader(header) === keyTypeCodes.set && readSet(view, keys, key);
  if (!set) return readSortedSet(view, keys, key) ?? empty;
  return {
    size: set.size,
    scoreOf: (member) => (set.has(member) ? 1 : undefined),
    *all() {
      for (const member of set.members())
        yield member === undefined ? undefined : { member, score: 1 };
    },
  };
}

/** Returns the union, intersection or difference, ordered by score and then by member. */
export function* combineSortedSets(combination: CombineSortedSetsRequest): Steps<ScoredMember[]> {
  const entries = yield* collectScoredMembers(combineSortedSetsUnordered(combination));
  return yield* sortInSteps(entries, compareScoredMembers);
}

/**
 * Yields the union, intersection or difference in no particular order. It yields undefined for each
 * other member that it reads or looks up, so that the caller can pause.
 */
export function combineSortedSetsUnordered(
  combination: CombineSortedSetsRequest,
): Iterable<ScoredMember | undefined> {
  const { operation, sources, weights, aggregate = "sum" } = combination;
  if (operation === "diff") return difference(sources);
  // Process the smallest source first, so that floating-point sums round as they do in Redis.
  const weighted = sources
    .map((source, at) => ({ source, weight: weights?.[at] ?? 1 }))
    .sort((a, b) => a.source.size - b.source.size);
  return (operation === "union" ? union : intersection)(weighted, aggregates[aggregate]);
}

type Weighted = readonly { readonly source: SortedSetOperand; readonly weight: number }[];
type Join = typeof aggregates.sum;

function* difference([first = empty, ...others]: readonly SortedSetOperand[]): Generator<
  ScoredMember | undefined
> {
  for (const entry of first.all()) {
    let result = entry;
    for (let at = 0; result !== undefined && at < others.length; at++) {
      if (at > 0) yield undefined;
      if (others[at]?.scoreOf(result.member) !== undefined) result = undefined;
    }
    yield result;
  }
}

function* union(sources: Weighted, join: Join): Generator<ScoredMember | undefined> {
  const limit = new ResultSizeLimiter();
  const scores = new Map<Key, number>();
  for (const { source, weight } of sources) {
    for (const entry of source.all()) {
      yield undefined;
      if (entry === undefined) continue;
      const { member, score } = entry;
      const own = score * weight || 0;
      const before = scores.get(member);
      if (before === undefined) limit.add(member.length);
      scores.set(member, before === undefined ? own : join(before, own));
    }
  }
  for (const [member, score] of scores) yield { member, score };
}

function* intersection(
  [first, ...others]: Weighted,
  join: Join,
): Generator<ScoredMember | undefined> {
  if (first === undefined) return;
  for (const entry of first.source.all()) {
    if (entry === undefined) {
      yield undefined;
      continue;
    }
    const { member, score: own } = entry;
    let score = own * first.weight || 0;
    let isInAll = true;
    for (let at = 0; isInAll && at < others.length; at++) {
      if (at > 0) yield undefined;
      const { source, weight } = others[at] as Weighted[number];
      const other = source.scoreOf(member);
      if (other === undefined) isInAll = false;
      else score = join(score, other * weight);
    }
    yield isInAll ? { member, score } : undefined;
  }
}
