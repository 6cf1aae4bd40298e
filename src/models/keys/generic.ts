/**
 * Operations on keys of any type: existence, deletion, expiry, renaming, copying, listing.
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, keyU8 } from "../../base/key.ts";
import type { Random } from "../../ports/random.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { listFields } from "./hashes.ts";
import {
  bodyAt,
  hashCount,
  headerExpiry,
  headerKey,
  headerType,
  keyTypes,
  stringValue,
  writeCollectionBody,
} from "./header.ts";
import type { KeyType } from "./header.ts";
import { KeyError, noSuchKey } from "./key-error.ts";
import { elementsPrefix, typeRowOf } from "./key-types.ts";
import { isInt64Text } from "./numbers.ts";
import type { KeyContext } from "./keys.ts";
import {
  changed,
  countKeys,
  findForChange,
  findForWrite,
  findHeader,
  putExpiry,
  putHeaderRow,
  readHeader,
  removeHeader,
  removeKey,
} from "./keys.ts";
import {
  countPrefix,
  countPrefixEnd,
  expiryPrefix,
  expiryPrefixEnd,
  keysPrefix,
  keysPrefixEnd,
  readExpiryKey,
} from "./rows.ts";
import type { Keyspace } from "./rows.ts";

/** The key's type, or undefined when it does not exist. */
export function typeOfKey(view: ReadView, keys: KeyContext, key: Key): KeyType | undefined {
  const row = readHeader(view, keys, key);
  return row === undefined ? undefined : headerType(row);
}

/** DEL of one key: returns whether it was there. */
export function deleteKey(tx: Transaction, keys: KeyContext, key: Key): boolean {
  const row = findForChange(tx, keys, { key, restsOn: "presence" });
  if (row === undefined) return false;
  removeKey(tx, keys, { key, row });
  changed(tx, keys, { event: "del", key });
  return true;
}

/** Condition of an EXPIRE: against the expiry that exists (none counts as infinitely late). */
export interface ExpireCondition {
  readonly onlyNone?: boolean;
  readonly onlySome?: boolean;
  readonly onlyLater?: boolean;
  readonly onlyEarlier?: boolean;
}

/** EXPIRE and the like: returns whether the expiry was set. A time that has passed deletes. */
export function expireKey(
  tx: Transaction,
  keys: KeyContext,
  change: { readonly key: Key; readonly expiresAt: number; readonly condition: ExpireCondition },
): boolean {
  const { key, expiresAt, condition } = change;
  const row = findForWrite(tx, keys, key);
  if (row === undefined) return false;
  const before = headerExpiry(row);
  if (condition.onlyNone === true && before !== 0) return false;
  if (condition.onlySome === true && before === 0) return false;
  if (condition.onlyLater === true && (before === 0 || expiresAt <= before)) return false;
  if (condition.onlyEarlier === true && before !== 0 && expiresAt >= before) return false;
  if (expiresAt <= keys.now) {
    removeKey(tx, keys, { key, row });
    changed(tx, keys, { event: "del", key });
    return true;
  }
  putExpiry(tx, keys, { key, row, expiry: expiresAt });
  changed(tx, keys, { event: "expire", key });
  return true;
}

/** PERSIST: returns whether there was an expiry. */
export function persistKey(tx: Transaction, keys: KeyContext, key: Key): boolean {
  const row = findForWrite(tx, keys, key);
  if (row === undefined || headerExpiry(row) === 0) return false;
  putExpiry(tx, keys, { key, row, expiry: 0 });
  changed(tx, keys, { event: "persist", key });
  return true;
}

/** Expiry in Unix ms; -1 when there is none, -2 when there is no key. */
export function expiryOfKey(view: ReadView, keys: KeyContext, key: Key): number {
  const row = readHeader(view, keys, key);
  if (row === undefined) return -2;
  const expiry = headerExpiry(row);
  return expiry === 0 ? -1 : expiry;
}

/** RENAME and RENAMENX: returns whether it was renamed. Throws when there is no such key. */
export function renameKey(
  tx: Transaction,
  keys: KeyContext,
  names: { readonly from: Key; readonly to: Key; readonly onlyIfAbsent: boolean },
): boolean {
  const { from, to, onlyIfAbsent } = names;
  const row = findForWrite(tx, keys, from);
  if (row === undefined) throw new KeyError(noSuchKey);
  if (from === to) return !onlyIfAbsent;
  if (onlyIfAbsent && findForWrite(tx, keys, to) !== undefined) return false;
  if (typeRowOf(row).rowsBy === "name") {
    copyTo(tx, { keys, key: from, row }, { keys, key: to });
    removeKey(tx, keys, { key: from, row });
  } else {
    copyHeader(tx, row, { keys, key: to });
    removeHeader(tx, keys, { key: from, row });
  }
  changed(tx, keys, { event: "rename_from", key: from });
  changed(tx, keys, { event: "rename_to", key: to });
  return true;
}

export interface CopyRequest {
  readonly from: Key;
  readonly to: Key;
  readonly replace: boolean;
  /** The namespace of the copy, if it is another. */
  readonly into?: KeyContext;
}

/** COPY: returns whether it was copied. */
export function copyKey(tx: Transaction, keys: KeyContext, request: CopyRequest): boolean {
  const { from, to, replace, into = keys } = request;
  const row = findForWrite(tx, keys, from);
  if (row === undefined) return false;
  if (!replace && findForWrite(tx, into, to) !== undefined) return false;
  copyTo(tx, { keys, key: from, row }, { keys: into, key: to });
  changed(tx, into, { event: "copy_to", key: to });
  return true;
}

/** MOVE to another namespace, unless the key exists there: returns whether it was moved. */
export function moveKey(tx: Transaction, keys: KeyContext, target: PlacedKey): boolean {
  const { key } = target;
  const row = findForWrite(tx, keys, key);
  if (row === undefined || findForWrite(tx, target.keys, key) !== undefined) return false;
  copyTo(tx, { keys, key, row }, target);
  removeKey(tx, keys, { key, row });
  changed(tx, keys, { event: "move_from", key });
  changed(tx, target.keys, { event: "move_to", key });
  return true;
}

/** A page of a listing: the keys, and where to continue; undefined at the end. */
export interface KeyPage {
  readonly keys: readonly { readonly key: Key; readonly type: KeyType }[];
  readonly next: Key | undefined;
}

/**
 * Up to `limit` rows of the namespace from row-key tail `from` on, in key order. A key that is
 * there all the time while the pages are read one after another is in one of them.
 */
export function listKeys(
  view: ReadView,
  keys: KeyContext,
  page: { readonly from: Key; readonly limit: number },
): KeyPage {
  const { headers, headersEnd } = keys.space;
  const listed: { key: Key; type: KeyType }[] = [];
  let seen = 0;
  for (const [row, value] of view.range(headers + page.from, headersEnd)) {
    const tail = row.slice(headers.length);
    if (seen++ >= page.limit) return { keys: listed, next: tail };
    const expiry = headerExpiry(value);
    if (expiry !== 0 && expiry <= keys.now) continue;
    listed.push({ key: headerKey(tail, value), type: headerType(value) });
  }
  return { keys: listed, next: undefined };
}

/** FLUSHDB: removes every key of the namespace. Expiry rows go when they are due. */
export function removeAllKeys(tx: Transaction, space: Keyspace): void {
  for (const { start, end } of space.ranges) tx.deleteRange(start, end);
  tx.delete(space.countKey);
}

/** FLUSHALL: removes every key of every namespace. */
export function removeKeysEverywhere(tx: Transaction): void {
  tx.deleteRange(keysPrefix, keysPrefixEnd);
  tx.deleteRange(countPrefix, countPrefixEnd);
}

/** Keys among which one is drawn evenly. */
const EVEN_DRAW_KEYS = 256;

/**
 * Some key that has not expired; undefined when there is none. Of few keys each is as likely as the
 * others; of many, one whose bytes are near a drawn place between the first and the last.
 */
export function randomKey(view: ReadView, keys: KeyContext, random: Random): Key | undefined {
  const from = randomPlace(view, keys.space, random);
  const near = listKeys(view, keys, { from, limit: EVEN_DRAW_KEYS }).keys;
  const first = { from: "", limit: EVEN_DRAW_KEYS };
  const some = near.length > 0 ? near : listKeys(view, keys, first).keys;
  return some[random.below(Math.max(1, some.length))]?.key;
}

/** A row-key tail between the first and the last; "" when there are so few keys that all fit. */
function randomPlace(view: ReadView, space: Keyspace, random: Random): Key {
  if (countKeys(view, space) <= EVEN_DRAW_KEYS) return "";
  const { headers, headersEnd } = space;
  const [first] = view.range(headers, headersEnd, { limit: 1 });
  const [last] = view.range(headers, headersEnd, { limit: 1, reverse: true });
  if (first === undefined || last === undefined) return "";
  const low = first[0].slice(headers.length);
  const high = last[0].slice(headers.length);
  let same = 0;
  while (same < low.length && low[same] === high[same]) same++;
  const lowest = low.length > same ? low.charCodeAt(same) : 0;
  const highest = high.length > same ? high.charCodeAt(same) : 0xff;
  let place = low.slice(0, same) + keyU8(lowest + random.below(highest - lowest + 1));
  // What follows looks like the rest of some key: digits stay digits.
  for (let index = same + 1; index < Math.min(low.length, high.length, same + 9); index++) {
    const a = Math.min(low.charCodeAt(index), high.charCodeAt(index), 0x30);
    const b = Math.max(low.charCodeAt(index), high.charCodeAt(index), 0x39);
    place += keyU8(a + random.below(b - a + 1));
  }
  return place;
}

/** What active expiry found. */
export interface ExpiryScan {
  /** Rows it looked at. */
  readonly seen: number;
  /** When the next key expires; undefined: none does. */
  readonly next: number | undefined;
}

/** Removes keys whose time has come, looking at no more than `limit` rows. */
export function removeExpired(
  tx: Transaction,
  options: {
    readonly now: number;
    readonly limit: number;
    readonly contextOf: (namespaceId: number) => KeyContext;
  },
): ExpiryScan {
  const { now, limit, contextOf } = options;
  const rows: Key[] = [];
  let next: number | undefined;
  for (const [row] of tx.range(expiryPrefix, expiryPrefixEnd, { limit: limit + 1 })) {
    next = readExpiryKey(row).at;
    if (next > now || rows.length === limit) break;
    rows.push(row);
    next = undefined;
  }
  for (const row of rows) {
    const { at: due, namespaceId, tail } = readExpiryKey(row);
    tx.delete(row);
    const keys = contextOf(namespaceId);
    const header = tx.get(keys.space.headers + tail);
    // FLUSHDB leaves rows behind, of keys that are gone or there again with another expiry.
    if (header === undefined || headerExpiry(header) !== due) continue;
    const key = headerKey(tail, header);
    removeKey(tx, keys, { key, row: header });
    changed(tx, keys, { event: "expired", key });
  }
  return { seen: rows.length, next };
}

/** When the first key expires that is known to; undefined: none does. */
export function firstExpiry(view: ReadView): number | undefined {
  for (const [row] of view.range(expiryPrefix, expiryPrefixEnd, { limit: 1 })) {
    return readExpiryKey(row).at;
  }
  return undefined;
}

/**
 * Bytes of the key's rows, names included; for its elements an estimate from the first `samples`
 * rows. Undefined if there is no such key.
 */
export function bytesOfKey(
  view: ReadView,
  keys: KeyContext,
  { key, samples }: { readonly key: Key; readonly samples: number },
): number | undefined {
  const row = findHeader(view, keys, key);
  if (row === undefined) return undefined;
  const bytes = keys.space.header(key).length + row.length;
  const fields = elementsPrefix(keys.space, key, row);
  if (fields === undefined) return bytes;
  const sample = (prefix: Key) => {
    const sum = { rows: 0, bytes: 0 };
    for (const [name, value] of view.range(prefix, keyAfterPrefix(prefix), { limit: samples })) {
      sum.rows++;
      sum.bytes += name.length + value.length;
    }
    return sum;
  };
  const all = sample(fields);
  if (all.rows < samples) return bytes + all.bytes;
  const { size, elementRows } = typeRowOf(row);
  const kinds = elementRows?.map((kind) => sample(fields + kind)) ?? [all];
  const perElement = kinds.reduce((sum, kind) => sum + kind.bytes / Math.max(1, kind.rows), 0);
  return bytes + Math.round(perElement * size(row));
}

/** Fields, and bytes of each, up to which Redis packs a hash. */
const PACKED_FIELDS_MAX = 128;
const PACKED_BYTES_MAX = 64;
/** Bytes up to which Redis embeds a string. */
const EMBEDDED_BYTES_MAX = 44;

/**
 * OBJECT ENCODING's word for a key: what Redis would hold it as; undefined if it does not exist.
 */
export function encodingOfKey(view: ReadView, keys: KeyContext, key: Key): string | undefined {
  const row = findHeader(view, keys, key);
  if (row === undefined) return undefined;
  if (headerType(row) === keyTypes.hash) {
    if (hashCount(row) > PACKED_FIELDS_MAX) return "hashtable";
    const isPacked = listFields(view, keys, { key }).every(
      ([name, value]) => name.length <= PACKED_BYTES_MAX && value.length <= PACKED_BYTES_MAX,
    );
    return isPacked ? "listpack" : "hashtable";
  }
  const { encodings, size } = typeRowOf(row);
  if (encodings !== undefined) return encodings[size(row) <= PACKED_FIELDS_MAX ? 0 : 1];
  const value = stringValue(row);
  if (isInt64Text(value)) return "int";
  return value.length <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

interface PlacedKey {
  readonly keys: KeyContext;
  readonly key: Key;
}

/** Replaces a key by a copy of another, expiry included. */
function copyTo(
  tx: Transaction,
  from: PlacedKey & { readonly row: Uint8Array },
  to: PlacedKey,
): void {
  const header = copyHeader(tx, from.row, to);
  const { rowsBy, size } = typeRowOf(header);
  if (rowsBy === "id") writeCollectionBody(header, size(header), to.keys.watcher.newId());
  const source = elementsPrefix(from.keys.space, from.key, from.row);
  const target = elementsPrefix(to.keys.space, to.key, header);
  if (source === undefined || target === undefined) return;
  for (const [row, value] of tx.range(source, keyAfterPrefix(source))) {
    tx.put(target + row.slice(source.length), value);
  }
}

/** Replaces a key by one with the type, expiry and body of this header; returns the new header. */
function copyHeader(tx: Transaction, row: Uint8Array, { keys, key }: PlacedKey): Buffer {
  const old = findForWrite(tx, keys, key);
  if (old !== undefined) removeKey(tx, keys, { key, row: old });
  const body = row.subarray(bodyAt(row));
  const header = putHeaderRow(tx, keys, {
    key,
    type: headerType(row),
    expiry: headerExpiry(row) || "none",
    before: undefined,
    bodyBytes: body.length,
  });
  header.set(body, header.length - body.length);
  return header;
}
