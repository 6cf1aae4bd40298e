/**
 * The row of a change log that lists its watched scopes, with the start of each one's history. Each
 * new or renewed watch rewrites the row, so it replaces only its own entry in the encoded bytes.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { ElementCursor, readDocument } from "../../bson/read.ts";
import { Binary } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { enclosingScopes, encodeWatchedScope, isScopeAffected } from "./change-scope.ts";
import type { QualifiedBucketName, WatchedScope } from "./change-scope.ts";
import { storedChangeTime } from "./changes.ts";
import { changeLogRange, changeLogRowKey, sharedChangeLog } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";

/**
 * The retention period of changes. They are pruned earlier if there are more than
 * `RETAINED_CHANGES_MAX`.
 */
export const CHANGE_RETENTION_MS = 24 * 60 * 60 * 1000;
export const RETAINED_CHANGES_MAX = 1_000_000;
/** The lifetime of a watch that shard 0 has not confirmed. */
export const CONFIRM_MS = 60_000;

/** The point from which the history of a scope is complete. */
export interface ChangeHistoryStart {
  /** All changes from this number on were stored; the oldest may have been pruned. */
  readonly since: number;
  /** All changes from this time (Unix ms) onwards are available, in commit order. */
  readonly from: number;
}

export interface Watched extends ChangeHistoryStart {
  /** The time at which the watch expires, in Unix ms. */
  readonly until: number;
}

export type WatchedScopes = ReadonlyMap<WatchedScope, Watched>;

export interface WatchedRow {
  readonly bytes: Buffer;
  readonly watched: WatchedScopes;
}

/**
 * The rows that were last read or written, by key. An entry is used only for equal bytes, so
 * snapshots, lost writes and other databases of the process cannot make it wrong.
 */
const decodedRows = new Map<Key, WatchedRow>();
const DECODED_ROWS_MAX = 16;

export function isWatched(watched: WatchedScopes, name: QualifiedBucketName): boolean {
  return watched.size > 0 && (watched.has("") || isWatchedInNamespace(watched, name));
}

/** Like isWatched(), but ignores a watch of the whole database. */
export function isWatchedInNamespace(
  watched: WatchedScopes,
  { namespace, bucket }: QualifiedBucketName,
): boolean {
  const changed = encodeWatchedScope(namespace, bucket);
  if (bucket !== "") return watched.has(changed) || watched.has(namespace);
  return [...watched.keys()].some((scope) => scope !== "" && isScopeAffected(scope, changed));
}

/** Returns the longest history among the watched scopes that contain `scope`. */
export function historyStartOf(
  watched: WatchedScopes,
  scope: WatchedScope,
): ChangeHistoryStart | undefined {
  const around = enclosingScopes(scope).flatMap((each) => watched.get(each) ?? []);
  if (around.length === 0) return undefined;
  const since = Math.min(...around.map((each) => each.since));
  return { since, from: Math.min(...around.map((each) => each.from)) };
}

/** Advances the start of each affected history past `time`, the time of a pruned change. */
export function shorten(
  watched: Map<WatchedScope, Watched>,
  changed: WatchedScope,
  time: number,
): void {
  const scopes = changed.endsWith("\0") ? [...watched.keys()] : enclosingScopes(changed);
  for (const scope of scopes) {
    const old = watched.get(scope);
    if (old === undefined || !isScopeAffected(scope, changed)) continue;
    watched.set(scope, { ...old, from: Math.max(old.from, time + 1) });
  }
}

/** Returns the scopes that shard 0 makes all shards store. An unconfirmed one has `since` 0. */
export function readWatchedScopes(view: ReadView): readonly WatchedScope[] {
  const scopes: WatchedScope[] = [];
  readWatched(view).forEach(({ since }, scope) => since > 0 && scopes.push(scope));
  return scopes;
}

export function readWatched(view: ReadView, log = sharedChangeLog): WatchedScopes {
  const bytes = view.get(log.watchedKey);
  if (bytes === undefined) return new Map();
  const known = decodedRows.get(log.watchedKey);
  if (known?.bytes.equals(bytes) === true) return known.watched;
  const watched = decodeWatched(bytes, view);
  if (isReusable(asBuffer(bytes), watched)) remember(log, { bytes: Buffer.from(bytes), watched });
  return watched;
}

/** Returns the log's row with the entry of one scope added or replaced. */
export function rowWithWatch(
  view: ReadView,
  log: ChangeLogRows,
  [scope, entry]: readonly [WatchedScope, Watched],
): WatchedRow {
  const before = readWatched(view, log);
  const watched = new Map(before).set(scope, entry);
  const known = decodedRows.get(log.watchedKey);
  if (known?.watched !== before) return remember(log, { bytes: encodeWatched(watched), watched });
  const old = known.bytes;
  const index = before.has(scope) ? [...before.keys()].indexOf(scope) : before.size;
  let [start, end] = [old.length - 1, old.length - 1];
  if (index < before.size) {
    const cursor = new ElementCursor(old);
    for (let at = 0; at <= index; at++) cursor.next();
    [start, end] = [cursor.nameAt - 1, cursor.end];
  }
  const alone = encodeDocument(new Map([[String(index), entryValue(scope, entry)]]));
  const bytes = Buffer.concat([old.subarray(0, start), alone.subarray(4, -1), old.subarray(end)]);
  bytes.writeInt32LE(bytes.length);
  return remember(log, { bytes, watched });
}

function remember({ watchedKey }: ChangeLogRows, row: WatchedRow): WatchedRow {
  decodedRows.delete(watchedKey);
  const [oldest] = decodedRows.keys();
  if (oldest !== undefined && decodedRows.size >= DECODED_ROWS_MAX) decodedRows.delete(oldest);
  decodedRows.set(watchedKey, row);
  return row;
}

/**
 * Returns false for a row of an earlier version, whose meaning depends on other rows, and for a row
 * that lists a scope twice, whose entries are not at the positions that they have in `watched`.
 */
function isReusable(row: Buffer, watched: WatchedScopes): boolean {
  const cursor = new ElementCursor(row);
  let count = 0;
  for (; cursor.next(); count++)
    if (count === 0 && (cursor.value as readonly unknown[]).length <= 3) return false;
  return count === watched.size;
}

export function confirmedWatches(
  view: ReadView,
  log: ChangeLogRows,
  now: number,
): Map<WatchedScope, Watched> {
  return new Map([...readWatched(view, log)].filter(([, { until }]) => until > now + CONFIRM_MS));
}

export function decodeWatched(bytes: Uint8Array, view?: ReadView): WatchedScopes {
  const watched = new Map<WatchedScope, Watched>();
  for (const entry of readDocument(asBuffer(bytes)).values()) {
    const [scope, first, last, time] = entry as readonly [Binary, bigint, bigint, bigint?];
    const since = Number(first);
    const until = Number(last);
    // Earlier versions stored no start time. Use the time of the oldest change or of the last
    // watch.
    const oldest =
      time === undefined && view?.range(changeLogRowKey(since), changeLogRange.end, { limit: 1 });
    const [row] = oldest || [];
    const from = Number(
      time ?? (row ? storedChangeTime(asBuffer(row[1])) : until - CHANGE_RETENTION_MS),
    );
    watched.set(scope.bytes.toString(), { since, until, from });
  }
  return watched;
}

export function encodeWatched(watched: WatchedScopes): Buffer {
  const row = new Map<string, BsonValue>();
  for (const [scope, entry] of watched) row.set(String(row.size), entryValue(scope, entry));
  return encodeDocument(row);
}

function entryValue(scope: WatchedScope, { since, until, from }: Watched): BsonValue {
  return [new Binary(0, Buffer.from(scope)), ...[since, until, from].map(BigInt)];
}
