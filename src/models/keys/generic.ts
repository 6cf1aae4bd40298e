/**
 * Operations on keys of any type: existence, deletion, expiry, renaming, copying, listing.
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { exemptBytesOfMove } from "../../shard/removal-allowance.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";
import {
  PAGE_BYTES_MAX,
  rangeWithStops,
  TombstoneLimitedScan,
} from "../../store/tombstone-limited-scan.ts";
import { isLargeHash, iterateHashFields } from "./hashes.ts";
import {
  COLLECTION_HEADER_BYTES,
  headerBodyOffset,
  hashFieldCountFromHeader,
  expiryFromHeader,
  keyNameFromHeader,
  keyTypeFromHeader,
  keyTypeCodes,
  stringValueFromHeader,
  writeCollectionCountAndId,
} from "./header.ts";
import type { KeyType } from "./header.ts";
import { KeyCommandError, noSuchKeyMessage } from "./key-error.ts";
import { elementsPrefix, keyTypeInfoOfHeader } from "./key-types.ts";
import { isInt64Text } from "./numbers.ts";
import type { KeyOperationContext } from "./keys.ts";
import {
  notifyKeyChanged,
  findHeaderWithConflictScope,
  findHeaderForWrite,
  findLiveKeyHeader,
  putExpiry,
  putHeaderReturningRow,
  readHeaderAndRecordHit,
  removeHeader,
  removeKey,
} from "./keys.ts";
import {
  keyCountPrefix,
  keyCountPrefixEnd,
  expiryPrefix,
  expiryPrefixEnd,
  keysModelPrefix,
  keysModelPrefixEnd,
  decodeExpiryRowKey,
} from "./rows.ts";
import type { Keyspace } from "./rows.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";

/** Returns the key's type, or undefined when it does not exist. */
export function typeOfKey(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): KeyType | undefined {
  const row = readHeaderAndRecordHit(view, keys, key);
  return row === undefined ? undefined : keyTypeFromHeader(row);
}

/** Implements DEL for one key. Returns whether the key existed. */
export function deleteKey(tx: Transaction, keys: KeyOperationContext, key: Key): boolean {
  const row = findHeaderWithConflictScope(tx, keys, { key, restsOn: "presence" });
  if (row === undefined) return false;
  removeKey(tx, keys, { key, row });
  notifyKeyChanged(tx, keys, { event: "del", key });
  return true;
}

/** Implements DEL. Returns the number of keys that existed. */
export function* deleteKeys(
  tx: Transaction,
  keys: KeyOperationContext,
  names: Iterable<Key>,
): Steps<number> {
  const meter = new StepMeter();
  let count = 0;
  for (const key of names) {
    if (deleteKey(tx, keys, key)) count++;
    if (meter.add(key.length)) yield;
  }
  return count;
}

/**
 * The NX, XX, GT and LT options of EXPIRE. A key without an expiry counts as expiring infinitely
 * late.
 */
export interface ExpireCondition {
  readonly onlyNone?: boolean;
  readonly onlySome?: boolean;
  readonly onlyLater?: boolean;
  readonly onlyEarlier?: boolean;
}

/**
 * Implements EXPIRE and its variants. Returns whether the expiry was set. A past time deletes the
 * key.
 */
export function setKeyExpiry(
  tx: Transaction,
  keys: KeyOperationContext,
  change: { readonly key: Key; readonly expiresAt: number; readonly condition: ExpireCondition },
): boolean {
  const { key, expiresAt, condition } = change;
  const row = findHeaderForWrite(tx, keys, key);
  if (row === undefined) return false;
  const before = expiryFromHeader(row);
  if (condition.onlyNone === true && before !== 0) return false;
  if (condition.onlySome === true && before === 0) return false;
  if (condition.onlyLater === true && (before === 0 || expiresAt <= before)) return false;
  if (condition.onlyEarlier === true && before !== 0 && expiresAt >= before) return false;
  if (expiresAt <= keys.now) {
    removeKey(tx, keys, { key, row });
    notifyKeyChanged(tx, keys, { event: "del", key });
    return true;
  }
  putExpiry(tx, keys, { key, row, expiry: expiresAt });
  notifyKeyChanged(tx, keys, { event: "expire", key });
  return true;
}

/** Implements PERSIST. Returns whether the key had an expiry. */
export function removeKeyExpiry(tx: Transaction, keys: KeyOperationContext, key: Key): boolean {
  const row = findHeaderForWrite(tx, keys, key);
  if (row === undefined || expiryFromHeader(row) === 0) return false;
  putExpiry(tx, keys, { key, row, expiry: 0 });
  notifyKeyChanged(tx, keys, { event: "persist", key });
  return true;
}

/** Returns the expiry in Unix ms, -1 if the key has no expiry, or -2 if the key does not exist. */
export function expiryOfKey(view: ReadView, keys: KeyOperationContext, key: Key): number {
  const row = readHeaderAndRecordHit(view, keys, key);
  if (row === undefined) return -2;
  const expiry = expiryFromHeader(row);
  return expiry === 0 ? -1 : expiry;
}

export interface RenameKeyRequest {
  readonly from: Key;
  readonly to: Key;
  readonly onlyIfAbsent: boolean;
  /** The collection id under which the caller has already stored a copy of the key's rows. */
  readonly copyId?: Key | undefined;
}

/**
 * Implements RENAME and RENAMENX. Returns whether the key was renamed. Throws if it does not exist.
 */
export function* renameKey(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { from, to, onlyIfAbsent, copyId }: RenameKeyRequest,
): Steps<boolean> {
  const row = findHeaderForWrite(tx, keys, from);
  if (row === undefined) throw new KeyCommandError(noSuchKeyMessage);
  if (from === to) return !onlyIfAbsent;
  if (onlyIfAbsent && findHeaderForWrite(tx, keys, to) !== undefined) return false;
  tx.consume(to.length + row.length);
  if (copyId !== undefined) {
    copyHeaderWithId(tx, { row, id: copyId }, { keys, key: to });
    removeKey(tx, keys, { key: from, row });
  } else if (keyTypeInfoOfHeader(row).rowsBy === "name") {
    yield* copyTo(tx, { keys, key: from, row, purpose: "rename" }, { keys, key: to });
    removeKey(tx, keys, { key: from, row });
  } else {
    tx.exempt(exemptBytesOfMove(to, row));
    copyHeader(tx, { row }, { keys, key: to });
    removeHeader(tx, keys, { key: from, row });
  }
  notifyKeyChanged(tx, keys, { event: "rename_from", key: from });
  notifyKeyChanged(tx, keys, { event: "rename_to", key: to });
  return true;
}

export interface CopyKeyRequest {
  readonly from: Key;
  readonly to: Key;
  readonly replace: boolean;
  /** The target namespace. Default: the source's namespace. */
  readonly into?: KeyOperationContext;
}

/** Implements COPY. Returns whether the key was copied. */
export function* copyKey(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: CopyKeyRequest,
): Steps<boolean> {
  const { from, to, replace, into = keys } = request;
  const row = findHeaderForWrite(tx, keys, from);
  if (row === undefined) return false;
  if (!replace && findHeaderForWrite(tx, into, to) !== undefined) return false;
  yield* copyTo(tx, { keys, key: from, row, purpose: "copy" }, { keys: into, key: to });
  notifyKeyChanged(tx, into, { event: "copy_to", key: to });
  return true;
}

/**
 * Implements MOVE to another namespace. Returns false if the key is missing or already exists
 * there.
 */
export function* moveKeyToNamespace(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  target: KeyInNamespace,
): Steps<boolean> {
  const { key } = target;
  const row = findHeaderForWrite(tx, keys, key);
  if (row === undefined || findHeaderForWrite(tx, target.keys, key) !== undefined) return false;
  yield* copyTo(tx, { keys, key, row, purpose: "move" }, target);
  removeKey(tx, keys, { key, row });
  notifyKeyChanged(tx, keys, { event: "move_from", key });
  notifyKeyChanged(tx, target.keys, { event: "move_to", key });
  return true;
}

/**
 * One page of a key listing. `next` is the cursor for the next page, or undefined on the last page.
 */
export interface KeyPage {
  readonly keys: readonly { readonly key: Key; readonly type: KeyType }[];
  readonly next: Key | undefined;
}

/**
 * Lists the live keys among the next `limit` rows from the cursor `from`, in key order. A key that
 * exists throughout a paged scan appears in exactly one page. Many deleted rows end a page early.
 */
export function listKeys(
  view: ReadView,
  keys: KeyOperationContext,
  page: { readonly from: Key; readonly limit: number },
): KeyPage {
  const { headers, headersEnd } = keys.space;
  const listed: { key: Key; type: KeyType }[] = [];
  let seen = 0;
  let bytes = 0;
  const scan = new TombstoneLimitedScan(headers + page.from, headersEnd);
  for (const [row, value] of scan.rows(view)) {
    const tail = row.slice(headers.length);
    if (seen++ >= page.limit || bytes >= PAGE_BYTES_MAX) return { keys: listed, next: tail };
    bytes += value.length;
    const expiry = expiryFromHeader(value);
    if (expiry !== 0 && expiry <= keys.now) continue;
    listed.push({ key: keyNameFromHeader(tail, value), type: keyTypeFromHeader(value) });
  }
  return { keys: listed, next: scan.next?.slice(headers.length) };
}

/** Implements KEYS. The rows of all matching keys must start with `prefix`. */
export function* findMatchingKeys(
  view: ReadView,
  { space, now }: KeyOperationContext,
  { prefix, matches }: { readonly prefix: Key; readonly matches: (key: Key) => boolean },
): Steps<Key[]> {
  const start = space.headers + prefix;
  const found: Key[] = [];
  const meter = new StepMeter();
  const scan = new TombstoneLimitedScan(start, keyAfterPrefix(start));
  for (;;) {
    for (const [row, value] of scan.rows(view)) {
      const key = keyNameFromHeader(row.slice(space.headers.length), value);
      if (matches(key)) {
        const expiry = expiryFromHeader(value);
        if (expiry === 0 || expiry > now) found.push(key);
      }
      if (meter.add(value.length)) yield;
    }
    if (scan.next === undefined) return found;
    yield;
  }
}

/**
 * Implements FLUSHDB by removing every key of the namespace. Expiry rows are deleted later, when
 * due.
 */
export function removeKeysInNamespace(tx: Transaction, space: Keyspace): void {
  for (const { start, end } of space.ranges) tx.deleteRange(start, end);
  tx.delete(space.countKey);
}

/** Implements FLUSHALL. Removes every key of every namespace. */
export function removeKeysInAllNamespaces(tx: Transaction): void {
  tx.deleteRange(keysModelPrefix, keysModelPrefixEnd);
  tx.deleteRange(keyCountPrefix, keyCountPrefixEnd);
}

/** The result of one batch of background expiry. */
export interface ExpiryBatchResult {
  /** The number of expiry rows that were processed. */
  readonly seen: number;
  /** The time at which the next key expires, or undefined if no key has an expiry. */
  readonly next: number | undefined;
}

/** Removes expired keys, processing at most `limit` expiry rows. */
export function removeExpiredKeys(
  tx: Transaction,
  options: {
    readonly now: number;
    readonly limit: number;
    readonly contextOf: (namespaceId: number) => KeyOperationContext;
  },
): ExpiryBatchResult {
  const { now, limit, contextOf } = options;
  const rows: Key[] = [];
  let next: number | undefined;
  const scan = new TombstoneLimitedScan(expiryPrefix, expiryPrefixEnd);
  for (const [row] of scan.rows(tx, limit + 1)) {
    next = decodeExpiryRowKey(row).at;
    if (next > now || rows.length === limit) break;
    rows.push(row);
    next = undefined;
  }
  // Each renewal of an expiry leaves a deleted row. The next batch skips those that this one has passed.
  if (scan.next !== undefined) next ??= decodeExpiryRowKey(scan.next).at;
  for (const row of rows) {
    const { at: due, namespaceId, tail } = decodeExpiryRowKey(row);
    tx.delete(row);
    const keys = contextOf(namespaceId);
    const header = tx.get(keys.space.headers + tail);
    // Skip the stale expiry rows that FLUSHDB leaves, whose keys are missing or were recreated with
    // another expiry.
    if (header === undefined || expiryFromHeader(header) !== due) continue;
    const key = keyNameFromHeader(tail, header);
    removeKey(tx, keys, { key, row: header });
    notifyKeyChanged(tx, keys, { event: "expired", key });
  }
  return { seen: rows.length, next };
}

/**
 * Returns the earliest time in the expiry index, or undefined if the index is empty. After many
 * deleted rows, it returns a lower bound.
 */
export function earliestKeyExpiryTime(view: ReadView): number | undefined {
  const scan = new TombstoneLimitedScan(expiryPrefix, expiryPrefixEnd);
  const [row] = scan.rows(view, 1);
  const key = row?.[0] ?? scan.next;
  return key === undefined ? undefined : decodeExpiryRowKey(key).at;
}

/**
 * Returns the stored size of a key, including its row keys, or undefined if it does not exist. The
 * size of its elements is estimated from the first `samples` rows.
 */
export function* estimateKeyBytes(
  view: ReadView,
  keys: KeyOperationContext,
  { key, samples }: { readonly key: Key; readonly samples: number },
): Steps<number | undefined> {
  const row = findLiveKeyHeader(view, keys, key);
  if (row === undefined) return undefined;
  const bytes = keys.space.header(key).length + row.length;
  const fields = elementsPrefix(keys.space, key, row);
  if (fields === undefined) return bytes;
  const meter = new StepMeter();
  function* sample(prefix: Key): Steps<{ rows: number; bytes: number }> {
    const sum = { rows: 0, bytes: 0 };
    const range = { start: prefix, end: keyAfterPrefix(prefix) };
    for (const element of rangeWithStops(view, range, { limit: samples })) {
      if (element !== undefined) {
        sum.rows++;
        sum.bytes += element[0].length + element[1].length;
      }
      if (meter.add(element?.[1].length ?? 0)) yield;
    }
    return sum;
  }
  const all = yield* sample(fields);
  if (all.rows < samples) return bytes + all.bytes;
  const { size, elementRows } = keyTypeInfoOfHeader(row);
  const kinds = elementRows === undefined ? [all] : [];
  for (const kind of elementRows ?? []) kinds.push(yield* sample(fields + kind));
  const perElement = kinds.reduce((sum, kind) => sum + kind.bytes / Math.max(1, kind.rows), 0);
  return bytes + Math.round(perElement * size(row));
}

/** The maximum field count and field size for which Redis stores a hash as a listpack. */
const PACKED_FIELDS_MAX = 128;
const PACKED_BYTES_MAX = 64;
/** The maximum length for which Redis reports a string's encoding as "embstr". */
const EMBEDDED_BYTES_MAX = 44;

/**
 * Implements OBJECT ENCODING. Returns the encoding that Redis would use, or undefined for a missing
 * key.
 */
export function* redisObjectEncodingOf(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Steps<string | undefined> {
  const row = findLiveKeyHeader(view, keys, key);
  if (row === undefined) return undefined;
  if (keyTypeFromHeader(row) === keyTypeCodes.hash) {
    if (hashFieldCountFromHeader(row) > PACKED_FIELDS_MAX) return "hashtable";
    const meter = new StepMeter();
    for (const field of iterateHashFields(view, keys, key)) {
      if (field?.some(({ length }) => length > PACKED_BYTES_MAX) === true) return "hashtable";
      if (meter.add(0)) yield;
    }
    return "listpack";
  }
  const { encodings, size } = keyTypeInfoOfHeader(row);
  if (encodings !== undefined) return encodings[size(row) <= PACKED_FIELDS_MAX ? 0 : 1];
  const value = stringValueFromHeader(row);
  if (isInt64Text(value)) return "int";
  return value.length <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

interface KeyInNamespace {
  readonly keys: KeyOperationContext;
  readonly key: Key;
}

/** Replaces a key by a copy of another, expiry included. */
function* copyTo(
  tx: SteppedTransaction,
  from: KeyInNamespace & { readonly row: Uint8Array; readonly purpose: "copy" | "move" | "rename" },
  to: KeyInNamespace,
): Steps<void> {
  const { row, purpose } = from;
  if (purpose !== "copy") tx.exempt(exemptBytesOfMove(to.key, row));
  const source = elementsPrefix(from.keys.space, from.key, row);
  if (source === undefined) return void copyHeader(tx, { row }, to);
  const rows = () => rangeWithStops(tx, { start: source, end: keyAfterPrefix(source) });
  const copyRow = (target: Key, found: Row | undefined): number => {
    if (found === undefined) return 0;
    const [element, value] = found;
    const copy = target + element.slice(source.length);
    if (purpose !== "copy") tx.exempt(exemptBytesOfMove(copy, value));
    tx.put(copy, value);
    if (purpose === "rename") tx.consume(copy.length + value.length);
    return element.length + value.length;
  };
  const { rowsBy } = keyTypeInfoOfHeader(row);
  if (rowsBy === "name" && !(tx.allowsHashIds === true && (yield* isLargeHash(rows())))) {
    copyHeader(tx, { row }, to);
    const fields = to.keys.space.hashFields(to.key);
    return yield* forEachInSteps(rows(), (each) => copyRow(fields, each));
  }
  const id = to.keys.watcher.newId();
  const target = to.keys.space.elements + id;
  tx.hide?.(target);
  yield* forEachInSteps(rows(), (each) => copyRow(target, each));
  copyHeaderWithId(tx, { row, id }, to);
}

/** Works like copyHeader(), for a copy whose rows are stored under `id`. */
function copyHeaderWithId(
  tx: Transaction,
  { row, id }: { readonly row: Uint8Array; readonly id: Key },
  to: KeyInNamespace,
): void {
  const { rowsBy, size } = keyTypeInfoOfHeader(row);
  const body = rowsBy === "name" ? Buffer.alloc(COLLECTION_HEADER_BYTES) : undefined;
  writeCollectionCountAndId(copyHeader(tx, { row, body }, to), size(row), id);
}

/**
 * Replaces a key by one with the type and expiry of a header, and by default with its body. Returns
 * the new header.
 */
function copyHeader(
  tx: Transaction,
  source: { readonly row: Uint8Array; readonly body?: Uint8Array | undefined },
  { keys, key }: KeyInNamespace,
): Buffer {
  const old = findHeaderForWrite(tx, keys, key);
  if (old !== undefined) removeKey(tx, keys, { key, row: old });
  const { row, body = row.subarray(headerBodyOffset(row)) } = source;
  const header = putHeaderReturningRow(tx, keys, {
    key,
    type: keyTypeFromHeader(row),
    expiry: expiryFromHeader(row) || "none",
    before: undefined,
    bodyBytes: body.length,
  });
  header.set(body, header.length - body.length);
  return header;
}
