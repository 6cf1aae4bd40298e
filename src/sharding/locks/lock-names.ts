/**
 * Maps rows to lock names. Each key has its own name (affected-key-collector.ts). An ordered map
 * has a fixed number of names, its *stripes*: an entry locks one stripe, and a range locks all.
 * This protects a range from new entries, while transactions on single entries rarely block each
 * other.
 */
import type { Key } from "../../base/key.ts";
import { finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import {
  AffectedKeyCollector,
  rowsOfAffectedKey,
  rowsOfAllKeys,
} from "../../models/keys/affected-key-collector.ts";
import { allZMapRowsRange, namespaceIdOfMapRow, ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { WantedRows, WriteSink } from "../../shard/write-overlay.ts";
import type { DocumentReadWriteSet } from "./document-read-write-set.ts";

/**
 * The number of hash bits that select the lock of an ordered map entry. Lock names are stored with
 * prepared transactions, so neither this value nor the hash may change.
 */
const STRIPE_BITS = 6;
/**
 * The number of leading bytes of an entry's key that are hashed. Row keys keep at least this many
 * bytes of a long key unchanged, so a key and its row select the same lock.
 */
const HASHED_BYTES_MAX = 256;
const KEY_AT = new ZMapKeyspace(0).start.length;

/** The keys of the ordered map entries that an operation uses, or "all". */
export type OrderedMapEntryKeys = readonly Key[] | "all";

export function orderedMapLockStripes(
  namespaceId: number,
  entries: OrderedMapEntryKeys | undefined,
): Key[] {
  if (entries === undefined) return [];
  const { start } = new ZMapKeyspace(namespaceId);
  const all = entries === "all" ? Array(2 ** STRIPE_BITS).keys() : entries.map(stripeOf);
  return Array.from(all, (stripe) => start + String.fromCharCode(stripe));
}

/**
 * Returns the highest bits of the key's FNV-1a hash, mixed once more because keys often differ only
 * in their last byte.
 */
function stripeOf(key: Key): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length && at < HASHED_BYTES_MAX; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return Math.imul(hash, 0x9e3779b1) >>> (32 - STRIPE_BITS);
}

/** Yields the rows that may have one of the names. A stripe stands for its whole ordered map. */
export function* rowsOfLockNames(names: readonly Key[] | undefined): Iterable<WantedRows> {
  if (names === undefined) yield* [rowsOfAllKeys, allZMapRowsRange];
  const maps = new Set<number>();
  for (const name of names ?? []) {
    const id = namespaceIdOfMapRow(name);
    if (id === undefined) yield* rowsOfAffectedKey(name);
    else maps.add(id);
  }
  for (const id of maps) yield new ZMapKeyspace(id);
}

export class LockNameCollector extends AffectedKeyCollector {
  hasEntries = false;

  override put(row: Key): void {
    const id = namespaceIdOfMapRow(row);
    if (id === undefined) super.put(row);
    else this.addEntries(id, [row.slice(KEY_AT)]);
  }

  /** A deleted range never spans two ordered maps, so its start identifies the map. */
  override deleteRange(start: Key, end: Key | undefined): void {
    const id = namespaceIdOfMapRow(start);
    if (id === undefined) super.deleteRange(start, end);
    else this.addEntries(id, "all");
  }

  addEntries(namespaceId: number, entries: OrderedMapEntryKeys): void {
    this.hasEntries = true;
    for (const name of orderedMapLockStripes(namespaceId, entries)) this.names?.add(name);
  }
}

/**
 * Ranks the commit stamps that a transaction gets on its shards. A shard that stores the stamp in
 * an ordered map outranks one that only writes to a map. The client gets the stamp with the highest
 * priority.
 */
export const commitStampPriorities = { none: 0, writesMap: 1, stampsMap: 2 } as const;

export interface RequiredKeyLocks {
  readonly names: readonly Key[] | undefined;
  readonly nameSet: Set<Key> | undefined;
  readonly isWrite: boolean;
  readonly stampClaim: number;
}

export function requiredKeyLocksOf(transaction: InteractiveTransaction): RequiredKeyLocks {
  return finishSteps(requiredKeyLocksInSteps(transaction));
}

/**
 * Also adds the transaction's document rows to `documents`. The result is invalid if the
 * transaction is used between two steps.
 */
export function* requiredKeyLocksInSteps(
  transaction: InteractiveTransaction,
  documents?: DocumentReadWriteSet,
): Steps<RequiredKeyLocks> {
  const read = new LockNameCollector();
  const written = new LockNameCollector();
  yield* transaction.reportRows(
    both(read.reads, documents?.reading),
    both(written, documents?.writing),
  );
  const { stampedRows } = transaction;
  // Lock the whole ordered map if a commit stamp is written to it, so that a greater stamp cannot
  // become visible first.
  for (const id of new Set(
    [...(stampedRows ?? [])].flatMap((row) => namespaceIdOfMapRow(row) ?? []),
  )) {
    read.addEntries(id, "all");
  }
  yield* forEachInSteps(written.names ?? [], (name) => {
    read.names?.add(name);
    return name.length;
  });
  const nameSet = written.names && read.names;
  const mapPriority =
    stampedRows === undefined ? commitStampPriorities.writesMap : commitStampPriorities.stampsMap;
  const stampPriority = written.hasEntries ? mapPriority : commitStampPriorities.none;
  const isWrite = written.names?.size !== 0;
  return { names: nameSet && [...nameSet], nameSet, isWrite, stampClaim: stampPriority };
}

function both(first: WriteSink, second: WriteSink | undefined): WriteSink {
  if (second === undefined) return first;
  return {
    put: (key, value) => {
      first.put(key, value);
      second.put(key, value);
    },
    delete: (key) => {
      first.delete(key);
      second.delete(key);
    },
    deleteRange: (start, end) => {
      first.deleteRange(start, end);
      second.deleteRange(start, end);
    },
  };
}
