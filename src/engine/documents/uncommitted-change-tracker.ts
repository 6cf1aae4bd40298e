/**
 * Tracks the changes that open transactions have made to documents that can move between shards.
 * The shards of a transaction report their changes in any order. So when an _id moves to another
 * shard, its changes move with it, and that shard reports all of them.
 */
import type { Key } from "../../base/key.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import { documentRowKey } from "../../models/documents/bucket-writer.ts";
import type { WrittenDocument } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { DeferredDescription } from "../../mql/update/describe-changes.ts";
import type { Transaction } from "../../shard/transaction.ts";

interface Entry {
  readonly change: WrittenDocument;
  /** False after the change was undone, or taken by another shard. */
  isHere: boolean;
}

export class UncommittedChangeTracker {
  readonly #byTransaction = new WeakMap<Transaction, Map<Key, Entry[]>>();

  /**
   * Records changes. The returned function lists the changes that this shard still has to report.
   */
  add(tx: Transaction, bucket: Bucket, changes: readonly WrittenDocument[]) {
    const byRow = getOrCreate(this.#byTransaction, tx, () => new Map<Key, Entry[]>());
    const entries = changes.map((change): Entry => ({ change, isHere: true }));
    for (const entry of entries) pushToMapList(byRow, rowKeyOfChange(bucket, entry.change), entry);
    tx.onUndone(() => remove(entries));
    return (): WrittenDocument[] => changesHere(entries);
  }

  /** Removes the changes of these rows, and returns them for another shard, in order for each row. */
  take(tx: Transaction, rows: readonly Key[]): WrittenDocument[] {
    const byRow = this.#byTransaction.get(tx);
    if (byRow === undefined) return [];
    const entries = rows.flatMap((row) => byRow.get(row) ?? []);
    const changes = changesHere(entries);
    remove(entries);
    return changes.map(({ description, ...change }) => ({
      ...change,
      description: description && DeferredDescription.resolve(description),
    }));
  }
}

export function rowKeyOfChange(bucket: Bucket, { before, after }: WrittenDocument): Key {
  return documentRowKey(bucket, (after ?? before) as Buffer);
}

function changesHere(entries: readonly Entry[]): WrittenDocument[] {
  return entries.filter(({ isHere }) => isHere).map(({ change }) => change);
}

function remove(entries: readonly Entry[]): void {
  for (const entry of entries) entry.isHere = false;
}
