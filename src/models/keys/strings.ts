/**
 * Implements the strings of Redis 7. Reads take a view and writes take a transaction. A key of
 * another type throws WRONGTYPE. Returned values are views of stored rows.
 */
import { isInt64 } from "../../base/bigints.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  expiryFromHeader,
  keyTypeFromHeader,
  keyTypeCodes,
  stringValueFromHeader,
} from "./header.ts";
import {
  KeyCommandError,
  KeyCommandLimitError,
  REDIS_STRING_BYTES_MAX,
  STRING_BYTES_MAX,
  incrementOverflowMessage,
  offsetOutOfRangeMessage,
  stringTooLongMessage,
} from "./key-error.ts";
import type { KeyOperationContext, ExpiryUpdate, KeyConflictScope } from "./keys.ts";
import {
  notifyKeyChanged,
  recordHitOrMiss,
  findHeaderWithConflictScope,
  findHeaderForWrite,
  putExpiry,
  putHeaderReturningBody,
  putHeaderReturningRow,
  readHeaderAndRecordHit,
  removeElementRows,
  removeHeader,
  removeKey,
  requireKeyType,
} from "./keys.ts";
import { parseLongDouble, formatLongDoubleSum } from "./long-double.ts";
import { ResultSizeLimiter } from "./result-limit.ts";
import { formatInt64Ascii, parseInt64 } from "./numbers.ts";

export interface SetStringOptions {
  readonly expiry: ExpiryUpdate;
  /** Store only if the key exists ("present") or not ("absent"). */
  readonly only?: "present" | "absent";
  /**
   * Whether to return the old value, as SET … GET does. The key must then be a string if it exists.
   */
  readonly wantsOld?: boolean;
}

export interface SetStringResult {
  readonly stored: boolean;
  readonly old: Buffer | undefined;
}

/**
 * Returns a string's header row, or undefined for a missing key. The value starts at
 * headerBodyOffset().
 */
export function findStringHeaderRow(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  const row = readHeaderAndRecordHit(view, keys, key);
  requireKeyType(row, keyTypeCodes.string);
  return row;
}

/** Implements GET. Returns undefined if the key does not exist. */
export function getString(view: ReadView, keys: KeyOperationContext, key: Key): Buffer | undefined {
  const row = findStringHeaderRow(view, keys, key);
  return row === undefined ? undefined : stringValueFromHeader(row);
}

/** Implements MGET. The entry for a key is undefined if the key is missing or is not a string. */
export function getStrings(
  view: ReadView,
  keys: KeyOperationContext,
  names: readonly Key[],
): (Buffer | undefined)[] {
  const limit = new ResultSizeLimiter(Infinity);
  return names.map((key) => {
    const value = getStringIfAny(view, keys, key);
    limit.add(value?.length ?? 0);
    return value;
  });
}

/** Works like getString(), but treats a key of another type as missing. */
export function getStringIfAny(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Buffer | undefined {
  const row = readHeaderAndRecordHit(view, keys, key);
  const isString = row !== undefined && keyTypeFromHeader(row) === keyTypeCodes.string;
  return isString ? stringValueFromHeader(row) : undefined;
}

/** Stores a value without conditions; replaces a key of any type and its expiry. */
export function setString(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, value }: { readonly key: Key; readonly value: Uint8Array },
): void {
  checkLength(value.length);
  const before = findHeaderWithConflictScope(tx, keys, { key, restsOn: "nothing" });
  if (before !== undefined) removeElementRows(tx, keys, { key, row: before });
  store(tx, keys, { key, value, before, expiry: "none" });
  notifyKeyChanged(tx, keys, { event: "set", key });
}

/** Implements SET with its options. */
export function setStringWithOptions(
  tx: Transaction,
  keys: KeyOperationContext,
  set: SetStringOptions & { readonly key: Key; readonly value: Uint8Array },
): SetStringResult {
  const { key, value, expiry } = set;
  checkLength(value.length);
  const before = findHeaderWithConflictScope(tx, keys, {
    key,
    restsOn: dependencyOfSet(set, keys.now),
  });
  if (set.wantsOld === true) requireKeyType(before, keyTypeCodes.string);
  const old =
    set.wantsOld === true && before !== undefined ? stringValueFromHeader(before) : undefined;
  if (set.only === "absent" && before !== undefined) return { stored: false, old };
  if (set.only === "present" && before === undefined) return { stored: false, old };
  if (before !== undefined) removeElementRows(tx, keys, { key, row: before });
  if (typeof expiry === "number" && expiry <= keys.now) {
    // The expiry has already passed, so behave as if the key had been stored and then expired.
    if (before !== undefined) removeHeader(tx, keys, { key, row: before });
    notifyKeyChanged(tx, keys, { event: "del", key });
    return { stored: true, old };
  }
  store(tx, keys, { key, value, before, expiry });
  notifyKeyChanged(tx, keys, { event: "set", key });
  if (typeof expiry === "number") notifyKeyChanged(tx, keys, { event: "expire", key });
  return { stored: true, old };
}

/**
 * Returns the old state that a SET depends on. An unconditional SET needs none, so it does not
 * conflict.
 */
function dependencyOfSet(
  { expiry, only, wantsOld }: SetStringOptions,
  now: number,
): KeyConflictScope {
  const isDue = typeof expiry === "number" && expiry <= now;
  return only === undefined && wantsOld !== true && expiry !== "keep" && !isDue ? "nothing" : "key";
}

/** Implements GETEX, which returns the value and changes the expiry. */
export function getStringAndSetExpiry(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, expiry }: { readonly key: Key; readonly expiry: ExpiryUpdate },
): Buffer | undefined {
  const row = findHeaderForWrite(tx, keys, key);
  recordHitOrMiss(keys, row);
  if (row === undefined) return undefined;
  requireKeyType(row, keyTypeCodes.string);
  const value = stringValueFromHeader(row);
  if (expiry === "keep") return value;
  if (typeof expiry === "number" && expiry <= keys.now) {
    removeKey(tx, keys, { key, row });
    notifyKeyChanged(tx, keys, { event: "del", key });
    return value;
  }
  const had = expiryFromHeader(row) !== 0;
  putExpiry(tx, keys, { key, row, expiry: expiry === "none" ? 0 : expiry });
  if (expiry !== "none") notifyKeyChanged(tx, keys, { event: "expire", key });
  else if (had) notifyKeyChanged(tx, keys, { event: "persist", key });
  return value;
}

/** Implements GETDEL. */
export function getAndDeleteString(
  tx: Transaction,
  keys: KeyOperationContext,
  key: Key,
): Buffer | undefined {
  const row = findHeaderForWrite(tx, keys, key);
  recordHitOrMiss(keys, row);
  if (row === undefined) return undefined;
  requireKeyType(row, keyTypeCodes.string);
  removeKey(tx, keys, { key, row });
  notifyKeyChanged(tx, keys, { event: "del", key });
  return stringValueFromHeader(row);
}

/** Keys with their values. They may be iterated several times. */
export type StringPairs = Iterable<readonly [Key, Uint8Array]>;

/** Implements MSET. */
export function setStrings(
  tx: Transaction,
  keys: KeyOperationContext,
  pairs: StringPairs,
): Steps<void> {
  return forEachInSteps(pairs, ([key, value]) => {
    setString(tx, keys, { key, value });
    return value.length;
  });
}

/** Implements MSETNX. Stores all pairs and returns true only if none of the keys exists. */
export function* setStringsIfAllAbsent(
  tx: Transaction,
  keys: KeyOperationContext,
  pairs: StringPairs,
): Steps<boolean> {
  const meter = new StepMeter();
  for (const [key] of pairs) {
    if (findHeaderForWrite(tx, keys, key) !== undefined) return false;
    if (meter.add(key.length)) yield;
  }
  yield* setStrings(tx, keys, pairs);
  return true;
}

/** Implements APPEND. Returns the new length. */
export function appendString(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, value }: { readonly key: Key; readonly value: Uint8Array },
): number {
  const before = findHeaderForWrite(tx, keys, key);
  requireKeyType(before, keyTypeCodes.string);
  const old = before === undefined ? noBytes : stringValueFromHeader(before);
  const length = old.length + value.length;
  checkLength(length);
  const header = {
    key,
    type: keyTypeCodes.string,
    expiry: "keep",
    before,
    bodyBytes: length,
  } as const;
  // `old` stays valid, because the new row never reuses the memory of the row that it replaces.
  const body = putHeaderReturningBody(tx, keys, header);
  body.set(old);
  body.set(value, old.length);
  notifyKeyChanged(tx, keys, { event: "append", key });
  return length;
}

/** Implements GETRANGE. Negative positions count from the end. */
export function substring(value: Buffer, start: number, end: number): Buffer {
  const { length } = value;
  if (start < 0 && end < 0 && start > end) return noBytes;
  const from = Math.max(0, start < 0 ? length + start : start);
  const to = Math.min(length - 1, Math.max(0, end < 0 ? length + end : end));
  return length === 0 || from > to ? noBytes : value.subarray(from, to + 1);
}

/** Implements SETRANGE. Returns the new length. */
export function overwriteStringRange(
  tx: Transaction,
  keys: KeyOperationContext,
  write: { readonly key: Key; readonly offset: number; readonly value: Uint8Array },
): number {
  const { key, offset, value } = write;
  if (offset < 0) throw new KeyCommandError(offsetOutOfRangeMessage);
  const before = findHeaderForWrite(tx, keys, key);
  requireKeyType(before, keyTypeCodes.string);
  const old = before === undefined ? noBytes : stringValueFromHeader(before);
  if (value.length === 0) return old.length;
  const length = Math.max(old.length, offset + value.length);
  checkLength(length);
  const body = putHeaderReturningBody(tx, keys, {
    key,
    type: keyTypeCodes.string,
    expiry: "keep",
    before,
    bodyBytes: length,
  });
  body.set(old);
  if (offset > old.length) body.fill(0, old.length, offset);
  body.set(value, offset);
  notifyKeyChanged(tx, keys, { event: "setrange", key });
  return length;
}

/** A change of a string by SETBIT or BITFIELD. The expiry is kept. */
export interface StringEdit {
  /** A copy of the value for the caller to modify. */
  readonly bytes: Buffer;
  save(): void;
}

/** Starts an edit of the key's value, which is padded with zeros to `lengthMin`. */
export function editString(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, lengthMin }: { readonly key: Key; readonly lengthMin: number },
): StringEdit {
  const before = findHeaderForWrite(tx, keys, key);
  requireKeyType(before, keyTypeCodes.string);
  const old = before === undefined ? noBytes : stringValueFromHeader(before);
  const bodyBytes = Math.max(old.length, lengthMin);
  checkLength(bodyBytes);
  const bytes = Buffer.alloc(bodyBytes);
  bytes.set(old);
  const save = (): void => {
    // As in Redis, a write that leaves the bytes unchanged does not count as a change.
    if (before !== undefined && bytes.equals(old)) return;
    store(tx, keys, { key, value: bytes, before, expiry: "keep" });
    notifyKeyChanged(tx, keys, { event: "setbit", key });
  };
  return { bytes, save };
}

/** Implements INCRBY and its variants. Returns the new value and keeps the expiry. */
export function incrementString(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, by }: { readonly key: Key; readonly by: bigint },
): bigint {
  const before = findHeaderForWrite(tx, keys, key);
  requireKeyType(before, keyTypeCodes.string);
  const value = (before === undefined ? 0n : parseInt64(stringValueFromHeader(before))) + by;
  if (!isInt64(value)) throw new KeyCommandError(incrementOverflowMessage);
  store(tx, keys, { key, value: formatInt64Ascii(value), before, expiry: "keep" });
  notifyKeyChanged(tx, keys, { event: "incrby", key });
  return value;
}

/** Implements INCRBYFLOAT. Returns the new value as stored. */
export function incrementFloat(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, by }: { readonly key: Key; readonly by: Buffer },
): string {
  const before = findHeaderForWrite(tx, keys, key);
  requireKeyType(before, keyTypeCodes.string);
  const old = before === undefined ? zero : stringValueFromHeader(before);
  const text = formatLongDoubleSum(parseLongDouble(old), parseLongDouble(by));
  store(tx, keys, { key, value: Buffer.from(text, "latin1"), before, expiry: "keep" });
  notifyKeyChanged(tx, keys, { event: "incrbyfloat", key });
  return text;
}

function store(
  tx: Transaction,
  keys: KeyOperationContext,
  row: {
    readonly key: Key;
    readonly value: Uint8Array;
    readonly before: Uint8Array | undefined;
    readonly expiry: ExpiryUpdate;
  },
): void {
  const { key, value, before, expiry } = row;
  const bodyBytes = value.length;
  const header = { key, type: keyTypeCodes.string, expiry, before, bodyBytes };
  const stored = putHeaderReturningRow(tx, keys, header);
  stored.set(value, stored.length - bodyBytes);
}

function checkLength(length: number): void {
  if (length > REDIS_STRING_BYTES_MAX) throw new KeyCommandError(stringTooLongMessage);
  if (length > STRING_BYTES_MAX) throw new KeyCommandLimitError(stringTooLongMessage);
}

const noBytes = Buffer.alloc(0);
const zero = Buffer.from("0", "latin1");
