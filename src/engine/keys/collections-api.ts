/** Lists, sets and sorted sets for users of the library. A missing key is an empty collection. */
import type { Bytes, Value } from "./zmap-api.ts";

/** Options of take() and wait(). In a transaction, these functions return without waiting. */
export interface KeyWaitOptions {
  /** The longest time to wait. Default: no limit. */
  readonly waitMs?: number;
  /** Aborting this signal rejects the call, unless an element is already being removed. */
  readonly signal?: AbortSignal | undefined;
}

/** Operations on lists, named like the methods of an array. Index -1 is the last element. */
export interface ListScope {
  /** Appends values and returns the new length. */
  push(key: Bytes, ...values: Value[]): number;
  /** Inserts values at the start, in the given order, and returns the new length. */
  unshift(key: Bytes, ...values: Value[]): number;
  /** Removes and returns the last element. */
  pop(key: Bytes): Buffer | undefined;
  /** Removes and returns the first element. */
  shift(key: Bytes): Buffer | undefined;
  /** Like shift(), but waits for an element. Returns undefined after `waitMs`. */
  take(key: Bytes, options?: KeyWaitOptions): Buffer | undefined;
  /** Waits until the list has an element, and leaves it there. Returns false after `waitMs`. */
  wait(key: Bytes, options?: KeyWaitOptions): boolean;
  /** Returns the number of elements. */
  length(key: Bytes): number;
  /** Returns the element at an index. */
  at(key: Bytes, index: number): Buffer | undefined;
  /** Replaces the element at an index. Fails if there is no such element. */
  set(key: Bytes, index: number, value: Value): void;
  /** Returns the elements from `start` to `stop`, both included. Default: all. */
  range(key: Bytes, start?: number, stop?: number): Buffer[];
  /** Keeps only the elements from `start` to `stop`, both included. */
  trim(key: Bytes, start: number, stop: number): void;
  /**
   * Removes the elements that equal `value` and returns their number. A positive `count` removes
   * at most that many from the start, a negative one from the end. Default: 0, which removes all.
   */
  remove(key: Bytes, value: Value, count?: number): number;
}

/** A page of the members of a set. */
export interface SetPageOptions {
  /** The last member of the previous page. It need not exist any more. */
  readonly after?: Value | undefined;
  readonly limit?: number;
}

/** Operations on sets. */
export interface SetScope {
  /** Adds members and returns how many of them are new. */
  add(key: Bytes, ...members: Value[]): number;
  /** Deletes members and returns how many of them existed. */
  delete(key: Bytes, ...members: Value[]): number;
  /** Returns whether the set has the member. */
  has(key: Bytes, member: Value): boolean;
  /** Returns the number of members. */
  size(key: Bytes): number;
  /** Returns all members or a page of them, in an arbitrary but stable order. */
  members(key: Bytes, options?: SetPageOptions): Buffer[];
}

/** A member of a sorted set and its score. */
export interface SortedEntry<Member = Buffer> {
  readonly member: Member;
  readonly score: number;
}

/** Conditions of add() and addMany(). */
export interface SortedAddOptions {
  /** Only adds members ("absent"), or only updates their scores ("present"). */
  readonly only?: "absent" | "present";
  /** Updates a score only if the new one is greater, or less. New members are still added. */
  readonly onlyIf?: "greater" | "less";
}

/** A range of scores. A score must satisfy all given bounds. */
export interface ScoreBounds {
  readonly gt?: number;
  readonly gte?: number;
  readonly lt?: number;
  readonly lte?: number;
}

/** The members that range() returns. Without bounds, `offset` is the rank of the first one. */
export interface SortedRangeOptions extends ScoreBounds {
  /** Starts at the highest score. */
  readonly reverse?: boolean;
  /** Skips this many members, in logarithmic time. */
  readonly offset?: number;
  readonly limit?: number;
}

/** Operations on sorted sets. Members are ordered by score, and then by their bytes. */
export interface SortedScope {
  /** Adds a member or updates its score. Returns whether it was added. */
  add(key: Bytes, entry: SortedEntry<Value>, options?: SortedAddOptions): boolean;
  /** Like add() for several members. Returns how many were added. */
  addMany(key: Bytes, entries: readonly SortedEntry<Value>[], options?: SortedAddOptions): number;
  /** Adds `by` (default 1) to a score and returns the result. A missing member has score 0. */
  increment(key: Bytes, member: Value, by?: number): number;
  /** Returns the score of a member. */
  score(key: Bytes, member: Value): number | undefined;
  /** Returns the position of a member: 0 for the lowest score, or with `reverse` the highest. */
  rank(key: Bytes, member: Value, options?: { readonly reverse?: boolean }): number | undefined;
  /** Returns the number of members. */
  size(key: Bytes): number;
  /** Returns the number of members within the bounds. */
  count(key: Bytes, bounds: ScoreBounds): number;
  /** Returns members in order, selected by score, by rank or both. Default: all. */
  range(key: Bytes, options?: SortedRangeOptions): SortedEntry[];
  /** Deletes members and returns how many of them existed. */
  delete(key: Bytes, ...members: Value[]): number;
  /** Deletes the members within the bounds and returns their number. One bound is required. */
  deleteByScore(key: Bytes, bounds: ScoreBounds): number;
  /** Deletes the ranks from `start` to `stop`, both included; -1 is the highest rank. */
  deleteByRank(key: Bytes, start: number, stop: number): number;
  /** Removes and returns the member with the lowest score. */
  popMin(key: Bytes): SortedEntry | undefined;
  /** Removes and returns the member with the highest score. */
  popMax(key: Bytes): SortedEntry | undefined;
  /** Like popMin(), but waits for a member. Returns undefined after `waitMs`. */
  take(key: Bytes, options?: KeyWaitOptions): SortedEntry | undefined;
  /** Waits until the set has a member, and leaves it there. Returns false after `waitMs`. */
  wait(key: Bytes, options?: KeyWaitOptions): boolean;
}
