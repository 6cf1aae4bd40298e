/**
 * Lists keys by prefix, like folders in an object store. Keys that are equal up to the next
 * separator form one *level*, which costs one seek however many keys it has.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { expiryFromHeader, keyNameFromHeader } from "./header.ts";
import type { KeyTypeName } from "./header.ts";
import { keyTypeInfoOfHeader } from "./key-types.ts";
import type { Keyspace } from "./rows.ts";

/**
 * The number of leading bytes that appear unchanged in the row key of even a long key; see
 * shortenLongName().
 */
const VERBATIM_BYTES_MAX = 800;
/**
 * The limits of one scan slice. Bytes are limited too, because a string's value is in its header
 * row.
 */
const SLICE_ROWS = 256;
const SLICE_BYTES = 1024 * 1024;

export interface ListedKey {
  readonly key: Key;
  readonly type: KeyTypeName;
  /** The length of a string in bytes, or the number of elements for other types. */
  readonly size: number;
  readonly expiresAt?: number;
}

export interface KeyPrefixScanOptions {
  readonly space: Keyspace;
  /** The wall-clock time, which is used to skip expired keys. */
  readonly now: number;
  readonly prefix: Key;
}

export interface KeyScanProgress {
  /** The number of rows scanned. */
  readonly scanned: number;
  /** The cursor for the next slice, or undefined if there are no more keys with the prefix. */
  readonly next: Key | undefined;
}

/**
 * A visitor's decision about a key. "taken" continues the scan, "stop" leaves the key for the next
 * slice, and `{ level }` ends the slice and skips all keys with that prefix.
 */
export type KeyScanDecision = "taken" | "stop" | { readonly level: Key };

/** Returns the scan cursor at which the keys with `prefix` begin. */
export function scanCursorForPrefix(prefix: Key): Key {
  return prefix.slice(0, VERBATIM_BYTES_MAX);
}

/**
 * Scans one bounded slice from the cursor `from`, calling `take` for each matching key in byte
 * order.
 */
export function scanKeyBatchByPrefix(
  view: ReadView,
  { space, now, prefix }: KeyPrefixScanOptions,
  { from, take }: { readonly from: Key; readonly take: (key: ListedKey) => KeyScanDecision },
): KeyScanProgress {
  const start = scanCursorForPrefix(prefix);
  const end = keyAfterPrefix(space.headers + start) as Key;
  const begin = space.headers + (from > start ? from : start);
  if (begin >= end) return { scanned: 0, next: undefined };
  const scan = new TombstoneLimitedScan(begin, end);
  let scanned = 0;
  let bytes = 0;
  for (const [row, value] of scan.rows(view)) {
    const rowKeySuffix = row.slice(space.headers.length);
    if (scanned === SLICE_ROWS || bytes > SLICE_BYTES) return { scanned, next: rowKeySuffix };
    const listed = listedKey(rowKeySuffix, value, now);
    const taking = listed?.key.startsWith(prefix) === true ? take(listed) : "taken";
    if (taking === "stop") return { scanned, next: rowKeySuffix };
    scanned++;
    bytes += value.length;
    if (taking !== "taken") return { scanned, next: keyAfterPrefix(taking.level) };
  }
  return { scanned, next: scan.next?.slice(space.headers.length) };
}

/**
 * Returns the key through the first separator after the prefix, or undefined if there is no
 * separator.
 */
export function prefixThroughSeparator(key: Key, prefix: Key, separator: Key): Key | undefined {
  const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
  const end = at + separator.length;
  // Do not group by a longer prefix: the rows of its keys are not adjacent, so one seek cannot skip
  // them.
  return at < 0 || end > VERBATIM_BYTES_MAX ? undefined : key.slice(0, end);
}

/**
 * Returns the wanted key nearest to `prefix` in the given direction, scanning at most one slice.
 */
export function findKeyNearestToPrefix(
  view: ReadView,
  { space, now, prefix }: KeyPrefixScanOptions,
  { reverse, isWanted }: { readonly reverse: boolean; readonly isWanted: (key: Key) => boolean },
): Key | undefined {
  const at = space.headers + scanCursorForPrefix(prefix);
  const [start, end] = reverse ? [space.headers, at] : [at, space.headersEnd];
  let bytes = 0;
  for (const [row, value] of new TombstoneLimitedScan(start, end, reverse).rows(view, SLICE_ROWS)) {
    const listed = listedKey(row.slice(space.headers.length), value, now);
    if (listed !== undefined && isWanted(listed.key)) return listed.key;
    bytes += value.length;
    if (bytes > SLICE_BYTES) break;
  }
  return undefined;
}

/** Describes a key for a listing. Returns undefined if the key has expired. */
function listedKey(rowKeySuffix: Key, row: Uint8Array, now: number): ListedKey | undefined {
  const expiresAt = expiryFromHeader(row);
  if (expiresAt !== 0 && expiresAt <= now) return undefined;
  const { name, size } = keyTypeInfoOfHeader(row);
  return {
    key: keyNameFromHeader(rowKeySuffix, row),
    type: name,
    size: size(row),
    ...(expiresAt === 0 ? {} : { expiresAt }),
  };
}
