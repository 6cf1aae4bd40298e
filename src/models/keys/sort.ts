/** SORT: the elements of a list, set or sorted set, ordered by themselves or by other keys. */
import { must } from "../../base/assert.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps, sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { CollectionKeyHandle } from "./collection.ts";
import { deleteKey } from "./generic.ts";
import { getHashField } from "./hashes.ts";
import { keyTypeFromHeader, keyTypeCodes } from "./header.ts";
import { KeyCommandError } from "./key-error.ts";
import { findLiveKeyHeader } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import { List } from "./lists/list.ts";
import { ResultSizeLimiter } from "./result-limit.ts";
import { collectMembersWithinLimit, readSet } from "./sets/sets.ts";
import { parseScore } from "./sorted/scores.ts";
import { fullSortKeyRange } from "./sorted/sorted-set.ts";
import { readSortedSet } from "./sorted/sorted-sets.ts";
import { getStrings } from "./strings.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import { fillList } from "./lists/lists.ts";

/** In a pattern, the element replaces the first `*`, and `->field` names a field of a hash. */
export interface SortRequest {
  readonly key: Key;
  /** The BY pattern, which names the keys to sort by. Without a `*`, nothing is sorted. */
  by: string | undefined;
  /** The GET patterns, which name the values to return. `#` is the element itself. */
  readonly get: string[];
  offset: number;
  /** The maximum number of elements to return. A negative count means no limit. */
  count: number;
  isDescending: boolean;
  isAlphabetic: boolean;
  /** A set is sorted even if `by` says not to, as Redis does for STORE and scripts. */
  ordersSets: boolean;
}

type Found = Key | undefined;

export function* sortElements(
  view: ReadView,
  keys: KeyOperationContext,
  request: SortRequest,
): Steps<Found[]> {
  const { by = "#", offset, count, get } = request;
  const isSorted = request.by?.includes("*") ?? true;
  const elements = yield* elementsOf(view, keys, request);
  const ordered = isSorted ? yield* sorted(elements, lookup(view, keys, by), request) : elements;
  const getters = (get.length === 0 ? ["#"] : get).map((each) => lookup(view, keys, each));
  const results: Found[] = [];
  const limit: ResultSizeLimiter = new ResultSizeLimiter();
  const meter = new StepMeter();
  let skipped = 0;
  let taken = 0;
  for (const element of ordered) {
    if (meter.add(element?.length ?? 0)) yield;
    if (element === undefined || skipped++ < offset) continue;
    if (taken++ === count) break;
    for (const getter of getters) {
      const value = getter(element);
      limit.add(value?.length ?? 0);
      results.push(value);
      if (meter.add(value?.length ?? 0)) yield;
    }
  }
  return results;
}

/**
 * Implements SORT … STORE, which replaces `key` with a list of the results. Returns their number.
 */
export function* sortAndStore(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { request, key }: { readonly request: SortRequest; readonly key: Key },
): Steps<number> {
  const values = yield* sortElements(tx, keys, request);
  if (values.length === 0) deleteKey(tx, keys, key);
  else {
    const collection = CollectionKeyHandle.hidden(tx, keys, { key, type: keyTypeCodes.list });
    const list = new List(tx, collection);
    yield* fillList(
      tx,
      list,
      mapLazily(values, (value) => keyToBytes(value ?? "")),
    );
    collection.removeOldValue(tx);
    list.save(tx, "sortstore");
  }
  return values.length;
}

/**
 * Returns the key's elements in the order that SORT returns them when BY disables sorting, and
 * undefined among many deleted rows.
 */
function* elementsOf(
  view: ReadView,
  keys: KeyOperationContext,
  request: SortRequest,
): Steps<Iterable<Key | undefined>> {
  const { key, isDescending: reverse } = request;
  const header = findLiveKeyHeader(view, keys, key);
  const type = header && keyTypeFromHeader(header);
  if (type === keyTypeCodes.set) {
    const members = yield* collectMembersWithinLimit(must(readSet(view, keys, key)).members());
    if (!request.ordersSets) return members;
    return yield* sortInSteps(members, (a, b) => (reverse ? compare(b, a) : compare(a, b)));
  }
  if (type === keyTypeCodes.zset) {
    const set = must(readSortedSet(view, keys, key));
    const all = { places: fullSortKeyRange, reverse, skip: 0, limit: set.size };
    return mapLazily(set.read(all), (entry) => entry?.member);
  }
  const list = CollectionKeyHandle.read(view, keys, { key, type: keyTypeCodes.list });
  const values = list && new List(view, list).values({ from: 0, to: list.count }, reverse);
  return mapLazily(values ?? [], keyFromBytes);
}

function* sorted(
  elements: Iterable<Key | undefined>,
  weigh: (element: Key) => Found,
  { isAlphabetic, isDescending }: SortRequest,
): Steps<Iterable<Key>> {
  const limit = new ResultSizeLimiter();
  const items: { readonly element: Key; readonly number: number; readonly text: Key }[] = [];
  yield* forEachInSteps(elements, (element) => {
    if (element === undefined) return 0;
    const weight = weigh(element);
    const bytes = element.length + (weight?.length ?? 0);
    limit.add(bytes);
    if (!isAlphabetic) items.push({ element, number: numberOf(weight ?? ""), text: "" });
    // A missing weight comes before an empty one.
    else items.push({ element, number: weight === undefined ? 0 : 1, text: weight ?? "" });
    return bytes;
  });
  const ordered = yield* sortInSteps(items, (a, b) => {
    return a.number - b.number || compare(a.text, b.text) || compare(a.element, b.element);
  });
  if (isDescending) ordered.reverse();
  return mapLazily(ordered, ({ element }) => element);
}

function* mapLazily<T, U>(items: Iterable<T>, convert: (item: T) => U): Generator<U> {
  for (const item of items) yield convert(item);
}

function compare(a: Key, b: Key): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

function numberOf(text: string): number {
  const number = text === "" ? 0 : parseScore(text.replace(/^[\t-\r ]+/, ""));
  if (!Number.isNaN(number)) return number;
  throw new KeyCommandError("ERR One or more scores can't be converted into double");
}

/**
 * Returns a function that reads an element's value for a BY or GET pattern. A key of the wrong type
 * counts as missing.
 */
function lookup(
  view: ReadView,
  keys: KeyOperationContext,
  pattern: string,
): (element: Key) => Found {
  if (pattern === "#") return (element) => element;
  const star = pattern.indexOf("*");
  if (star < 0) return () => undefined;
  const arrow = pattern.indexOf("->", star);
  const name = arrow < 0 ? "" : pattern.slice(arrow + 2);
  const suffix = pattern.slice(star + 1, name === "" ? undefined : arrow);
  const read = (key: Key): Buffer | undefined => {
    if (name === "") return getStrings(view, keys, [key])[0];
    const header = findLiveKeyHeader(view, keys, key);
    const isHash = header !== undefined && keyTypeFromHeader(header) === keyTypeCodes.hash;
    return isHash ? getHashField(view, keys, { key, name }) : undefined;
  };
  return (element) => read(pattern.slice(0, star) + element + suffix)?.toString("latin1");
}
