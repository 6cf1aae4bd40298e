/**
 * Copies a key with all its rows, for transfer to another shard. No keyspace notifications are
 * sent.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { headerBodyOffset, expiryFromHeader, keyTypeFromHeader } from "./header.ts";
import { elementsPrefix } from "./key-types.ts";
import { putHeaderReturningBody, removeKey } from "./keys.ts";
import type { KeyOperationContext, KeyWatcher } from "./keys.ts";
import type { Keyspace } from "./rows.ts";

/** An element row: the part of its row key after elementsPrefix(), and its value. */
export type ElementRow = readonly [tail: Key, value: Uint8Array];

export interface KeyTransferData {
  readonly header: Uint8Array;
  readonly fields: readonly ElementRow[];
}

/** Copies a key's header and up to about `bytesMax` bytes of its element rows. */
export function readKeyForTransfer(
  view: ReadView,
  space: Keyspace,
  { key, header, bytesMax }: { key: Key; header: Uint8Array; bytesMax?: number },
): KeyTransferData {
  const prefix = elementsPrefix(space, key, header);
  const fields = prefix === undefined ? [] : readElementRows(view, prefix, { bytesMax });
  return { header: Buffer.from(header), fields };
}

/**
 * Copies the rows under `prefix` that follow the suffix `after`, until they total `bytesMax` bytes.
 */
export function readElementRows(
  view: ReadView,
  prefix: Key,
  { after, bytesMax = Infinity }: { after?: Key | undefined; bytesMax?: number | undefined },
): ElementRow[] {
  const rows: ElementRow[] = [];
  let bytes = 0;
  const start = after === undefined ? prefix : `${prefix}${after}\0`;
  for (const [row, value] of view.range(start, keyAfterPrefix(prefix))) {
    rows.push([row.slice(prefix.length), Buffer.from(value)]);
    bytes += row.length + value.length;
    if (bytes >= bytesMax) break;
  }
  return rows;
}

/** Replaces the key with `copy`, or deletes the key if `copy` is undefined. */
export function replaceKeyFromTransfer(
  tx: Transaction,
  { space, now, watcher }: KeyOperationContext,
  { key, copy }: { readonly key: Key; readonly copy: KeyTransferData | undefined },
): void {
  const keys = { space, now, watcher: withoutNotifications(watcher) };
  const row = tx.get(space.header(key));
  if (row !== undefined) removeKey(tx, keys, { key, row });
  if (copy === undefined) return;
  const { header, fields } = copy;
  const body = header.subarray(headerBodyOffset(header));
  const expiry = expiryFromHeader(header) || "none";
  const about = { type: keyTypeFromHeader(header), expiry, bodyBytes: body.length } as const;
  putHeaderReturningBody(tx, keys, { key, ...about, before: undefined }).set(body);
  const prefix = elementsPrefix(space, key, header);
  if (prefix === undefined) return;
  for (const [tail, value] of fields) tx.put(prefix + tail, value);
}

/** Wraps a watcher so that it tracks expiries and reads but sends no keyspace notifications. */
export function withoutNotifications(watcher: KeyWatcher): KeyWatcher {
  return {
    reads: watcher.reads,
    newId: watcher.newId,
    enabled: false,
    changed: () => {},
    get nextExpiry() {
      return watcher.nextExpiry;
    },
    expiresAt: (time) => watcher.expiresAt(time),
  };
}
