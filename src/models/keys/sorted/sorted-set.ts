/**
 * Stores a sorted set. Apart from the rows of rank-index.ts, each member (members.ts) has two rows:
 *
 *   "m" member          its score, f64
 *   "s" score member    empty, or the member if it is long
 *
 * The encoded score followed by the member is the member's *sort key*, which variables call
 * `sortKey`.
 *
 * Long members with the same score and the same first bytes are *tied*: their rows are ordered by
 * hash. A reader sorts these members and assigns the n-th member to the n-th row.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import {
  commonPrefixLength,
  compareKeys,
  joinKey,
  keyAfterPrefix,
  keyFromBytes,
} from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Random } from "../../../ports/random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { RangeScanOptions, ReadView, Row } from "../../../store/base-tree.ts";
import {
  rangeWithStops,
  readRowPage,
  stepsAsStops,
  withoutStops,
} from "../../../store/tombstone-limited-scan.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import {
  LONG_MEMBER_BYTES_MIN,
  memberKeySuffix,
  encodeMemberRowValue,
  randomSample,
} from "../members.ts";
import type { MemberPage } from "../members.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import {
  BUILT_BLOCK_MEMBERS,
  RANK_BLOCK_MEMBERS_MAX,
  sortKeyUpperBound,
  RankIndex,
  sortedSetRowKinds,
} from "./rank-index.ts";
import { decodeSortableScore, SCORE_BYTES, encodeSortableScore } from "./scores.ts";

export interface ScoredMember {
  readonly member: Key;
  readonly score: number;
}

/** A range of sort keys, which includes `start` and excludes `end`. */
export interface SortKeyRange {
  readonly start: Key;
  readonly end: Key;
}

/**
 * Selects up to `limit` members of a range, in either direction, after skipping the first `skip`.
 */
export interface SortedSetSlice {
  readonly places: SortKeyRange;
  readonly reverse: boolean;
  readonly skip: number;
  readonly limit: number;
}

export const fullSortKeyRange: SortKeyRange = { start: "", end: sortKeyUpperBound };

/** Tied members have this many leading bytes of their sort keys in common. */
const TIE_BYTES = SCORE_BYTES + LONG_MEMBER_BYTES_MIN;
/** The work of storing a member, as a size for forEachInSteps(). */
const FILLED_MEMBER_BYTES = 512;

export function sortKeyOfMember({ member, score }: ScoredMember): Key {
  return encodeSortableScore(score) + memberKeySuffix(member);
}

export function compareScoredMembers(a: ScoredMember, b: ScoredMember): number {
  return a.score - b.score || compareKeys(a.member, b.member);
}

/** Reorders each group of tied members as their rows are ordered. */
function* inRowOrder(
  entries: Iterable<ScoredMember | undefined>,
): Generator<ScoredMember | undefined> {
  const tied: (readonly [sortKey: Key, entry: ScoredMember])[] = [];
  const takeTied = () =>
    tied
      .splice(0)
      .sort(([a], [b]) => compareKeys(a, b))
      .map(([, entry]) => entry);
  for (const entry of entries) {
    if (entry === undefined) {
      yield undefined;
      continue;
    }
    const sortKey =
      entry.member.length < LONG_MEMBER_BYTES_MIN ? undefined : sortKeyOfMember(entry);
    if (tied.length > 0 && tied[0]?.[0].slice(0, TIE_BYTES) !== sortKey?.slice(0, TIE_BYTES))
      yield* takeTied();
    if (sortKey === undefined) yield entry;
    else tied.push([sortKey, entry]);
  }
  yield* takeTied();
}

export class SortedSet {
  readonly collection: CollectionKeyHandle;
  readonly #view: ReadView;
  readonly #members: Key;
  readonly #order: Key;
  #index: RankIndex | undefined;

  /** To modify the set, pass the transaction as `view` and finish with save(). */
  constructor(view: ReadView, collection: CollectionKeyHandle) {
    this.#view = view;
    this.collection = collection;
    this.#members = collection.prefix + sortedSetRowKinds.member;
    this.#order = collection.prefix + sortedSetRowKinds.order;
  }

  get size(): number {
    return this.collection.count;
  }

  scoreOf(member: Key): number | undefined {
    const row =
      this.size === 0 ? undefined : this.#view.get(this.#members + memberKeySuffix(member));
    return row && asBuffer(row).readDoubleLE(0);
  }

  /** Adds or updates a member. `before` is its current score, or undefined if it is new. */
  set(tx: Transaction, { member, score }: ScoredMember, before: number | undefined): void {
    const tail = memberKeySuffix(member);
    if (before !== undefined) this.#removeSortKey(tx, encodeSortableScore(before) + tail);
    tx.reserve(this.#members + tail, SCORE_BYTES).writeDoubleLE(score + 0);
    const sortKey = encodeSortableScore(score) + tail;
    tx.put(this.#order + sortKey, encodeMemberRowValue(member));
    this.collection.count++;
    this.#ranks.count(sortKey, 1);
  }

  /** Removes a member, which must be in the set with exactly this score. */
  remove(tx: Transaction, { member, score }: ScoredMember): void {
    const tail = memberKeySuffix(member);
    tx.delete(this.#members + tail);
    this.#removeSortKey(tx, encodeSortableScore(score) + tail);
  }

  /** Stores the members of a new set. They must be distinct, and ordered by score and member. */
  *fill(tx: Transaction, entries: Iterable<ScoredMember | undefined>): Steps<void> {
    const starts: Key[] = [];
    let last = "";
    yield* forEachInSteps(inRowOrder(entries), (entry) => {
      if (entry === undefined) return 0;
      const { member, score } = entry;
      const tail = memberKeySuffix(member);
      const sortKey = encodeSortableScore(score) + tail;
      tx.reserve(joinKey(this.#members, tail), SCORE_BYTES).writeDoubleLE(score + 0);
      tx.put(joinKey(this.#order, sortKey), encodeMemberRowValue(member));
      if (this.collection.count++ % BUILT_BLOCK_MEMBERS === 0)
        starts.push(last === "" ? "" : sortKey.slice(0, commonPrefixLength(last, sortKey) + 1));
      last = sortKey;
      return FILLED_MEMBER_BYTES + 2 * member.length;
    });
    this.#ranks.build(starts);
    yield* this.#ranks.saveNodes(tx);
  }

  /**
   * Removes members of consecutive ranks, given by their sort keys in the order of the ranks. Their
   * order rows are one range, except that a group of tied members at either end may remain in part.
   */
  *removeConsecutive(tx: Transaction, sortKeys: readonly Key[]): Steps<void> {
    const ends = [sortKeys[0], sortKeys.at(-1)].map((sortKey) => sortKey?.slice(0, TIE_BYTES));
    let lowest = sortKeyUpperBound;
    let highest = "";
    this.#ranks.applyHeadDelta();
    yield* forEachInSteps(sortKeys, (sortKey) => {
      tx.delete(this.#members + sortKey.slice(SCORE_BYTES));
      if (ends.includes(sortKey.slice(0, TIE_BYTES))) tx.delete(this.#order + sortKey);
      else {
        if (sortKey < lowest) lowest = sortKey;
        if (sortKey > highest) highest = sortKey;
      }
      this.collection.count--;
      this.#ranks.count(sortKey, -1);
      return sortKey.length;
    });
    if (highest !== "") tx.deleteRange(this.#order + lowest, `${this.#order}${highest}\0`);
  }

  /**
   * Returns the lowest member from the header's cache, for a pop. If it returns undefined, use
   * read().
   */
  peekCachedLowest(): ScoredMember | undefined {
    if (this.size <= RANK_BLOCK_MEMBERS_MAX) return undefined;
    const { first } = this.#ranks;
    // Refill from the last cached key, so that the scan does not step over rows deleted by earlier
    // pops.
    const left = first.isNearlyEmpty
      ? first.fill(this.#sortKeysFrom(first.lowest ?? ""))
      : undefined;
    const sortKey = first.lowest ?? left;
    if (sortKey === undefined || sortKey.length >= LONG_MEMBER_BYTES_MIN) return undefined;
    return { member: sortKey.slice(SCORE_BYTES), score: decodeSortableScore(sortKey, 0) };
  }

  save(tx: Transaction, event: string): void {
    this.#index?.save(tx);
    this.collection.save(tx, event);
  }

  /** Returns the bound just before or just after a member, which need not exist. */
  boundAt({ member, score }: ScoredMember, side: "before" | "after"): Key {
    if (member.length < LONG_MEMBER_BYTES_MIN) {
      return encodeSortableScore(score) + member + (side === "after" ? "\0" : "");
    }
    const head = encodeSortableScore(score) + member.slice(0, LONG_MEMBER_BYTES_MIN);
    for (const [row, tied] of this.#tied(this.#order + head)) {
      if (side === "after" ? tied > member : tied >= member) return row.slice(this.#order.length);
    }
    return keyAfterPrefix(head) as Key;
  }

  /** Returns the number of members before a bound. */
  *rankOf(bound: Key): Steps<number> {
    if (bound === "") return 0;
    if (bound === sortKeyUpperBound) return this.size;
    const { start, rank } = this.#ranks.blockOf(bound);
    return rank + (yield* withoutStops(this.#rows({ start, end: bound }))).length;
  }

  /** Returns a member's rank and score, or undefined if it is not in the set. */
  *findRank(member: Key, reverse: boolean): Steps<{ rank: number; score: number } | undefined> {
    const score = this.scoreOf(member);
    if (score === undefined) return undefined;
    const rank = yield* this.rankOf(this.boundAt({ member, score }, "before"));
    return { rank: reverse ? this.size - 1 - rank : rank, score };
  }

  *countIn({ start, end }: SortKeyRange): Steps<number> {
    return start < end ? (yield* this.rankOf(end)) - (yield* this.rankOf(start)) : 0;
  }

  /**
   * Yields the members of a slice, and undefined among many deleted rows, so that the caller can
   * pause. The caller may remove members during the iteration.
   */
  *read(slice: SortedSetSlice): Generator<ScoredMember | undefined> {
    const isNear = slice.skip < RANK_BLOCK_MEMBERS_MAX;
    const near = isNear ? slice : yield* stepsAsStops(this.#afterSkip(slice));
    const limit = Math.min(near.skip + near.limit, this.size);
    const memberAt = this.#order.length + SCORE_BYTES;
    let tied: ReadonlyMap<Key, Key> | undefined;
    let { skip } = near;
    for (const found of this.#rows(near.places, { reverse: near.reverse, limit })) {
      if (found === undefined) yield undefined;
      if (found === undefined || skip-- > 0) continue;
      const row = found[0];
      const value = found[1];
      if (value.length > 0 && tied?.has(row) !== true) {
        tied = this.#tied(row.slice(0, memberAt + LONG_MEMBER_BYTES_MIN));
      }
      const member = value.length > 0 ? (tied?.get(row) as Key) : row.slice(memberAt);
      yield { member, score: decodeSortableScore(row, this.#order.length) };
    }
  }

  all(): Iterable<ScoredMember | undefined> {
    return this.read({ places: fullSortKeyRange, reverse: false, skip: 0, limit: this.size });
  }

  /** Returns the member at `rank`, which must be within the set. */
  *at(rank: number, reverse = false): Steps<ScoredMember> {
    const slice = { places: fullSortKeyRange, reverse, skip: rank, limit: 1 };
    const [found] = yield* withoutStops(this.read(slice));
    return found as ScoredMember;
  }

  /** Returns one ZSCAN page. Pages are in member order, so score changes do not disturb a scan. */
  page(from: Key, limit: number): MemberPage<ScoredMember> {
    const start = this.#members;
    const { rows, next } = readRowPage(this.#view, start, { from, limit });
    const items = rows.map(([row, value]) => {
      const score = asBuffer(value).readDoubleLE(0);
      const tail = row.slice(start.length);
      const isLong = tail.length > LONG_MEMBER_BYTES_MIN;
      const long = isLong
        ? this.#view.get(this.#order + encodeSortableScore(score) + tail)
        : undefined;
      return { member: long === undefined ? tail : keyFromBytes(long), score };
    });
    return { items, next };
  }

  /** Returns up to `count` distinct random members. A negative count allows repeats. */
  sample(count: number, random: Random): Steps<ScoredMember[]> {
    const { size } = this;
    const all = () => this.all();
    const draw = () => this.at(random.below(size));
    return randomSample({ size, all, draw, memberOf: ({ member }) => member }, count, random);
  }

  get #ranks(): RankIndex {
    return (this.#index ??= new RankIndex(this.#view, this.collection));
  }

  #removeSortKey(tx: Transaction, sortKey: Key): void {
    tx.delete(this.#order + sortKey);
    this.collection.count--;
    this.#ranks.count(sortKey, -1);
  }

  /**
   * Uses the rank index to turn a long skip into a narrower range that selects the same members.
   */
  *#afterSkip({
    places: { start, end },
    reverse,
    skip,
    limit,
  }: SortedSetSlice): Steps<SortedSetSlice> {
    const sortKeyRange = reverse
      ? { start, end: yield* this.#sortKeyAt((yield* this.rankOf(end)) - skip) }
      : { start: yield* this.#sortKeyAt((yield* this.rankOf(start)) + skip), end };
    return { places: sortKeyRange, reverse, skip: 0, limit };
  }

  *#sortKeyAt(rank: number): Steps<Key> {
    if (rank <= 0) return "";
    if (rank >= this.size) return sortKeyUpperBound;
    const { start, rank: first } = this.#ranks.blockOf(rank);
    const limit = rank - first + 1;
    const rows = yield* withoutStops(this.#rows({ start, end: sortKeyUpperBound }, { limit }));
    return rows.at(-1)?.[0].slice(this.#order.length) ?? sortKeyUpperBound;
  }

  /** Yields the sort keys from `start` on, but ends early among many deleted rows. */
  *#sortKeysFrom(start: Key): Generator<Key> {
    for (const row of this.#rows({ start, end: sortKeyUpperBound })) {
      if (row === undefined) return;
      yield row[0].slice(this.#order.length);
    }
  }

  #rows({ start, end }: SortKeyRange, options?: RangeScanOptions): Iterable<Row | undefined> {
    const span = { start: this.#order + start, end: this.#order + end };
    return start < end ? rangeWithStops(this.#view, span, options) : [];
  }

  /**
   * Sorts long members with the same score and first bytes, whose rows are in hash order. Maps each
   * row to the member that belongs at its position.
   */
  #tied(prefix: Key): ReadonlyMap<Key, Key> {
    const limit = new ResultSizeLimiter();
    const rows: Key[] = [];
    const members: Key[] = [];
    for (const [row, value] of this.#view.range(prefix, keyAfterPrefix(prefix))) {
      const member = keyFromBytes(value);
      limit.add(member.length);
      rows.push(row);
      members.push(member);
    }
    members.sort(compareKeys);
    return new Map(rows.map((row, at) => [row, members[at] as Key]));
  }
}
