/**
 * The names that rows are locked by. A key has its own (key-names.ts). An ordered map has a fixed
 * number of them, its *stripes*: an entry is locked by one, a range by all. So a range is safe from
 * entries that are not there yet, and transactions on single entries seldom wait for each other.
 */
import type { Key } from "../../base/key.ts";
import { KeyNames } from "../../models/keys/key-names.ts";
import { mapOfRow, ZSpace } from "../../models/zmap/rows.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";

/** Prepared rows have the names: neither this nor the hash may change. */
const STRIPE_BITS = 6;
/** Of an entry's key. Its row has at least so many as they are. */
const HASHED_BYTES_MAX = 256;
const KEY_AT = new ZSpace(0).start.length;

/** What is used of an ordered map: the entries with these keys, or any. */
export type Entries = readonly Key[] | "all";

export function stripesOf(namespaceId: number, entries: Entries | undefined): Key[] {
  if (entries === undefined) return [];
  const { start } = new ZSpace(namespaceId);
  const all = entries === "all" ? Array(2 ** STRIPE_BITS).keys() : entries.map(stripeOf);
  return Array.from(all, (stripe) => start + String.fromCharCode(stripe));
}

/** The highest bits of FNV-1a, mixed once more: keys often differ in their last byte alone. */
function stripeOf(key: Key): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length && at < HASHED_BYTES_MAX; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return Math.imul(hash, 0x9e3779b1) >>> (32 - STRIPE_BITS);
}

export class LockNames extends KeyNames {
  hasEntries = false;

  override put(row: Key): void {
    const id = mapOfRow(row);
    if (id === undefined) super.put(row);
    else this.addEntries(id, [row.slice(KEY_AT)]);
  }

  /** No range has rows of two maps. */
  override deleteRange(start: Key, end: Key | undefined): void {
    const id = mapOfRow(start);
    if (id === undefined) super.deleteRange(start, end);
    else this.addEntries(id, "all");
  }

  addEntries(namespaceId: number, entries: Entries): void {
    this.hasEntries = true;
    for (const name of stripesOf(namespaceId, entries)) this.names?.add(name);
  }
}

/** How much a transaction's stamp matters on a shard: the highest claim gives it to the client. */
export const stampClaims = { none: 0, writesMap: 1, stampsMap: 2 } as const;

export interface Footprint {
  readonly names: readonly Key[] | undefined;
  readonly isWrite: boolean;
  readonly stampClaim: number;
}

export function footprintOf(transaction: InteractiveTransaction): Footprint {
  const read = new LockNames();
  const written = new LockNames();
  transaction.showRows(read.reads, written);
  const { stampedRows } = transaction;
  // Otherwise a greater stamp could be seen in the map before this one.
  for (const id of new Set([...(stampedRows ?? [])].flatMap((row) => mapOfRow(row) ?? []))) {
    read.addEntries(id, "all");
  }
  const names = read.names && written.names && [...read.names, ...written.names];
  const ofMap = stampedRows === undefined ? stampClaims.writesMap : stampClaims.stampsMap;
  const stampClaim = written.hasEntries ? ofMap : stampClaims.none;
  return { names, isWrite: written.names?.size !== 0, stampClaim };
}
