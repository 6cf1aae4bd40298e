/** Finds and deletes the expired documents of TTL indexes. */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { timeOfDateKey, toDescendingKey } from "../../bson/ordered-key.ts";
import { BsonDate } from "../../bson/types.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { readDocumentByIdKey } from "../../models/documents/bucket-writer.ts";
import { isBlockedByMove } from "../../models/documents/placement.ts";
import { invertRangeKeyEncoding, keyRangesOf } from "../../models/documents/plan/key-ranges.ts";
import { indexEntryPrefix, idKeyOffsetInIndexEntry } from "../../models/documents/rows.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import type { IndexBuilderDependencies } from "./index-builder.ts";
import { beginPreparingWrite } from "./large-write-preparer.ts";
import type { WritePreparation } from "./large-write-preparer.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type { SlicedEntryWriter } from "./sliced-entry-writer.ts";

/** The limits on the number and size of the documents that one operation deletes. */
const BATCH_DOCUMENTS = 200;
const BATCH_BYTES = 1024 * 1024;

export interface TtlExpiryDependencies extends IndexBuilderDependencies {
  readonly use: QueryResourceTracker;
}

export function isTtlIndex({ expireAfterSeconds, fields }: Index): boolean {
  return expireAfterSeconds !== undefined && fields.length === 1;
}

export interface NextExpiry {
  readonly at: number;
  /** The key of the index entry. */
  readonly row: Key;
}

/** Finds the entry of a TTL index that expires first. It yields 0 among many deleted rows. */
export function* findNextExpiry(
  shard: { readonly tip: ReadView },
  index: Index,
): Generator<0, NextExpiry | undefined> {
  const dates = entriesUntil(index, Number.MAX_SAFE_INTEGER);
  const reverse = isDescending(index);
  const scan = new TombstoneLimitedScan(dates.start, dates.end, reverse);
  for (;;) {
    for (const [row] of scan.rows(shard.tip, 1)) {
      const key = row.slice(indexEntryPrefix(index.id).length);
      return { row, at: timeOfDateKey(reverse ? toDescendingKey(key) : key) + lifetimeMs(index) };
    }
    if (scan.next === undefined) return undefined;
    yield 0;
  }
}

/**
 * Deletes one batch of expired documents, and returns their number, or undefined at the end. It
 * yields 0 while it computes the index keys of a large document.
 */
export async function* deleteExpiredDocuments(
  deps: TtlExpiryDependencies,
  batch: ExpiryBatch,
  backlog: UpkeepBacklog,
): AsyncGenerator<0, number | undefined> {
  const result = await deleteBatch(deps, batch, backlog);
  if (result?.large === undefined) return result?.count;
  const { document, steps } = result.large;
  let step: ReturnType<WritePreparation["next"]>;
  do {
    yield 0;
    step = runSlice(steps, deps.clock);
  } while (step.done !== true);
  const entries = step.value;
  try {
    await entries?.buildDraft(deps.shard);
    // The index is read again, because the document's date may have changed.
    const rest = await deleteBatch(deps, { ...batch, prepared: document, entries }, backlog);
    return result.count + (rest?.count ?? 0);
  } finally {
    entries?.release();
  }
}

interface ExpiryBatch {
  readonly bucket: Bucket;
  readonly index: Index;
  readonly first: Key;
  /** A document whose index keys are prepared. */
  readonly prepared?: Buffer;
  readonly entries?: SlicedEntryWriter | undefined;
}

interface BatchResult {
  readonly count: number;
  /** The document at which the batch has stopped, and the steps that compute its keys. */
  readonly large: { readonly document: Buffer; readonly steps: WritePreparation } | undefined;
}

function deleteBatch(
  { shard, clock, buckets, namespaceName, use }: TtlExpiryDependencies,
  { bucket, index, first, prepared, entries }: ExpiryBatch,
  backlog: UpkeepBacklog,
): Promise<BatchResult | undefined> {
  const { start, end } = entriesUntil(index, clock.now() - lifetimeMs(index));
  let count = 0;
  let large: BatchResult["large"];
  const expire = (tx: Transaction): boolean => {
    const now = buckets.catalog.find(tx, bucket.namespaceId, bucket.name);
    const name = namespaceName(bucket.namespaceId);
    if (now?.id !== bucket.id || now.isRemoved || name === undefined) return false;
    if (isBlockedByMove(now)) return false;
    const { expireAfterSeconds } = now.indexes.find(({ id }) => id === index.id) ?? {};
    if (expireAfterSeconds !== index.expireAfterSeconds) return false;
    const keys = new Set<string>();
    const scan = isDescending(index)
      ? new TombstoneLimitedScan(start, `${first}\0`, true)
      : new TombstoneLimitedScan(first, end);
    for (const [row, value] of scan.rows(tx, BATCH_DOCUMENTS)) {
      keys.add(row.slice(idKeyOffsetInIndexEntry(row, value)));
    }
    const namespace = { id: bucket.namespaceId, name };
    buckets.write(tx, { namespace, bucket: now }, (writer) => {
      let bytes = 0;
      count = 0;
      large = undefined;
      for (const key of keys) {
        const stored = readDocumentByIdKey(tx, bucket.id, key);
        if (stored === undefined) continue;
        const document = prepared?.equals(stored) === true ? prepared : stored;
        // A second attempt does not pause, so that frequent updates cannot keep a document alive.
        const steps = prepared
          ? undefined
          : beginPreparingWrite({ bucket: now, before: document, after: undefined });
        large = steps && { document, steps };
        if (large !== undefined) break;
        if (entries) entries.offerDraft(() => writer.delete(document));
        else writer.delete(document);
        count++;
        bytes += document.length;
        if (bytes > BATCH_BYTES || writer.isFull || prepared !== undefined) break;
      }
    });
    tx.useReserve();
    tx.onDurable(() => use.metrics.count("documentsExpired", count));
    return keys.size > 0;
  };
  return shard.executeUpkeep(backlog, (tx) => (expire(tx) ? { count, large } : undefined));
}

/** Returns the range of the index entries whose date is at or before `time`. */
function entriesUntil(index: Index, time: number): { start: string; end: string } {
  const node = { kind: "compare", path: "", operator: "lte", value: new BsonDate(time) } as const;
  const dates = keyRangesOf(node)?.ranges ?? [];
  const range = must((isDescending(index) ? invertRangeKeyEncoding(dates) : dates)[0]);
  const head = indexEntryPrefix(index.id);
  return { start: head + range.start, end: head + range.end };
}

function isDescending({ fields }: Index): boolean {
  return fields[0]?.isDescending === true;
}

function lifetimeMs({ expireAfterSeconds }: Index): number {
  return must(expireAfterSeconds) * 1000;
}
