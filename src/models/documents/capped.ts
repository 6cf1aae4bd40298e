/**
 * Capped buckets keep their documents in insertion order, and each insert evicts the oldest
 * documents beyond the limits. Every document has a position. A row of kind 12 maps the position to
 * the document, and a row of kind 13 maps it back. The row of kind 13 without an id key stores the
 * state:
 *
 *   u48 lowest possible position, u48 next position, u48 old documents, their lowest id key
 *
 * "Old" documents were written by versions that had no positions. They precede all other documents,
 * in id order. A bucket without a state row has only old documents, so no migration is needed.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { keyFromBytes, keyToBytes, encodeKeyU48, readKeyU48 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import { indexDirectionOf } from "./bucket.ts";
import { readBucketTotals } from "./bucket-totals.ts";
import type { BucketTotals } from "./bucket-totals.ts";
import {
  documentRowPrefix,
  ROW_PREFIX_BYTES,
  cappedOrderPrefix,
  cappedPositionPrefix,
  rowRangeOfPrefix,
} from "./rows.ts";

export interface CappedLimits {
  readonly bytesMax: number;
  /** The maximum number of documents, or undefined for no limit. */
  readonly documentsMax: number | undefined;
}

/**
 * One operation evicts at most this many documents more than it inserts. A bucket that is far above
 * its limits, for example after they were lowered, shrinks over the following inserts.
 */
export const EXTRA_EVICTIONS_PER_WRITE_MAX = 2_000;
const EXTRA_BYTES_MAX = 32 * 1024 * 1024;

const NUMBER_BYTES = 6;
/** The number of rows that a scan reads before it yields to other work. */
const STEP_ROWS = 64;

/** Returns the limits in a bucket's options, or undefined if the bucket is not capped. */
export function parseCappedLimits(options: {
  readonly others?: BsonDocument | undefined;
}): CappedLimits | undefined {
  const { others } = options;
  if (others?.get("capped") !== true) return undefined;
  const [size = 0, max = 0] = ["size", "max"].map((name) =>
    indexDirectionOf(others.get(name) ?? null),
  );
  return { bytesMax: size > 0 ? size : Infinity, documentsMax: max > 0 ? max : undefined };
}

interface State {
  first: number;
  next: number;
  oldCount: number;
  oldFrom: Key;
}

function stateOf(view: ReadView, bucketId: number): State {
  const value = view.get(cappedPositionPrefix(bucketId));
  if (value === undefined) {
    return { first: 0, next: 0, oldCount: readBucketTotals(view, bucketId).documents, oldFrom: "" };
  }
  const row = asBuffer(value);
  const at = (index: number): number => row.readUIntLE(index * NUMBER_BYTES, NUMBER_BYTES);
  const oldFrom = keyFromBytes(row.subarray(3 * NUMBER_BYTES));
  return { first: at(0), next: at(1), oldCount: at(2), oldFrom };
}

/** Yields the id keys of a capped bucket, oldest first unless `reverse` is set. */
export function* idsInInsertionOrder(
  view: ReadView,
  bucketId: number,
  reverse = false,
): PausableIterable<Key> {
  const state = stateOf(view, bucketId);
  const head = cappedOrderPrefix(bucketId);
  if (!reverse) yield* oldIds(view, bucketId, { ...state, reverse });
  let steps = 0;
  const span = { ...rowRangeOfPrefix(head), start: head + encodeKeyU48(state.first) };
  for (const row of rangeWithStops(view, span, { reverse })) {
    if (++steps % STEP_ROWS === 0) yield undefined;
    if (row !== undefined) yield keyFromBytes(asBuffer(row[1]));
  }
  if (reverse) yield* oldIds(view, bucketId, { ...state, reverse });
}

function* oldIds(
  view: ReadView,
  bucketId: number,
  { oldCount, oldFrom, reverse }: State & { readonly reverse: boolean },
): PausableIterable<Key> {
  if (oldCount === 0) return;
  const head = documentRowPrefix(bucketId);
  const positions = cappedPositionPrefix(bucketId);
  let steps = 0;
  const span = { ...rowRangeOfPrefix(head), start: head + oldFrom };
  for (const row of rangeWithStops(view, span, { reverse })) {
    if (++steps % STEP_ROWS === 0) yield undefined;
    if (row === undefined) continue;
    const idKey = row[0].slice(ROW_PREFIX_BYTES);
    if (view.get(positions + idKey) === undefined) yield idKey;
  }
}

/**
 * Maintains the insertion order of a capped bucket during one operation. It assumes that the
 * bucket's statistics are not updated until the operation ends.
 */
export class CappedInsertionOrder {
  readonly #tx: Transaction;
  readonly #bucketId: number;
  readonly #limits: CappedLimits;
  #state: State | undefined;
  #stats: BucketTotals | undefined;
  #isChanged = false;
  /** The number of documents and bytes that this operation may still evict. */
  #removals = EXTRA_EVICTIONS_PER_WRITE_MAX;
  #removedBytes = EXTRA_BYTES_MAX;

  constructor(tx: Transaction, bucketId: number, limits: CappedLimits) {
    this.#tx = tx;
    this.#bucketId = bucketId;
    this.#limits = limits;
  }

  /**
   * The state is read lazily, because reading it makes a transaction conflict with every insert.
   */
  get #loadedState(): State {
    return (this.#state ??= stateOf(this.#tx, this.#bucketId));
  }

  add(idKey: Key): void {
    putPosition(this.#tx, this.#bucketId, { idKey, position: this.#loadedState.next++ });
    this.#removals++;
    this.#isChanged = true;
  }

  remove(idKey: Key): void {
    const tx = this.#tx;
    const id = this.#bucketId;
    const value = tx.get(cappedPositionPrefix(id) + idKey);
    if (value === undefined) {
      this.#loadedState.oldCount--;
      this.#isChanged = true;
      return;
    }
    tx.delete(cappedOrderPrefix(id) + encodeKeyU48(asBuffer(value).readUIntLE(0, NUMBER_BYTES)));
    tx.delete(cappedPositionPrefix(id) + idKey);
  }

  /**
   * Returns whether the bucket, including the `added` amounts, exceeds its limits. The newest document
   * is never evicted, even if it alone exceeds them.
   */
  hasExcess(added: BucketTotals): boolean {
    const { bytesMax, documentsMax = Infinity } = this.#limits;
    const before = (this.#stats ??= readBucketTotals(this.#tx, this.#bucketId));
    const documents = before.documents + added.documents;
    return documents > 1 && (documents > documentsMax || before.bytes + added.bytes > bytesMax);
  }

  /** Returns the oldest document if hasExcess() is true. The caller must delete that document. */
  takeExcess(added: BucketTotals): Buffer | undefined {
    const tx = this.#tx;
    const id = this.#bucketId;
    const mayRemove = this.#removals > 0 && this.#removedBytes > 0;
    if (!this.hasExcess(added) || !mayRemove) return undefined;
    const idKey = this.#oldest();
    const document = idKey === undefined ? undefined : tx.get(documentRowPrefix(id) + idKey);
    this.#removals--;
    this.#removedBytes -= document?.length ?? 0;
    return document && asBuffer(document);
  }

  /** Returns the oldest id key and advances the state, so that later scans skip deleted rows. */
  #oldest(): Key | undefined {
    const tx = this.#tx;
    const id = this.#bucketId;
    const state = this.#loadedState;
    for (const idKey of oldIds(tx, id, { ...state, reverse: false })) {
      if (idKey !== undefined) return (state.oldFrom = idKey);
    }
    const head = cappedOrderPrefix(id);
    const start = head + encodeKeyU48(state.first);
    const value = tx.get(start);
    const [row] = value
      ? [[start, value] as const]
      : tx.range(start, rowRangeOfPrefix(head).end, one);
    if (row === undefined) return undefined;
    state.first = readKeyU48(row[0], ROW_PREFIX_BYTES) + 1;
    return keyFromBytes(asBuffer(row[1]));
  }

  finish(): void {
    if (!this.#isChanged) return;
    putState(this.#tx, this.#bucketId, this.#loadedState);
  }
}

function putState(tx: Transaction, bucketId: number, state: State): void {
  const { first, next, oldCount, oldFrom } = state;
  const from = oldCount === 0 ? "" : oldFrom;
  const row = tx.reserve(cappedPositionPrefix(bucketId), 3 * NUMBER_BYTES + from.length);
  for (const [at, number] of [first, next, oldCount].entries()) {
    row.writeUIntLE(number, at * NUMBER_BYTES, NUMBER_BYTES);
  }
  row.write(from, 3 * NUMBER_BYTES, "latin1");
  // Allow the write to use reserved disk space, because deleting must work on a full disk.
  tx.useReserve(ROW_PREFIX_BYTES + row.length);
}

/**
 * Makes the order list exactly the bucket's documents, after a part of its rows was lost. Documents
 * without a position become the newest, unless the bucket has old documents.
 */
export function repairInsertionOrder(tx: Transaction, bucketId: number): void {
  const [documents, positions] = [documentRowPrefix(bucketId), cappedPositionPrefix(bucketId)];
  const rowsOf = (prefix: Key) => tx.range(prefix, rowRangeOfPrefix(prefix).end);
  const state = stateOf(tx, bucketId);
  const listed = new Set<Key>();
  for (const [row, value] of Array.from(rowsOf(cappedOrderPrefix(bucketId)))) {
    const [position, idKey] = [readKeyU48(row, ROW_PREFIX_BYTES), keyFromBytes(asBuffer(value))];
    const stored = tx.get(positions + idKey);
    const isInPlace = stored && asBuffer(stored).readUIntLE(0, NUMBER_BYTES) === position;
    if (isInPlace && tx.get(documents + idKey) !== undefined) listed.add(idKey);
    else tx.delete(row);
    state.next = Math.max(state.next, position + 1);
  }
  const unlistedOf = (prefix: Key): Key[] =>
    Array.from(rowsOf(prefix), ([row]) => row.slice(ROW_PREFIX_BYTES)).filter(
      (idKey) => idKey !== "" && !listed.has(idKey),
    );
  for (const idKey of unlistedOf(positions)) tx.delete(positions + idKey);
  const unlisted = unlistedOf(documents);
  const oldCount = state.oldCount > 0 ? unlisted.length : 0;
  for (const idKey of unlisted.slice(oldCount))
    putPosition(tx, bucketId, { idKey, position: state.next++ });
  putState(tx, bucketId, { first: 0, next: state.next, oldCount, oldFrom: "" });
}

function putPosition(
  tx: Transaction,
  bucketId: number,
  { idKey, position }: { readonly idKey: Key; readonly position: number },
): void {
  tx.put(cappedOrderPrefix(bucketId) + encodeKeyU48(position), keyToBytes(idKey));
  const row = tx.reserve(cappedPositionPrefix(bucketId) + idKey, NUMBER_BYTES);
  row.writeUIntLE(position, 0, NUMBER_BYTES);
}

const one = { limit: 1 };
