/** The operations on lists, as in Redis 7. A negative index counts from the right end. */
import type { Key } from "../../../base/key.ts";
import { finishSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { ValueSearch } from "../../../store/value-search.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { keyTypeCodes } from "../header.ts";
import { copyRemainder } from "../hidden-collections.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import { KeyCommandError, noSuchKeyMessage } from "../key-error.ts";
import type { KeyOperationContext } from "../keys.ts";
import { collectInSteps, ResultSizeLimiter } from "../result-limit.ts";
import { List } from "./list.ts";
import type { ListIndexRange } from "./list-run-tree.ts";

export type ListEnd = "left" | "right";

/** A range of list indexes that includes both `start` and `stop`. */
export interface ListRange {
  readonly key: Key;
  readonly start: number;
  readonly stop: number;
}

interface Element {
  readonly key: Key;
  readonly value: Uint8Array;
}

const type = keyTypeCodes.list;
/** An upper bound on the size of a new list's header, excluding its key. */
const NEW_HEADER_BYTES = 128;
/**
 * The bytes by which removing elements from the middle of a list may grow its order index
 * (list-run-tree.ts).
 */
const GAP_BYTES = 192;
/** LREM copies the remaining elements in steps if it would leave more gaps than this. */
const GAPS_MAX = 8192;
const STEP_GAPS = 64;

/** Implements LLEN. */
export function listLength(view: ReadView, keys: KeyOperationContext, key: Key): number {
  return CollectionKeyHandle.read(view, keys, { key, type })?.count ?? 0;
}

/** Implements LINDEX. */
export function getElement(
  view: ReadView,
  keys: KeyOperationContext,
  { key, index }: { readonly key: Key; readonly index: number },
): Uint8Array | undefined {
  const list = readList(view, keys, key);
  const at = list && indexIn(list, index);
  return at === undefined ? undefined : list?.get(at);
}

/** Implements LRANGE. */
export function getElements(
  view: ReadView,
  keys: KeyOperationContext,
  range: ListRange,
): Steps<Uint8Array[]> {
  const list = readList(view, keys, range.key);
  return collectInSteps(list?.values(spanIn(list, range), false) ?? [], (value) => value.length);
}

export interface ListSearchRequest {
  readonly value: Uint8Array;
  /**
   * The number of the first match to return, starting at 1. A negative rank searches from the
   * right.
   */
  readonly rank: number;
  /** The maximum number of matches to return. For this and `comparedMax`, 0 means no limit. */
  readonly count: number;
  readonly comparedMax: number;
}

/** Implements LPOS. Returns the indexes of the matches. */
export function* findElementIndexes(
  view: ReadView,
  keys: KeyOperationContext,
  search: ListSearchRequest & Element,
): Steps<number[]> {
  const list = readList(view, keys, search.key);
  return list === undefined ? [] : yield* findMatches(list, search);
}

export interface ListPushRequest {
  readonly key: Key;
  readonly end: ListEnd;
  readonly values: readonly Uint8Array[];
  readonly onlyIfExists?: boolean;
}

/** Implements LPUSH, RPUSH, LPUSHX and RPUSHX. Returns the new length. */
export function pushElements(
  tx: Transaction,
  keys: KeyOperationContext,
  push: ListPushRequest,
): number {
  const list = openList(tx, keys, push.key);
  if (push.values.length > 0 && (list.length > 0 || push.onlyIfExists !== true)) {
    pushTo(tx, list, push);
  }
  return list.length;
}

/** Works like pushElements(), for many values. */
export function* pushElementsInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, end, values, onlyIfExists }: ListPushRequest,
): Steps<number> {
  const list = openList(tx, keys, key);
  if (values.length === 0 || (list.length === 0 && onlyIfExists === true)) return list.length;
  yield* inBatches(values, (batch) => insertAtEnd(tx, list, { end, values: batch }));
  list.save(tx, pushEvent(end));
  return list.length;
}

export interface ListPopRequest {
  readonly key: Key;
  readonly end: ListEnd;
  readonly count: number;
}

/** Implements LPOP and RPOP. Returns undefined if the key does not exist. */
export function popElements(
  tx: Transaction,
  keys: KeyOperationContext,
  pop: ListPopRequest,
): Uint8Array[] | undefined {
  if (pop.count !== 1) return finishSteps(popElementsInSteps(tx, keys, pop));
  const list = findList(tx, keys, pop.key);
  if (list === undefined) return undefined;
  const span = spanAt(list, pop.end, 1);
  const value = list.get(span.from);
  list.remove(tx, span);
  list.save(tx, popEvent(pop.end));
  return [value];
}

export function* popElementsInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, end, count }: ListPopRequest,
): Steps<Uint8Array[] | undefined> {
  const list = findList(tx, keys, key);
  if (list === undefined) return undefined;
  if (count === 0) return [];
  const span = spanAt(list, end, count);
  const values = yield* collectInSteps(list.values(span, end === "right"), ({ length }) => length);
  yield* list.removeInSteps(tx, span);
  list.save(tx, popEvent(end));
  return values;
}

export interface ListMoveRequest {
  readonly source: Key;
  readonly destination: Key;
  readonly from: ListEnd;
  readonly to: ListEnd;
}

/** Implements LMOVE. Returns the moved element, or undefined if the source does not exist. */
export function moveElement(
  tx: Transaction,
  keys: KeyOperationContext,
  move: ListMoveRequest,
): Uint8Array | undefined {
  const { destination: key } = move;
  const source = findList(tx, keys, move.source);
  if (source === undefined) return undefined;
  const destination = key === move.source ? source : openList(tx, keys, key);
  const span = spanAt(source, move.from, 1);
  const value = source.get(span.from);
  // Allow this on a full disk, because consumers of reliable queues move an element before deleting
  // it.
  tx.useReserve(key.length + NEW_HEADER_BYTES);
  tx.consume(key.length + NEW_HEADER_BYTES + value.length);
  source.remove(tx, span);
  pushTo(tx, destination, { key, end: move.to, values: [value] });
  source.save(tx, popEvent(move.from));
  return value;
}

/** Implements LSET. */
export function setElement(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, index, value }: Element & { readonly index: number },
): void {
  const list = findList(tx, keys, key);
  if (list === undefined) throw new KeyCommandError(noSuchKeyMessage);
  const at = indexIn(list, index);
  if (at === undefined) throw new KeyCommandError("ERR index out of range");
  list.set(tx, at, value);
  list.save(tx, "lset");
}

/**
 * Implements LINSERT. Returns the new length, 0 if the key is missing, or -1 if the pivot is
 * missing.
 */
export function* insertElement(
  tx: Transaction,
  keys: KeyOperationContext,
  insertion: Element & { readonly pivot: Uint8Array; readonly isAfter: boolean },
): Steps<number> {
  const list = findList(tx, keys, insertion.key);
  if (list === undefined) return 0;
  const search = { value: insertion.pivot, rank: 1, count: 1, comparedMax: 0 };
  const [index] = yield* findMatches(list, search);
  if (index === undefined) return -1;
  list.insert(tx, insertion.isAfter ? index + 1 : index, [insertion.value]);
  list.save(tx, "linsert");
  return list.length;
}

/**
 * Implements LREM. Returns the number removed. A negative count starts at the right; 0 removes all.
 */
export function* removeElements(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, value, count }: Element & { readonly count: number },
): Steps<number> {
  const collection = CollectionKeyHandle.find(tx, keys, { key, type });
  if (collection === undefined) return 0;
  const list = new List(tx, collection);
  const search = { value, rank: count < 0 ? -1 : 1, count: Math.abs(count), comparedMax: 0 };
  const spans: { from: number; to: number }[] = [];
  const limit = new ResultSizeLimiter();
  const gapsMax = tx.hide === undefined ? Number.POSITIVE_INFINITY : GAPS_MAX;
  const matched = { from: list.length, to: 0 };
  const removed = yield* forEachMatch(list, search, (index) => {
    matched.from = Math.min(matched.from, index);
    matched.to = Math.max(matched.to, index + 1);
    // A copy needs no spans, which could exceed the memory limit.
    if (spans.length > gapsMax) return;
    const last = spans.at(-1);
    if (last?.to === index) last.to++;
    else if (last?.from === index + 1) last.from--;
    else {
      limit.add(0);
      spans.push({ from: index, to: index + 1 });
    }
  });
  if (removed === 0) return 0;
  if (spans.length > gapsMax) {
    const rest = new List(tx, collection.successor(tx));
    yield* copyRemainder(tx, fillList(tx, rest, valuesExcept(list, value, matched)));
    collection.clear(tx);
    rest.save(tx, "lrem");
    return removed;
  }
  // Remove from right to left, so that the remaining indexes stay valid.
  if (count >= 0) spans.reverse();
  for (const [done, span] of spans.entries()) {
    yield* list.removeInSteps(tx, span);
    if ((done + 1) % STEP_GAPS === 0) yield* list.saveOrderAndPause(tx);
  }
  tx.useReserve(GAP_BYTES * spans.length);
  list.save(tx, "lrem");
  return removed;
}

/** Yields all elements, but undefined for those within the span that equal `value`. */
function* valuesExcept(
  list: List,
  value: Uint8Array,
  { from, to }: ListIndexRange,
): Generator<Uint8Array | undefined> {
  const search = new ValueSearch(value);
  let index = 0;
  for (const element of list.values({ from: 0, to: list.length }, false)) {
    yield index >= from && index < to && search.matches(element) ? undefined : element;
    index++;
  }
}

/** Implements LTRIM. Keeps only the range. */
export function trimList(tx: Transaction, keys: KeyOperationContext, range: ListRange): void {
  finishSteps(trimListInSteps(tx, keys, range));
}

export function* trimListInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  range: ListRange,
): Steps<void> {
  const list = findList(tx, keys, range.key);
  if (list === undefined) return;
  const { from, to } = spanIn(list, range);
  if (to < list.length) yield* list.removeInSteps(tx, { from: to, to: list.length });
  if (from > 0) yield* list.removeInSteps(tx, { from: 0, to: from });
  list.save(tx, "ltrim");
}

/** Appends values to a list. The caller saves it. Undefined only counts toward a step. */
export function fillList(
  tx: Transaction,
  list: List,
  values: Iterable<Uint8Array | undefined>,
): Steps<void> {
  return inBatches(values, (batch) => list.insert(tx, list.length, batch));
}

/** Passes the values of each step to `store`. */
function* inBatches(
  values: Iterable<Uint8Array | undefined>,
  store: (batch: Uint8Array[]) => void,
): Steps<void> {
  const meter = new StepMeter();
  const batch: Uint8Array[] = [];
  for (const value of values) {
    if (value !== undefined) batch.push(value);
    if (!meter.add(value?.length ?? 0)) continue;
    if (batch.length > 0) store(batch.splice(0));
    yield;
  }
  if (batch.length > 0) store(batch);
}

export function readList(view: ReadView, keys: KeyOperationContext, key: Key): List | undefined {
  const collection = CollectionKeyHandle.read(view, keys, { key, type });
  return collection && new List(view, collection);
}

function findList(tx: Transaction, keys: KeyOperationContext, key: Key): List | undefined {
  const collection = CollectionKeyHandle.find(tx, keys, { key, type });
  return collection && new List(tx, collection);
}

function openList(tx: Transaction, keys: KeyOperationContext, key: Key): List {
  return new List(tx, CollectionKeyHandle.open(tx, keys, { key, type }));
}

function pushTo(tx: Transaction, list: List, push: ListPushRequest): void {
  insertAtEnd(tx, list, push);
  list.save(tx, pushEvent(push.end));
}

function insertAtEnd(
  tx: Transaction,
  list: List,
  { end, values }: Pick<ListPushRequest, "end" | "values">,
): void {
  if (end === "right") list.insert(tx, list.length, values);
  else list.insert(tx, 0, values.length === 1 ? values : values.toReversed());
}

function pushEvent(end: ListEnd): string {
  return end === "left" ? "lpush" : "rpush";
}

function popEvent(end: ListEnd): string {
  return end === "left" ? "lpop" : "rpop";
}

function* findMatches(list: List, search: ListSearchRequest): Steps<number[]> {
  const limit = new ResultSizeLimiter();
  const indexes: number[] = [];
  yield* forEachMatch(list, search, (index) => {
    limit.add(0);
    indexes.push(index);
  });
  return indexes;
}

/** Calls `visit` with the index of each match, and returns the number of matches. */
function* forEachMatch(
  list: List,
  search: ListSearchRequest,
  visit: (index: number) => void,
): Steps<number> {
  const { value, rank, count, comparedMax } = search;
  const reverse = rank < 0;
  const span = spanAt(list, reverse ? "right" : "left", comparedMax || list.length);
  let found = 1 - Math.abs(rank);
  const visitRanked = (index: number): boolean => {
    if (++found <= 0) return true;
    visit(index);
    return found !== count;
  };
  yield* list.search(span, { value, reverse, visit: visitRanked });
  return Math.max(0, found);
}

function indexIn({ length }: List, index: number): number | undefined {
  const at = index < 0 ? length + index : index;
  return at >= 0 && at < length ? at : undefined;
}

function spanIn({ length }: List, { start, stop }: ListRange): ListIndexRange {
  const from = Math.max(0, start < 0 ? length + start : start);
  const to = Math.min(length, (stop < 0 ? length + stop : stop) + 1);
  return from < to ? { from, to } : { from: 0, to: 0 };
}

/** Returns the index range of up to `count` elements at one end of the list. */
function spanAt({ length }: List, end: ListEnd, count: number): ListIndexRange {
  const taken = Math.min(count, length);
  return end === "left" ? { from: 0, to: taken } : { from: length - taken, to: length };
}
