/**
 * Operations on an ordered map: bytes to bytes, ordered by the bytes of the keys, one map per
 * namespace. Functions over a view or a transaction; keys are binary strings.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { RowMergeFunction, Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { needsKeyHashing, decodeZMapEntry, encodeRowValue, decodeRowValue } from "./rows.ts";
import type { DecodedZMapEntry, ZMapKeyspace } from "./rows.ts";
import { scanZMap, resolveRangeSelectors } from "./scan.ts";
import type { RangeWithSelectors, ZMapKeyRange } from "./scan.ts";

/** Longest key and value, in bytes. */
export const KEY_BYTES_MAX = 64 * 1024;
export const VALUE_BYTES_MAX = 16 * 1024 * 1024;

/** Default limit of a range read. */
export const RANGE_LIMIT_DEFAULT = 100;

export function getZMapValue(
  view: ReadView,
  space: ZMapKeyspace,
  key: Key,
): Uint8Array | undefined {
  const bytes = view.get(space.row(key));
  return bytes === undefined ? undefined : decodeRowValue(key, bytes);
}

/** Stores a copy of the value. Throws TOO_LARGE. */
export function setZMapValue(
  tx: Transaction,
  space: ZMapKeyspace,
  { key, value }: { readonly key: Key; readonly value: Uint8Array },
): void {
  checkKey(key);
  checkValue(value);
  tx.put(space.row(key), encodeRowValue(key, value));
}

export function deleteZMapKey(tx: Transaction, space: ZMapKeyspace, key: Key): void {
  tx.delete(space.row(key));
}

/** Deletes begin <= key < end. */
export function deleteZMapRange(
  tx: Transaction,
  space: ZMapKeyspace,
  { begin = "", end }: ZMapKeyRange,
): void {
  if (end !== undefined && begin >= end) return;
  let from = space.from(begin);
  let until = end === undefined ? space.end : space.until(end);
  // Long keys that share a long bound's prefix may be on either side of it, so check them
  // individually.
  if (needsKeyHashing(begin)) from = deleteEdge(tx, space, { edge: begin, begin, end }).after;
  if (end !== undefined && needsKeyHashing(end)) {
    until = deleteEdge(tx, space, { edge: end, begin, end }).before;
  }
  if (from < until) tx.deleteRange(from, until);
}

export interface ZMapModification {
  readonly key: Key;
  readonly change: RowMergeFunction;
  /** Bytes that `change` keeps in memory. */
  readonly heldBytes?: number;
}

/**
 * Applies `change` to the value through Transaction.modify(). A result of undefined deletes the
 * key.
 */
export function modifyZMapValueWithoutRead(
  tx: Transaction,
  space: ZMapKeyspace,
  { key, change, heldBytes = 0 }: ZMapModification,
): void {
  checkKey(key);
  const merge: RowMergeFunction = (bytes, stamp) => {
    const before = bytes === undefined ? undefined : decodeRowValue(key, bytes);
    const after = change(before, stamp);
    if (after === undefined) return undefined;
    // Reuse an unchanged row, to avoid copying a long key again.
    if (after === before) return bytes;
    checkValue(after);
    return encodeRowValue(key, after);
  };
  tx.modify(space.row(key), merge, heldBytes);
}

/**
 * Reads, changes and writes a value. Unlike with modifyZMapValueWithoutRead(), an error is thrown
 * now instead of at commit.
 */
export function readModifyWriteZMapValue(
  tx: Transaction,
  space: ZMapKeyspace,
  update: {
    readonly key: Key;
    readonly change: (before: Uint8Array | undefined) => Uint8Array;
  },
): void {
  const { key, change } = update;
  setZMapValue(tx, space, { key, value: change(getZMapValue(tx, space, key)) });
}

export interface RangeReadRequest extends RangeWithSelectors {
  readonly limit?: number | undefined;
  readonly reverse?: boolean | undefined;
}

/** Entries of a range, both ends included unless selectors say otherwise. */
export function* getZMapRange(
  view: ReadView,
  space: ZMapKeyspace,
  read: RangeReadRequest,
): Steps<DecodedZMapEntry[]> {
  const { limit = RANGE_LIMIT_DEFAULT, reverse = false } = read;
  const range = yield* resolveRangeSelectors(view, space, read);
  const entries: DecodedZMapEntry[] = [];
  if (range === undefined || limit <= 0) return entries;
  const meter = new StepMeter();
  for (const entry of scanZMap(view, space, { ...range, reverse })) {
    if (entry !== undefined && entries.push(entry) >= limit) break;
    if (meter.add(entry === undefined ? 0 : entry.key.length + entry.value.length)) yield;
  }
  return entries;
}

/**
 * Deletes the in-range keys that share the prefix of the long bound `edge`. Returns that group's
 * row range.
 */
function deleteEdge(
  tx: Transaction,
  space: ZMapKeyspace,
  { edge, begin, end }: { readonly edge: Key; readonly begin: Key; readonly end: Key | undefined },
): { readonly before: Key; readonly after: Key } {
  const before = space.from(edge);
  const after = keyAfterPrefix(before) as Key;
  for (const [row, bytes] of tx.range(before, after)) {
    const { key } = decodeZMapEntry(row, bytes);
    if (key >= begin && (end === undefined || key < end)) tx.delete(row);
  }
  return { before, after };
}

function checkKey(key: Key): void {
  if (key.length <= KEY_BYTES_MAX) return;
  throw new CronosError(
    "TOO_LARGE",
    `Key must have at most ${KEY_BYTES_MAX} bytes: it has ${key.length}`,
    { details: { word: "KEY_TOO_LARGE", bytes: key.length } },
  );
}

function checkValue(value: Uint8Array): void {
  if (value.length <= VALUE_BYTES_MAX) return;
  throw new CronosError(
    "TOO_LARGE",
    `Value must have at most ${VALUE_BYTES_MAX} bytes: it has ${value.length}`,
    { details: { word: "VALUE_TOO_LARGE", bytes: value.length } },
  );
}
