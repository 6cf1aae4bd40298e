/**
 * The common parts of all operations on keys: finding a key that has not expired, storing a header,
 * removing a key with all its rows.
 *
 * For readers an expired key does not exist; a writer that finds one removes it first.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Assumption, CheckedView, Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { emptyDamagedKey } from "./damaged-key.ts";
import { headerExpiry, headerSize, headerType, writeHeaderStart } from "./header.ts";
import type { HeaderStart, KeyType } from "./header.ts";
import { WrongTypeError } from "./key-error.ts";
import { elementsPrefix, keyTypeRow, typeRowOf } from "./key-types.ts";
import { countPrefix, countPrefixEnd } from "./rows.ts";
import type { Keyspace } from "./rows.ts";

/** Something durable that happened to a key. */
export interface KeyChange {
  readonly namespaceId: number;
  /** As Redis' keyspace notifications name it; "new" comes before what made the key. */
  readonly event: string;
  readonly key: Key;
  /** The context of the operation, which tells whose it was. */
  readonly by: KeyContext;
}

/** How many reads found their key, and how many did not. */
export interface KeyReads {
  hits: number;
  misses: number;
}

/** Notified of changes to keys. */
export interface KeyWatcher {
  /** Counted here by the operations that read keys. */
  readonly reads: KeyReads;
  /** Whether changed() is to be called at all. */
  readonly enabled: boolean;
  changed(change: KeyChange): void;
  /** An expired key was removed. For figures, so it does not wait for the disk. */
  expired?(): void;
  /** The earliest known expiry of a key, Unix ms. */
  readonly nextExpiry: number;
  /** A key expires before that. */
  expiresAt(time: number): void;
  /** For a new collection: see collection-ids.ts. */
  readonly newId: () => Key;
}

/**
 * The keys that an operation works on, and the time. The object may be reused after the operation.
 */
export interface KeyContext {
  readonly space: Keyspace;
  /** Wall clock, Unix ms. */
  readonly now: number;
  readonly watcher: KeyWatcher;
}

/** Reports what happened to a key, once it is durable. */
export function changed(
  tx: Transaction,
  keys: KeyContext,
  { event, key }: { readonly event: string; readonly key: Key },
): void {
  const { watcher } = keys;
  if (event === "expired") tx.onApplied(() => watcher.expired?.());
  if (!watcher.enabled) return;
  const change = { namespaceId: keys.space.namespaceId, event, key, by: keys };
  tx.onDurable(() => watcher.changed(change));
}

/** The key's header if it exists and has not expired. */
export function findHeader(view: CheckedView, keys: KeyContext, key: Key): Uint8Array | undefined {
  const header = keys.space.header(key);
  const row = view.get(header);
  if (row === undefined || isThere(row, keys.now)) return row;
  view.assume?.(header, { holds: stays(false, keys.now) });
  return undefined;
}

/** The same for an operation that a client reads a key with: it is counted. */
export function readHeader(view: CheckedView, keys: KeyContext, key: Key): Uint8Array | undefined {
  const row = findHeader(view, keys, key);
  countRead(keys, row);
  return row;
}

export function countRead({ watcher: { reads } }: KeyContext, row: Uint8Array | undefined): void {
  if (row === undefined) reads.misses++;
  else reads.hits++;
}

/**
 * What a write rests on, so that another's write to the key conflicts with it only if that changes:
 *
 *   key        all of the header
 *   type       that the key is there and of its type; of the header it changes only the count
 *   presence   whether the key is there; if it is, its header is replaced or removed
 *   nothing    the header is replaced, whatever is there
 */
export type RestsOn = "key" | "type" | "presence" | "nothing";

/** The same for an operation that then writes: an expired key is removed. */
export function findForWrite(tx: Transaction, keys: KeyContext, key: Key): Uint8Array | undefined {
  return findForChange(tx, keys, { key, restsOn: "key" });
}

/** The same, for an operation that rests on less than the whole key. */
export function findForChange(
  tx: Transaction,
  keys: KeyContext,
  change: { readonly key: Key; readonly restsOn: RestsOn },
): Uint8Array | undefined {
  const { key } = change;
  let { restsOn } = change;
  const header = keys.space.header(key);
  let found: Uint8Array | undefined;
  try {
    found = tx.get(header);
  } catch (error) {
    const needsOld = restsOn === "key" || restsOn === "type";
    if (needsOld || !isCronosError(error, "CORRUPTION")) throw error;
    found = emptyDamagedKey(tx, keys.space, key);
    restsOn = "key";
  }
  const row = found;
  const isFound = row !== undefined && isThere(row, keys.now);
  if (isFound && restsOn === "type") {
    tx.assume?.(header, typeStays(headerType(row), keys.now));
  } else if (restsOn === "nothing" || (row !== undefined && !(isFound && restsOn === "key"))) {
    tx.assume?.(header, replacing(keys, { key, seen: row, restsOn }));
  } else {
    // Type, expiry and the count of keys are only right if the row does not change until commit.
    tx.checkRow?.(header);
  }
  if (row === undefined || isFound) return row;
  removeKey(tx, keys, { key, row });
  changed(tx, keys, { event: "expired", key });
  return undefined;
}

function isThere(row: Uint8Array | undefined, now: number): boolean {
  if (row === undefined) return false;
  const expiry = headerExpiry(row);
  return expiry === 0 || expiry > now;
}

function stays(wasThere: boolean, now: number): Assumption["holds"] {
  return (row) => isThere(row, now) === wasThere;
}

function typeStays(type: KeyType, now: number): Assumption {
  return {
    holds: (row) => row !== undefined && isThere(row, now) && headerType(row) === type,
    // Nothing to correct, but a write depends on it.
    mend: () => {},
  };
}

/** For a write that replaces a row in a transaction: another may have changed it until commit. */
function replacing(
  { space, now, watcher }: KeyContext,
  write: { readonly key: Key; readonly seen: Uint8Array | undefined; readonly restsOn: RestsOn },
): Assumption {
  const { key, seen, restsOn } = write;
  const was = countOf(seen);
  const expiryWas = seen === undefined ? 0 : headerExpiry(seen);
  const prefixOf = (row: Uint8Array | undefined) => row && elementsPrefix(space, key, row);
  const removed = prefixOf(seen);
  // The write deletes the rows under the id that it has seen. After a RENAME they are another's.
  const needsSameRows = seen !== undefined && typeRowOf(seen).rowsBy === "id";
  const holds = restsOn === "nothing" ? () => true : stays(isThere(seen, now), now);
  return {
    holds: needsSameRows ? (row) => holds(row) && prefixOf(row) === removed : holds,
    // Count and expiry were computed for replacing the row that was seen, and are corrected for the
    // one that is there. If it is the same nothing is written, as the size of the commit assumes.
    mend: (tx, row) => {
      const is = countOf(row);
      const delta = { keys: was.keys - is.keys, timed: was.timed - is.timed };
      if (delta.keys !== 0 || delta.timed !== 0) addToCount(tx, space, delta);
      const expiryIs = row === undefined ? 0 : headerExpiry(row);
      if (expiryIs !== expiryWas) {
        if (expiryIs !== 0) tx.delete(space.expiry(key, expiryIs));
        if (expiryWas !== 0) putExpiryRow(tx, { space, now, watcher }, { key, expiry: expiryWas });
      }
      if (row === undefined || prefixOf(row) === removed) return;
      removeBody(tx, { space, now, watcher }, { key, row });
    },
  };
}

/** What a row adds to the count of keys. */
function countOf(row: Uint8Array | undefined): { readonly keys: number; readonly timed: number } {
  if (row === undefined) return { keys: 0, timed: 0 };
  return { keys: 1, timed: headerExpiry(row) === 0 ? 0 : 1 };
}

/** Throws WRONGTYPE unless the row, if there is one, is of the type. */
export function requireType(row: Uint8Array | undefined, type: KeyType): void {
  if (row === undefined || headerType(row) === type) return;
  throw new WrongTypeError(typeRowOf(row).name, keyTypeRow(type).name);
}

/**
 * When a key expires: at a time in Unix ms, never, or as before. "Never" is not 0, because Node 20
 * keeps converting objects whose field has held a small integer and then a large one.
 */
export type NewExpiry = number | "none" | "keep";

/** Unix ms; 0 = none. */
export function expiryTimeOf(expiry: NewExpiry, before: Uint8Array | undefined): number {
  if (typeof expiry === "number") return expiry;
  return expiry === "none" || before === undefined ? 0 : headerExpiry(before);
}

/** What a new header replaces, and what it holds. */
export interface NewHeader extends HeaderStart {
  readonly expiry: NewExpiry;
  /** The header that was there. */
  readonly before: Uint8Array | undefined;
  readonly bodyBytes: number;
}

/**
 * Stores a header and keeps expiry row and count in step; returns the body to fill. Fields of a
 * hash that was there before must be gone already.
 */
export function putHeader(tx: Transaction, keys: KeyContext, header: NewHeader): Buffer {
  const row = putHeaderRow(tx, keys, header);
  return row.subarray(row.length - header.bodyBytes);
}

/** The same, returning the row: its last `bodyBytes` are the body. */
export function putHeaderRow(tx: Transaction, keys: KeyContext, header: NewHeader): Buffer {
  const { key, before } = header;
  const expiry = expiryTimeOf(header.expiry, before);
  const expiryBefore = before === undefined ? 0 : headerExpiry(before);
  if (expiryBefore !== expiry) {
    if (expiryBefore !== 0) tx.delete(keys.space.expiry(key, expiryBefore));
    if (expiry !== 0) putExpiryRow(tx, keys, { key, expiry });
  }
  const timed = (expiry === 0 ? 0 : 1) - (expiryBefore === 0 ? 0 : 1);
  if (before === undefined) {
    addToCount(tx, keys.space, { keys: 1, timed });
    changed(tx, keys, { event: "new", key });
  } else if (timed !== 0) addToCount(tx, keys.space, { keys: 0, timed });
  const row = tx.reserve(keys.space.header(key), headerSize(key, header.bodyBytes));
  writeHeaderStart(row, header, expiry);
  return row;
}

/** Stores the same body with another expiry. */
export function putExpiry(
  tx: Transaction,
  keys: KeyContext,
  change: { readonly key: Key; readonly row: Uint8Array; readonly expiry: number },
): void {
  const { key, row, expiry } = change;
  const before = headerExpiry(row);
  if (before === expiry) return;
  if (before !== 0) tx.delete(keys.space.expiry(key, before));
  if (expiry !== 0) putExpiryRow(tx, keys, { key, expiry });
  const timed = (expiry === 0 ? 0 : 1) - (before === 0 ? 0 : 1);
  if (timed !== 0) addToCount(tx, keys.space, { keys: 0, timed });
  const copy = tx.reserve(keys.space.header(key), row.length);
  copy.set(row);
  copy.writeUIntLE(expiry, 1, 6);
}

function putExpiryRow(
  tx: Transaction,
  keys: KeyContext,
  { key, expiry }: { readonly key: Key; readonly expiry: number },
): void {
  tx.put(keys.space.expiry(key, expiry), noBytes);
  const { watcher } = keys;
  // Checked at commit: a key that was known to expire earlier may have expired by then.
  tx.atCommit((committing) => {
    if (expiry < watcher.nextExpiry) committing.onApplied(() => watcher.expiresAt(expiry));
  }, 0);
}

/** Removes a key with everything that belongs to it. */
export function removeKey(
  tx: Transaction,
  keys: KeyContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  removeHeader(tx, keys, { key, row });
  removeBody(tx, keys, { key, row });
}

/** Removes a key, but not the rows of its elements. */
export function removeHeader(
  tx: Transaction,
  keys: KeyContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  tx.delete(keys.space.header(key));
  const expiry = headerExpiry(row);
  if (expiry !== 0) tx.delete(keys.space.expiry(key, expiry));
  addToCount(tx, keys.space, { keys: -1, timed: expiry === 0 ? 0 : -1 });
}

/** Removes the rows beside the header. */
export function removeBody(
  tx: Transaction,
  keys: KeyContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  const prefix = elementsPrefix(keys.space, key, row);
  if (prefix !== undefined) tx.deleteRange(prefix, keyAfterPrefix(prefix));
}

/** How many keys the namespace has; expired ones count until they are removed. */
export function countKeys(view: ReadView, space: Keyspace): number {
  return countsOf(view.get(space.countKey)).keys;
}

/** The same of all namespaces together. */
export function countAllKeys(view: ReadView): number {
  const counts = Array.from(view.range(countPrefix, countPrefixEnd), ([, row]) => countsOf(row));
  return counts.reduce((sum, { keys }) => sum + keys, 0);
}

/** How many of a namespace's keys expire some time. */
export function countTimedKeys(view: ReadView, space: Keyspace): number {
  return countsOf(view.get(space.countKey)).timed;
}

/** How many keys a namespace has, and how many of them expire some time. */
export interface KeyCounts {
  readonly keys: number;
  readonly timed: number;
}

export function addToCount(tx: Transaction, space: Keyspace, delta: KeyCounts): void {
  // Without reading it in the transaction: two that add keys do not conflict.
  tx.modify(space.countKey, (before) => {
    const { keys, timed } = countsOf(before);
    return countsRow({ keys: keys + delta.keys, timed: timed + delta.timed });
  });
}

/** Stores the count of keys of a namespace. */
export function putCounts(tx: Transaction, space: Keyspace, counts: KeyCounts): void {
  tx.put(space.countKey, countsRow(counts));
}

export function countsOf(row: Uint8Array | undefined): KeyCounts {
  if (row === undefined) return { keys: 0, timed: 0 };
  const bytes = asBuffer(row);
  return { keys: bytes.readUIntLE(0, 6), timed: bytes.readUIntLE(6, 6) };
}

function countsRow({ keys, timed }: KeyCounts): Uint8Array {
  const row = Buffer.allocUnsafe(COUNT_BYTES);
  // Below zero if the same transaction removed the row, which had counted these keys.
  row.writeUIntLE(Math.max(0, keys), 0, 6);
  row.writeUIntLE(Math.max(0, timed), 6, 6);
  return row;
}

const COUNT_BYTES = 12;
const noBytes = new Uint8Array(0);
