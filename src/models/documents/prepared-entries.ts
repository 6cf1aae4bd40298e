/**
 * The index entries of one write of a document, if they are too many for one step. They are checked
 * and written in steps, apart from the operation that writes the document.
 */
import { joinKey } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { exemptBytesOfDeletion, exemptBytesOfMove } from "../../shard/removal-allowance.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { WriteDraft } from "../../shard/write-draft.ts";
import type { Index } from "./bucket.ts";
import { encodeIndexEntryValue, indexEntryPrefix, removedIndexEntryPrefix } from "./rows.ts";

export interface EntryChange {
  readonly index: Index;
  readonly idKey: Key;
  readonly added: readonly Key[];
  readonly removed: readonly Key[];
}

/** Has an item for each index whose entries are taken care of: the keys that may be duplicates. */
export type DoubtfulKeys = ReadonlyMap<Index, readonly Key[]>;

export interface PreparedEntries {
  readonly before: Buffer | undefined;
  readonly after: Buffer | undefined;
  /** Returns undefined if the caller must write all entries itself. */
  applyTo(tx: Transaction): DoubtfulKeys | undefined;
}

/** Rows in key order are faster to look up, to insert and to check for conflicts. */
export function* sortEntries(changes: readonly EntryChange[]): Steps<EntryChange[]> {
  const sorted: EntryChange[] = [];
  for (const change of changes) {
    const added = yield* sortInSteps([...change.added], byKey);
    sorted.push({ ...change, added, removed: yield* sortInSteps([...change.removed], byKey) });
  }
  return sorted;
}

const byKey = (a: Key, b: Key): number => (a < b ? -1 : 1);

const noValue = Buffer.alloc(0);

/** Returns the bytes that the write must pass to Transaction.useReserve(). */
export function* writeEntries(
  rows: Pick<Transaction, "put" | "delete" | "exempt">,
  changes: readonly EntryChange[],
): Steps<number> {
  let reserveBytes = 0;
  const meter = new StepMeter();
  for (const { index, idKey, added, removed } of changes) {
    const head = indexEntryPrefix(index.id);
    const value = encodeIndexEntryValue(idKey);
    for (const key of added) {
      rows.put(joinKey(head, key + idKey), value);
      if (meter.add(key.length)) yield;
    }
    for (const key of removed) {
      rows.delete(joinKey(head, key + idKey));
      if (index.state === "building") reserveBytes += recordRemoval(rows, index, key + idKey);
      if (meter.add(key.length)) yield;
    }
  }
  return reserveBytes;
}

/** Works like writeEntries() for a draft. */
export function draftEntries(draft: WriteDraft, changes: readonly EntryChange[]): Steps<number> {
  const remove = (key: Key): void => {
    draft.exempt(exemptBytesOfDeletion(key));
    draft.delete(key);
  };
  const put = draft.putShared.bind(draft);
  return writeEntries({ put, delete: remove, exempt: draft.exempt.bind(draft) }, changes);
}

/**
 * The build of an index may have read the document already, and would otherwise add the entry back
 * (see index-backfill.ts). Returns the bytes for Transaction.useReserve().
 */
export function recordRemoval(
  rows: Pick<Transaction, "put" | "exempt">,
  { id }: Index,
  entry: Key,
): number {
  const row = joinKey(removedIndexEntryPrefix(id), entry);
  rows.exempt(exemptBytesOfMove(row, noValue));
  rows.put(row, noValue);
  return 2 * row.length;
}
