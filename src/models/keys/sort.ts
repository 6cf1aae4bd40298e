/** SORT: the elements of a list, set or sorted set, ordered by themselves or by other keys. */
import { must } from "../../base/assert.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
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

export function sortElements(
  view: ReadView,
  keys: KeyOperationContext,
  request: SortRequest,
): Found[] {
  const { by = "#", offset, count, get } = request;
  const isSorted = request.by?.includes("*") ?? true;
  const elements = elementsOf(view, keys, request);
  const ordered = isSorted ? sorted(elements, lookup(view, keys, by), request) : elements;
  const getters = (get.length === 0 ? ["#"] : get).map((each) => lookup(view, keys, each));
  const results: Found[] = [];
  const limit: ResultSizeLimiter = new ResultSizeLimiter();
  let skipped = 0;
  let taken = 0;
  for (const element of ordered) {
    if (skipped++ < offset) continue;
    if (taken++ === count) break;
    for (const getter of getters) {
      const value = getter(element);
      limit.add(value?.length ?? 0);
      results.push(value);
    }
  }
  return results;
}

/**
 * Implements SORT … STORE, which replaces `key` with a list of the results. Returns their number.
 */
export function sortAndStore(
  tx: Transaction,
  keys: KeyOperationContext,
  { request, key }: { readonly request: SortRequest; readonly key: Key },
): number {
  const values = sortElements(tx, keys, request).map((value) => keyToBytes(value ?? ""));
  if (values.length === 0) deleteKey(tx, keys, key);
  else {
    const list = new List(
      tx,
      CollectionKeyHandle.replacing(tx, keys, { key, type: keyTypeCodes.list }),
    );
    list.insert(tx, 0, values);
    list.save(tx, "sortstore");
  }
  return values.length;
}

/** Yields the key's elements in the order that SORT returns them when BY disables sorting. */
function* elementsOf(
  view: ReadView,
  keys: KeyOperationContext,
  request: SortRequest,
): Generator<Key> {
  const { key, isDescending: reverse } = request;
  const header = findLiveKeyHeader(view, keys, key);
  const type = header && keyTypeFromHeader(header);
  if (type === keyTypeCodes.set) {
    const members = collectMembersWithinLimit(must(readSet(view, keys, key)).members());
    if (request.ordersSets) members.sort((a, b) => (reverse ? compare(b, a) : compare(a, b)));
    yield* members;
  } else if (type === keyTypeCodes.zset) {
    const set = must(readSortedSet(view, keys, key));
    const all = { places: fullSortKeyRange, reverse, skip: 0, limit: set.size };
    for (const { member } of set.read(all)) yield member;
  } else {
    const list = CollectionKeyHandle.read(view, keys, { key, type: keyTypeCodes.list });
    const values = list && new List(view, list).values({ from: 0, to: list.count }, reverse);
    for (const value of values ?? []) yield keyFromBytes(value);
  }
}

function sorted(
  elements: Iterable<Key>,
  weigh: (element: Key) => Found,
  { isAlphabetic, isDescending }: SortRequest,
): Key[] {
  const limit = new ResultSizeLimiter();
  const items = Array.from(elements, (element) => {
    const weight = weigh(element);
    limit.add(element.length + (weight?.length ?? 0));
    if (!isAlphabetic) return { element, number: numberOf(weight ?? ""), text: "" };
    // A missing weight comes before an empty one.
    return { element, number: weight === undefined ? 0 : 1, text: weight ?? "" };
  });
  items.sort((a, b) => {
    return a.number - b.number || compare(a.text, b.text) || compare(a.element, b.element);
  });
  if (isDescending) items.reverse();
  return items.map(({ element }) => element);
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
