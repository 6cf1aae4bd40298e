/**
 * The common parts of all operations on keys: finding a key that has not expired, storing a header,
 * removing a key with all its rows.
 *
 * For readers an expired key does not exist; a writer that finds one removes it first.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { readU48, writeU48 } from "../../base/little-endian.ts";
import type {
  RowMergeFunction,
  RowPrecondition,
  ConflictCheckedView,
  Transaction,
} from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { resetDamagedKey } from "./damaged-key.ts";
import {
  expiryFromHeader,
  headerSize,
  isHashWithId,
  keyTypeFromHeader,
  writeCommonHeaderFields,
} from "./header.ts";
import type { KeyAndType, KeyType } from "./header.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import { WrongTypeError } from "./key-error.ts";
import { elementsPrefix, keyTypeInfo, keyTypeInfoOfHeader } from "./key-types.ts";
import { keyCountPrefix, keyCountPrefixEnd } from "./rows.ts";
import type { Keyspace } from "./rows.ts";

/** A change to a key that has become durable. */
export interface KeyChange {
  readonly namespaceId: number;
  /**
   * The event's name in Redis keyspace notifications. "new" precedes the event that created the
   * key.
   */
  readonly event: string;
  readonly key: Key;
  /** The context of the operation that made the change, which identifies the client. */
  readonly by: KeyOperationContext;
}

/** How many reads found their key, and how many did not. */
export interface KeyHitCounters {
  hits: number;
  misses: number;
}

/** Notified of changes to keys. */
export interface KeyWatcher {
  /** The hit and miss counters, which read operations increment. */
  readonly reads: KeyHitCounters;
  /** Whether changed() is to be called at all. */
  readonly enabled: boolean;
  changed(change: KeyChange): void;
  /**
   * Called when an expired key is removed. It serves statistics, so it does not wait for
   * durability.
   */
  expired?(): void;
  /** Set while there are caches. It is called when a key is found or created. */
  readonly used?: ((namespaceId: number, key: Key) => void) | undefined;
  /** Called when a write gives a key an expiry, so that expiry can keep up with writers. */
  expiryAdded?(): void;
  /** The earliest known expiry of a key, Unix ms. */
  readonly nextExpiry: number;
  /** Called when a key gets an expiry that is earlier than `nextExpiry`. */
  expiresAt(time: number): void;
  /** Generates the id of a new collection; see collection-ids.ts. */
  readonly newId: () => Key;
}

/**
 * The namespace, current time and watcher for an operation. The object may be reused afterwards.
 */
export interface KeyOperationContext {
  readonly space: Keyspace;
  /** Wall clock, Unix ms. */
  readonly now: number;
  readonly watcher: KeyWatcher;
  /** The context that identifies the client, if this is a copy of it. A copy never changes. */
  readonly client?: KeyOperationContext;
}

/** Reports what happened to a key, once it is durable. */
export function notifyKeyChanged(
  tx: Transaction,
  keys: KeyOperationContext,
  { event, key }: { readonly event: string; readonly key: Key },
): void {
  const { watcher } = keys;
  if (event === "expired") tx.onApplied(() => watcher.expired?.());
  if (!watcher.enabled) return;
  const change = { namespaceId: keys.space.namespaceId, event, key, by: keys.client ?? keys };
  tx.onDurable(() => watcher.changed(change));
}

/** Returns the key's header if it exists and has not expired. */
export function findLiveKeyHeader(
  view: ConflictCheckedView,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  const header = keys.space.header(key);
  const row = view.get(header);
  if (row !== undefined) keys.watcher.used?.(keys.space.namespaceId, key);
  if (row === undefined || isLive(row, keys.now)) return row;
  view.assume?.(header, { holds: stays(false, keys.now) });
  return undefined;
}

/** Works like findLiveKeyHeader(), and also counts the read as a hit or a miss. */
export function readHeaderAndRecordHit(
  view: ConflictCheckedView,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  const row = findLiveKeyHeader(view, keys, key);
  recordHitOrMiss(keys, row);
  return row;
}

export function recordHitOrMiss(
  { watcher: { reads } }: KeyOperationContext,
  row: Uint8Array | undefined,
): void {
  if (row === undefined) reads.misses++;
  else reads.hits++;
}

/**
 * The part of a key's old state that a write depends on. A concurrent write conflicts only if it
 * changes that part:
 *
 *   key        the whole header
 *   type       the key's existence and type; the write changes only the header's count
 *   presence   the key's existence; the write replaces or removes the header
 *   nothing    no part; the write replaces the header unconditionally
 */
export type KeyConflictScope = "key" | "type" | "presence" | "nothing";

/**
 * Returns the key's header for a write, or undefined if it is missing. An expired key is removed
 * first.
 */
export function findHeaderForWrite(
  tx: Transaction,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  return findHeaderWithConflictScope(tx, keys, { key, restsOn: "key" });
}

/**
 * Works like findHeaderForWrite(), but conflicts only with changes to the state that `restsOn`
 * names.
 */
export function findHeaderWithConflictScope(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  change: { readonly key: Key; readonly restsOn: KeyConflictScope },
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
    found = resetDamagedKey(tx, keys.space, key);
    restsOn = "key";
  }
  const row = found;
  const isFound = row !== undefined && isLive(row, keys.now);
  if (isFound) keys.watcher.used?.(keys.space.namespaceId, key);
  // Every change of a hash with an id writes its header, as for a collection.
  if (isFound && restsOn === "type" && isHashWithId(row)) restsOn = "key";
  if (isFound && restsOn === "type") {
    tx.assume?.(header, typeStays(keyTypeFromHeader(row), keys.now));
  } else if (restsOn === "nothing" || (row !== undefined && !(isFound && restsOn === "key"))) {
    tx.assume?.(header, new ReplacedHeader(keys, { key, seen: row, restsOn }));
  } else {
    // Make any concurrent change of the header a conflict, because the type, the expiry and the key
    // count were derived from it.
    tx.checkRow?.(header);
  }
  if (row === undefined || isFound) return row;
  const remove = (): void => removeKey(tx, keys, { key, row });
  if (tx.unnoticed === undefined) remove();
  else tx.unnoticed(remove);
  notifyKeyChanged(tx, keys, { event: "expired", key });
  return undefined;
}

function isLive(row: Uint8Array | undefined, now: number): boolean {
  if (row === undefined) return false;
  const expiry = expiryFromHeader(row);
  return expiry === 0 || expiry > now;
}

function stays(wasThere: boolean, now: number): RowPrecondition["holds"] {
  return (row) => isLive(row, now) === wasThere;
}

function typeStays(type: KeyType, now: number): RowPrecondition {
  return {
    holds: (row) =>
      row !== undefined &&
      isLive(row, now) &&
      keyTypeFromHeader(row) === type &&
      !isHashWithId(row),
    // No rows need adjusting at commit. The empty callback still signals that a write depends on
    // the header.
    correct: () => {},
  };
}

/**
 * The commit-time check for a write that replaces a header, which others may change until then. A
 * large MSET or DEL keeps one for each key, so it has no closures and does not keep the old row.
 */
class ReplacedHeader implements RowPrecondition {
  readonly #keys: KeyOperationContext;
  readonly #key: Key;
  /** The expiry of the header that was read: 0 if it had none, and undefined if it was missing. */
  readonly #expiry: number | undefined;
  /** The prefix of the element rows that the write deletes. */
  readonly #removed: Key | undefined;
  /** Whether the key must exist at commit, or undefined if that does not matter. */
  readonly #mustExist: boolean | undefined;
  /**
   * A collection must also have the same id at commit. The write deletes the rows under that id,
   * which after a concurrent RENAME belong to another key.
   */
  readonly #needsSameRows: boolean;

  constructor(
    keys: KeyOperationContext,
    write: {
      readonly key: Key;
      readonly seen: Uint8Array | undefined;
      readonly restsOn: KeyConflictScope;
    },
  ) {
    const { key, seen, restsOn } = write;
    const { space, now, watcher } = keys;
    // A session reuses its context for later operations, but a copy never changes.
    this.#keys = keys.client === undefined ? { space, now, watcher } : keys;
    this.#key = key;
    this.#expiry = seen && expiryFromHeader(seen);
    this.#removed = this.#prefixOf(seen);
    this.#mustExist = restsOn === "nothing" ? undefined : isLive(seen, now);
    this.#needsSameRows = seen !== undefined && keyTypeInfoOfHeader(seen).rowsBy === "id";
  }

  holds(row: Uint8Array | undefined): boolean {
    if (this.#needsSameRows && this.#prefixOf(row) !== this.#removed) return false;
    return this.#mustExist === undefined || isLive(row, this.#keys.now) === this.#mustExist;
  }

  /**
   * Adjusts the key count and expiry rows if another client has changed the header since it was
   * read. If it is unchanged, nothing is written, which the commit's size estimate relies on.
   */
  correct(tx: Transaction, row: Uint8Array | undefined): void {
    const keys = this.#keys;
    const key = this.#key;
    const expiry = row && expiryFromHeader(row);
    const [was, is] = [countOf(this.#expiry), countOf(expiry)];
    const delta = { keys: was.keys - is.keys, timed: was.timed - is.timed };
    if (delta.keys !== 0 || delta.timed !== 0) addToKeyCounts(tx, keys.space, delta);
    const [expiryWas, expiryIs] = [this.#expiry ?? 0, expiry ?? 0];
    if (expiryIs !== expiryWas) {
      if (expiryIs !== 0) tx.delete(keys.space.expiry(key, expiryIs));
      if (expiryWas !== 0) putExpiryRow(tx, keys, { key, expiry: expiryWas });
    }
    if (row === undefined || this.#prefixOf(row) === this.#removed) return;
    removeElementRows(tx, keys, { key, row });
  }

  #prefixOf(row: Uint8Array | undefined): Key | undefined {
    return row && elementsPrefix(this.#keys.space, this.#key, row);
  }
}

/** Returns the contribution to the key counts of a header with this expiry, or of a missing one. */
function countOf(expiry: number | undefined): KeyCounts {
  if (expiry === undefined) return { keys: 0, timed: 0 };
  return { keys: 1, timed: expiry === 0 ? 0 : 1 };
}

/** Throws WRONGTYPE unless the row, if there is one, is of the type. */
export function requireKeyType(row: Uint8Array | undefined, type: KeyType): void {
  if (row === undefined || keyTypeFromHeader(row) === type) return;
  throw new WrongTypeError(keyTypeInfoOfHeader(row).name, keyTypeInfo(type).name);
}

/**
 * When a key expires: at a time in Unix ms, never, or as before. "Never" is a string rather than 0
 * for speed: V8 in Node 20 keeps changing the layout of objects whose field has held a small
 * integer and then a large one.
 */
export type ExpiryUpdate = number | "none" | "keep";

/** Resolves a `ExpiryUpdate` to Unix ms, or to 0 for no expiry. */
export function resolveExpiryUpdate(expiry: ExpiryUpdate, before: Uint8Array | undefined): number {
  if (typeof expiry === "number") return expiry;
  return expiry === "none" || before === undefined ? 0 : expiryFromHeader(before);
}

/** Describes a header to write. */
export interface KeyHeaderToWrite extends KeyAndType {
  readonly expiry: ExpiryUpdate;
  /** The header being replaced, or undefined for a new key. */
  readonly before: Uint8Array | undefined;
  readonly bodyBytes: number;
}

/**
 * Stores a header, updates the expiry row and key count, and returns the body for the caller to
 * fill. If it replaces a hash, the caller must already have deleted the fields.
 */
export function putHeaderReturningBody(
  tx: Transaction,
  keys: KeyOperationContext,
  header: KeyHeaderToWrite,
): Buffer {
  const row = putHeaderReturningRow(tx, keys, header);
  return row.subarray(row.length - header.bodyBytes);
}

/**
 * Works like putHeaderReturningBody(), but returns the whole row. Its last `bodyBytes` bytes are
 * the body.
 */
export function putHeaderReturningRow(
  tx: Transaction,
  keys: KeyOperationContext,
  header: KeyHeaderToWrite,
): Buffer {
  const { key, before } = header;
  const expiry = resolveExpiryUpdate(header.expiry, before);
  const expiryBefore = before === undefined ? 0 : expiryFromHeader(before);
  if (expiryBefore !== expiry) {
    if (expiryBefore !== 0) tx.delete(keys.space.expiry(key, expiryBefore));
    if (expiry !== 0) putExpiryRow(tx, keys, { key, expiry });
  }
  const timed = (expiry === 0 ? 0 : 1) - (expiryBefore === 0 ? 0 : 1);
  if (before === undefined) {
    addToKeyCounts(tx, keys.space, { keys: 1, timed });
    keys.watcher.used?.(keys.space.namespaceId, key);
    notifyKeyChanged(tx, keys, { event: "new", key });
  } else if (timed !== 0) addToKeyCounts(tx, keys.space, { keys: 0, timed });
  const row = tx.reserve(keys.space.header(key), headerSize(key, header.bodyBytes));
  writeCommonHeaderFields(row, header, expiry);
  return row;
}

/** Changes a key's expiry and keeps its value. An expiry of 0 means none. */
export function putExpiry(
  tx: Transaction,
  keys: KeyOperationContext,
  change: { readonly key: Key; readonly row: Uint8Array; readonly expiry: number },
): void {
  const { key, row, expiry } = change;
  const before = expiryFromHeader(row);
  if (before === expiry) return;
  if (before !== 0) tx.delete(keys.space.expiry(key, before));
  if (expiry !== 0) putExpiryRow(tx, keys, { key, expiry });
  const timed = (expiry === 0 ? 0 : 1) - (before === 0 ? 0 : 1);
  if (timed !== 0) addToKeyCounts(tx, keys.space, { keys: 0, timed });
  const copy = tx.reserve(keys.space.header(key), row.length);
  copy.set(row);
  copy.writeUIntLE(expiry, 1, 6);
}

function putExpiryRow(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, expiry }: { readonly key: Key; readonly expiry: number },
): void {
  tx.put(keys.space.expiry(key, expiry), noBytes);
  const { watcher } = keys;
  watcher.expiryAdded?.();
  // Compare with `nextExpiry` at commit rather than now, because the key that is due next may have
  // expired by then.
  tx.atCommit((committing) => {
    if (expiry < watcher.nextExpiry) committing.onApplied(() => watcher.expiresAt(expiry));
  }, 0);
}

/** Removes a key with everything that belongs to it. */
export function removeKey(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  removeHeader(tx, keys, { key, row });
  removeElementRows(tx, keys, { key, row });
}

/** Removes a key, but not the rows of its elements. */
export function removeHeader(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  tx.delete(keys.space.header(key));
  const expiry = expiryFromHeader(row);
  if (expiry !== 0) tx.delete(keys.space.expiry(key, expiry));
  addToKeyCounts(tx, keys.space, { keys: -1, timed: expiry === 0 ? 0 : -1 });
}

/** Removes a key's element rows, but not its header. */
export function removeElementRows(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, row }: { readonly key: Key; readonly row: Uint8Array },
): void {
  const prefix = elementsPrefix(keys.space, key, row);
  if (prefix !== undefined) tx.deleteRange(prefix, keyAfterPrefix(prefix));
}

/** Returns how many keys the namespace has; expired ones count until they are removed. */
export function countKeys(view: ReadView, space: Keyspace): number {
  return decodeKeyCounts(view.get(space.countKey)).keys;
}

/** Returns the total number of keys in all namespaces. */
export function countAllKeys(view: ReadView): number {
  const counts = Array.from(view.range(keyCountPrefix, keyCountPrefixEnd), ([, row]) =>
    decodeKeyCounts(row),
  );
  return counts.reduce((sum, { keys }) => sum + keys, 0);
}

/** Returns the number of keys in the namespace that have an expiry. */
export function countKeysWithExpiry(view: ReadView, space: Keyspace): number {
  return decodeKeyCounts(view.get(space.countKey)).timed;
}

/** The number of keys in a namespace, and the number of those that have an expiry. */
export interface KeyCounts {
  readonly keys: number;
  readonly timed: number;
}

export function addToKeyCounts(tx: Transaction, space: Keyspace, delta: KeyCounts): void {
  // modify() does not count as a read, so two transactions that add keys do not conflict.
  tx.modify(space.countKey, keyCountMerge(delta));
}

type KeyCountMerge = RowMergeFunction & { readonly delta: KeyCounts };

function newKeyCountMerge(delta: KeyCounts): KeyCountMerge {
  const merge = (before: Uint8Array | undefined): Uint8Array => {
    const { keys, timed } = decodeKeyCounts(before);
    return countsRow({ keys: keys + delta.keys, timed: timed + delta.timed });
  };
  return Object.assign(merge, { delta, combine: combineKeyCountMerges });
}

function combineKeyCountMerges(
  all: readonly (RowMergeFunction | KeyCountMerge)[],
): RowMergeFunction | undefined {
  const sum = { keys: 0, timed: 0 };
  for (const merge of all) {
    if (!("delta" in merge)) return undefined;
    sum.keys += merge.delta.keys;
    sum.timed += merge.delta.timed;
  }
  return keyCountMerge(sum);
}

/** Nearly all changes are by one key, so their functions are shared. */
const smallKeyCountMerges = [-1, 0, 1].map((keys) =>
  [-1, 0, 1].map((timed) => newKeyCountMerge({ keys, timed })),
);

function keyCountMerge(delta: KeyCounts): KeyCountMerge {
  return smallKeyCountMerges[delta.keys + 1]?.[delta.timed + 1] ?? newKeyCountMerge(delta);
}

/** Stores the count of keys of a namespace. */
export function putKeyCounts(tx: Transaction, space: Keyspace, counts: KeyCounts): void {
  tx.put(space.countKey, countsRow(counts));
}

export function decodeKeyCounts(row: Uint8Array | undefined): KeyCounts {
  if (row === undefined) return { keys: 0, timed: 0 };
  return { keys: readU48(row, 0), timed: readU48(row, 6) };
}

function countsRow({ keys, timed }: KeyCounts): Uint8Array {
  const row = Buffer.allocUnsafe(COUNT_BYTES);
  // A count can go negative if the same transaction deleted the count row, so clamp it at zero.
  writeU48(row, Math.max(0, keys), 0);
  writeU48(row, Math.max(0, timed), 6);
  return row;
}

const COUNT_BYTES = 12;
const noBytes = new Uint8Array(0);
