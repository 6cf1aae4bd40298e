/**
 * Reads and writes the rows of this shard's keys for a command that runs in another process. See
 * keys/cross-shard-key-runner.ts.
 */
import { keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { expiryFromHeader, keyNameFromHeader } from "../../models/keys/header.ts";
import { elementsPrefix } from "../../models/keys/key-types.ts";
import { addToKeyCounts } from "../../models/keys/keys.ts";
import type { KeyCounts, KeyWatcher } from "../../models/keys/keys.ts";
import {
  expiryPrefix,
  headerRowPrefix,
  Keyspace,
  decodeExpiryRowKey,
} from "../../models/keys/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";

/**
 * The number of bytes of a collection's elements that are sent along with its header row, so that a
 * small collection needs only one round trip.
 */
export const ELEMENT_READ_AHEAD_BYTES = 1024;
/** The size limit of a reply. The caller repeats the requests that did not fit. */
const REPLY_BYTES_MAX = 16 * 1024 * 1024;

export interface RowRangeRequest {
  readonly start: Key;
  readonly end: Key;
  readonly reverse: boolean;
  readonly bytes: number;
  /** Whether the reply may be empty. If not, the first row is sent even if it exceeds `bytes`. */
  readonly isOptional?: boolean;
}

/** All rows of a range, in ascending order. */
export interface FetchedRowRange {
  readonly start: Key;
  readonly end: Key;
  readonly rows: readonly Row[];
}

/** One row, or a range. */
export type RowRequest = Key | RowRangeRequest;
export type RowReply = readonly [value: Uint8Array | undefined, span?: FetchedRowRange];

export interface RowReadOptions {
  /** Whether a header comes with the first elements of its key. */
  readonly readsAhead: boolean;
  /** Whether the transaction locks all keys of the shard, so that its reads cannot conflict. */
  readonly locksAllKeys: boolean;
  /** The number of rows at which a range, and the reply, ends. Earlier releases ignore it. */
  readonly rowsMax?: number;
}

/** A put if it has a value, a range deletion if it has an end key, and otherwise a delete. */
export type RowWrite = readonly [row: Key, valueOrEnd?: Uint8Array | Key];

/** Parses the key of a header row. `tail` is the user's key, shortened if it is long. */
export function parseHeaderRowKey(name: Key): { readonly namespaceId: number; readonly tail: Key } {
  const at = headerRowPrefix.length;
  return { namespaceId: readKeyU32(name, at), tail: name.slice(at + 4) };
}

/**
 * Returns the prefix of a collection's element rows, given its header row. See elementsPrefix().
 */
export function elementsPrefixOfHeader(name: Key, header: Uint8Array): Key | undefined {
  const { namespaceId, tail } = parseHeaderRowKey(name);
  return elementsPrefix(new Keyspace(namespaceId), keyNameFromHeader(tail, header), header);
}

export function readRequestedRows(
  view: ReadView,
  requests: readonly RowRequest[],
  { readsAhead = true, rowsMax = Number.POSITIVE_INFINITY }: Partial<RowReadOptions> = {},
): RowReply[] {
  const read = (row: Key): RowReply => (readsAhead ? readRow(view, row) : [view.get(row)]);
  const answers: RowReply[] = [];
  let bytes = 0;
  let rows = 0;
  for (const request of requests) {
    const answer: RowReply =
      typeof request === "string" ? read(request) : [undefined, readSpan(view, request, rowsMax)];
    answers.push(answer);
    bytes += rowReplyBytes(answer);
    rows += answer[1]?.rows.length ?? 0;
    if (bytes > REPLY_BYTES_MAX || rows >= rowsMax) break;
  }
  return answers;
}

/** Returns the request for the rest of a range that `rowsMax` has cut short, if any. */
export function restOfRange(
  request: RowRequest,
  answer: RowReply,
  rowsMax: number,
): RowRangeRequest | undefined {
  const [, span] = answer;
  if (typeof request === "string" || span?.rows.length !== rowsMax) return undefined;
  const bytes = Math.min(request.bytes, REPLY_BYTES_MAX) - rowReplyBytes(answer);
  const rest = {
    ...request,
    bytes,
    ...(request.reverse ? { end: span.start } : { start: span.end }),
  };
  return bytes > 0 && rest.start < rest.end ? rest : undefined;
}

export function rowReplyBytes([value, span]: RowReply): number {
  return (span?.rows ?? []).reduce((sum, row) => sum + rowBytes(row), value?.length ?? 0);
}

export function rowBytes([row, value]: Row): number {
  return row.length + value.length;
}

function readRow(view: ReadView, row: Key): RowReply {
  const value = view.get(row);
  const start =
    value && row.startsWith(headerRowPrefix) ? elementsPrefixOfHeader(row, value) : undefined;
  if (start === undefined) return [value];
  const range = { start, end: keyAfterPrefix(start) as Key, reverse: false };
  return [value, readSpan(view, { ...range, bytes: ELEMENT_READ_AHEAD_BYTES, isOptional: true })];
}

function readSpan(view: ReadView, request: RowRangeRequest, rowsMax?: number): FetchedRowRange {
  const { reverse, isOptional = false } = request;
  const span = { start: request.start, end: request.end, rows: [] as Row[] };
  let left = Math.min(request.bytes, REPLY_BYTES_MAX);
  for (const [row, value] of view.range(span.start, span.end, { reverse })) {
    left -= row.length + value.length;
    if (span.rows.length === rowsMax || (left < 0 && (isOptional || span.rows.length > 0))) {
      if (reverse) span.start = `${row}\0`;
      else span.end = row;
      break;
    }
    span.rows.push([row, value]);
  }
  if (reverse) span.rows.reverse();
  return span;
}

/**
 * Applies another process's row writes. It updates the key counts from the header rows, because
 * each shard counts its own keys.
 */
export function applyRemoteRowWrites(
  tx: Transaction,
  writes: readonly RowWrite[],
  watcher: KeyWatcher,
): void {
  const counts: CountChanges = new Map();
  for (const [row, value] of writes) {
    if (typeof value === "string") {
      tx.deleteRange(row, value);
      continue;
    }
    if (row.startsWith(headerRowPrefix)) countChange(counts, row, [tx.get(row), value]);
    if (value === undefined) tx.delete(row);
    else tx.put(row, value);
    if (value !== undefined && row.startsWith(expiryPrefix)) {
      tx.onApplied(() => watcher.expiresAt(decodeExpiryRowKey(row).at));
    }
  }
  for (const [id, change] of counts) addToKeyCounts(tx, new Keyspace(id), change);
}

/** The changes of the key counts, by namespace id. */
type CountChanges = Map<number, KeyCounts>;

function countChange(
  counts: CountChanges,
  name: Key,
  [before, after]: readonly [Uint8Array | undefined, Uint8Array | undefined],
): void {
  const expires = (header?: Uint8Array) => header !== undefined && expiryFromHeader(header) !== 0;
  const keys = Number(after !== undefined) - Number(before !== undefined);
  const timed = Number(expires(after)) - Number(expires(before));
  if (keys === 0 && timed === 0) return;
  const { namespaceId } = parseHeaderRowKey(name);
  const sum = counts.get(namespaceId) ?? { keys: 0, timed: 0 };
  counts.set(namespaceId, { keys: sum.keys + keys, timed: sum.timed + timed });
}
