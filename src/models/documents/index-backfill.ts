/**
 * Adds the entries of existing documents to an index, in sorted batches. If entries were written in
 * document order, each memtable flush would rewrite pages all over the index.
 *
 *   reading ──▶ sorting ──▶ writing ──▶ the build row names the last document of the batch
 *
 * A batch spans many operations. Two kinds of rows keep it correct in the meantime:
 *
 * - A writer that removes an entry from an index that is being built leaves a "removed" row, and
 *   the batch skips that entry. If the document gets the entry again, the writer adds it itself.
 * - Each operation stores the batch's position. If the row differs from the last position that the
 *   batch wrote, operations were lost and the batch restarts.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { keyToBytes, encodeKeyU32 } from "../../base/key.ts";
import { LARGE_VALUE_BYTES } from "../../mql/large-values.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { documentIdKey } from "./bucket-writer.ts";
import type { BucketWriter } from "./bucket-writer.ts";
import { IndexEntryBatch } from "./entry-batch.ts";
import type { BatchedIndexEntry } from "./entry-batch.ts";
import type { DocumentIndexKeys } from "./index-keys.ts";
import {
  indexBackfillBatchKey,
  documentRowPrefix,
  indexEntryPrefix,
  encodeIndexEntryValue,
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
  removedIndexEntryPrefix,
} from "./rows.ts";

/**
 * The maximum number of entries and bytes that one operation writes, which takes a few
 * milliseconds.
 */
const WRITTEN_ENTRIES = 2_000;
const WRITTEN_BYTES = 256 * 1024;
/** `isOver` is polled after reading this many bytes or documents. */
const CHECKED_BYTES = 4 * 1024;
const CHECKED_DOCUMENTS = 8;
/**
 * The factor by which batches grow. The first batch is small, so that a build makes progress even
 * if it is interrupted repeatedly.
 */
const GROWTH = 32;
const COUNTER_BYTES = 4;

export interface IndexBackfillPosition {
  readonly bucketId: number;
  readonly indexId: number;
  /** The id key of the last document that is fully indexed, or undefined if there is none yet. */
  readonly reached: Key | undefined;
}

export interface IndexBackfillTimeSlice {
  readonly writer: BucketWriter;
  readonly isOver: () => boolean;
  /** The memory limit of the batch. */
  readonly bytesMax: number;
}

/** Reads, sorts and writes one batch of index entries. */
export class IndexBackfillBatch {
  readonly #position: IndexBackfillPosition;
  readonly #entries: IndexEntryBatch;
  /** The maximum number of operations that this batch may spend reading documents. */
  readonly #readsMax: number;
  #lastRead: Key | undefined;
  #isReading = true;
  /** The last document that was read, while its keys are being computed. */
  #large: { readonly idKey: Key; readonly steps: Pausable<DocumentIndexKeys> } | undefined;
  #sorting: Pausable<void> | undefined;
  #isLast = false;
  #isWriting = false;
  #isDone = false;
  #operations = 0;
  #stored: Buffer | undefined;

  /** `before` is the previous batch that this process completed, if any. */
  constructor(position: IndexBackfillPosition, before?: IndexBackfillBatch) {
    this.#readsMax = before === undefined ? 1 : before.#readsMax * GROWTH;
    this.#position = position;
    this.#entries = new IndexEntryBatch(indexEntryPrefix(position.indexId));
    this.#lastRead = position.reached;
  }

  /** The id key of the batch's last document, or undefined if it reached the end of the bucket. */
  get end(): Key | undefined {
    return this.#isLast ? undefined : this.#lastRead;
  }

  /** Whether the batch's latest operation wrote entries. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Returns whether `view` contains all operations of the batch so far. */
  isCurrent(view: ReadView, reached: Key | undefined): boolean {
    const row = view.get(indexBackfillBatchKey(this.#position.indexId));
    if (row === undefined || reached !== this.#position.reached) return false;
    return this.#stored?.equals(row) === true;
  }

  /** Advances the batch for one time slice of a few milliseconds. */
  advance(tx: Transaction, slice: IndexBackfillTimeSlice): void {
    // Clear this first, so that isCurrent() returns false after an error.
    this.#stored = undefined;
    if (this.#large !== undefined) this.#continueLarge(slice);
    else if (this.#isReading) this.#read(tx, slice);
    this.#isWriting = !this.#isReading && this.#large === undefined && this.#sort(slice);
    this.#isDone = this.#isWriting && this.#write(tx);
    this.#stored = keyToBytes(encodeKeyU32(++this.#operations) + (this.#lastRead ?? ""));
    tx.put(indexBackfillBatchKey(this.#position.indexId), this.#stored);
  }

  #read(tx: Transaction, slice: IndexBackfillTimeSlice): void {
    const { writer, isOver, bytesMax } = slice;
    const { bucketId, indexId } = this.#position;
    const head = documentRowPrefix(bucketId);
    const start = this.#lastRead === undefined ? head : `${head}${this.#lastRead}\0`;
    const keysOf = writer.keysToAdd(indexId);
    const hasSlowFilter = writer.hasSlowFilter(indexId);
    const add = (document: Buffer): void => {
      const idKey = documentIdKey(document);
      for (const key of keysOf(document)) this.#entries.add(key, idKey);
    };
    let count = 0;
    let bytes = 0;
    // This callback indexes most documents without copying them. The loop below handles the rest,
    // including any document that throws.
    const where = (value: Uint8Array): boolean => {
      bytes += value.length;
      if (hasSlowFilter || ++count >= CHECKED_DOCUMENTS || bytes >= CHECKED_BYTES) return true;
      try {
        add(asBuffer(value));
        return false;
      } catch {
        return true;
      }
    };
    const scan = new TombstoneLimitedScan(start, rowRangeOfPrefix(head).end);
    for (const [row, value] of scan.rows(tx, Infinity, where)) {
      const document = asBuffer(value);
      if (hasSlowFilter || document.length > LARGE_VALUE_BYTES) {
        this.#large = {
          idKey: documentIdKey(document),
          steps: writer.keysToAddInSteps(indexId, document),
        };
        this.#continueLarge(slice);
      } else add(document);
      count = 0;
      bytes = 0;
      this.#lastRead = row.slice(ROW_PREFIX_BYTES);
      const isFull = this.#entries.bytes >= bytesMax;
      if (!isFull && this.#large === undefined && !isOver()) continue;
      this.#isReading = !isFull && this.#operations + 1 < this.#readsMax;
      return;
    }
    this.#isLast = scan.next === undefined;
    this.#lastRead = scan.next?.slice(ROW_PREFIX_BYTES) ?? this.#lastRead;
    const hasRoom = this.#entries.bytes < bytesMax && this.#operations + 1 < this.#readsMax;
    this.#isReading = !this.#isLast && hasRoom;
  }

  #continueLarge({ writer, isOver, bytesMax }: IndexBackfillTimeSlice): void {
    const { idKey, steps } = must(this.#large);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) if (isOver()) return;
    for (const key of writer.acceptKeys(this.#position.indexId, step.value))
      this.#entries.add(key, idKey);
    this.#large = undefined;
    if (this.#entries.bytes >= bytesMax) this.#isReading = false;
  }

  /** Continues the sort. Returns true when it is complete. */
  #sort({ isOver }: IndexBackfillTimeSlice): boolean {
    this.#sorting ??= this.#entries.sort();
    while (this.#sorting.next().done !== true) if (isOver()) return false;
    return true;
  }

  /** Writes the next entries. Returns true when all entries have been written. */
  #write(tx: Transaction): boolean {
    const entries: BatchedIndexEntry[] = [];
    let isDone = false;
    for (let bytes = 0; !isDone && entries.length < WRITTEN_ENTRIES && bytes < WRITTEN_BYTES;) {
      const entry = this.#entries.take();
      if (entry === undefined) isDone = true;
      else entries.push(entry);
      bytes += entry?.row.length ?? 0;
    }
    for (const { row, idBytes } of this.#withoutRemoved(tx, entries)) {
      tx.put(row, encodeIndexEntryValue({ length: idBytes }));
    }
    return isDone;
  }

  #withoutRemoved(
    view: ReadView,
    entries: readonly BatchedIndexEntry[],
  ): readonly BatchedIndexEntry[] {
    const first = entries[0];
    const last = entries.at(-1);
    if (first === undefined || last === undefined) return entries;
    const head = removedIndexEntryPrefix(this.#position.indexId);
    const rowOf = ({ row }: BatchedIndexEntry): Key => head + row.slice(ROW_PREFIX_BYTES);
    const [some] = view.range(rowOf(first), `${rowOf(last)}\0`, { limit: 1 });
    return some === undefined ? entries : entries.filter((each) => !view.get(rowOf(each)));
  }
}

/** Returns the last id key that the running batch has read, or undefined if there is none. */
export function lastIdKeyReadByBackfill(view: ReadView, indexId: number): Key | undefined {
  const row = view.get(indexBackfillBatchKey(indexId));
  return (row && asBuffer(row).toString("latin1", COUNTER_BYTES)) || undefined;
}
