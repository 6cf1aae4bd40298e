/**
 * Keys by prefix, as an object store lists them: keys that go on with a separator are one *level*,
 * which costs one seek however many keys it has.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { headerExpiry, headerKey } from "./header.ts";
import type { KeyTypeName } from "./header.ts";
import { typeRowOf } from "./key-types.ts";
import type { Keyspace } from "./rows.ts";

/** Bytes of a key that stand in its row as they are, however long it is: see shortened(). */
const SAME_BYTES_MAX = 800;
/** What one slice reads. A string's value is in its row. */
const SLICE_ROWS = 256;
const SLICE_BYTES = 1024 * 1024;

export interface ListedKey {
  readonly key: Key;
  readonly type: KeyTypeName;
  /** Bytes of a string; otherwise the number of elements. */
  readonly size: number;
  readonly expiresAt?: number;
}

export interface KeyScan {
  readonly space: Keyspace;
  /** Wall clock: keys that have expired are left out. */
  readonly now: number;
  readonly prefix: Key;
}

export interface KeySlice {
  /** Rows that were looked at. */
  readonly scanned: number;
  /** Where to go on; undefined: the keys with the prefix are at their end. */
  readonly next: Key | undefined;
}

/** "stop": it belongs to the next slice. A key: it is taken, and so is all that begins so. */
export type Taking = "taken" | "stop" | { readonly level: Key };

/** Where the keys with a prefix begin. */
export function placeOf(prefix: Key): Key {
  return prefix.slice(0, SAME_BYTES_MAX);
}

/** Offers keys with the prefix from a place on, in the order of their bytes, and then returns. */
export function scanKeySlice(
  view: ReadView,
  { space, now, prefix }: KeyScan,
  { from, take }: { readonly from: Key; readonly take: (key: ListedKey) => Taking },
): KeySlice {
  const start = placeOf(prefix);
  const end = keyAfterPrefix(space.headers + start) as Key;
  const begin = space.headers + (from > start ? from : start);
  let scanned = 0;
  let bytes = 0;
  for (const [row, value] of begin < end ? view.range(begin, end) : []) {
    const place = row.slice(space.headers.length);
    if (scanned === SLICE_ROWS || bytes > SLICE_BYTES) return { scanned, next: place };
    const listed = listedKey(place, value, now);
    const taking = listed?.key.startsWith(prefix) === true ? take(listed) : "taken";
    if (taking === "stop") return { scanned, next: place };
    scanned++;
    bytes += value.length;
    if (taking !== "taken") return { scanned, next: keyAfterPrefix(taking.level) };
  }
  return { scanned, next: undefined };
}

/** The key up to and with the first separator behind the prefix; undefined: it has none. */
export function levelOf(key: Key, prefix: Key, separator: Key): Key | undefined {
  const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
  const end = at + separator.length;
  // The rows of what has a longer beginning in common are not next to each other.
  return at < 0 || end > SAME_BYTES_MAX ? undefined : key.slice(0, end);
}

/** The nearest key before or behind those with the prefix, if a slice finds one that is wanted. */
export function neighbourOf(
  view: ReadView,
  { space, now, prefix }: KeyScan,
  { reverse, isWanted }: { readonly reverse: boolean; readonly isWanted: (key: Key) => boolean },
): Key | undefined {
  const at = space.headers + placeOf(prefix);
  const [start, end] = reverse ? [space.headers, at] : [at, space.headersEnd];
  let bytes = 0;
  for (const [row, value] of view.range(start, end, { reverse, limit: SLICE_ROWS })) {
    const listed = listedKey(row.slice(space.headers.length), value, now);
    if (listed !== undefined && isWanted(listed.key)) return listed.key;
    bytes += value.length;
    if (bytes > SLICE_BYTES) break;
  }
  return undefined;
}

/** Undefined: it has expired. */
function listedKey(place: Key, row: Uint8Array, now: number): ListedKey | undefined {
  const expiresAt = headerExpiry(row);
  if (expiresAt !== 0 && expiresAt <= now) return undefined;
  const { name, size } = typeRowOf(row);
  return {
    key: headerKey(place, row),
    type: name,
    size: size(row),
    ...(expiresAt === 0 ? {} : { expiresAt }),
  };
}
