/**
 * Adds the entries of existing documents to an index, in sorted batches. In the order of the
 * documents, each flush of the memtable would rewrite pages all over the index.
 *
 *   reading ──▶ sorting ──▶ writing ──▶ the build row names the last document of the batch
 *
 * A batch takes many operations, and two kinds of rows keep it right meanwhile:
 *
 * - A writer that removes an entry from an index that is being built leaves a "removed" row, and
 *   the batch skips that entry. If the document gets the entry again, the writer adds it itself.
 * - Each operation stores the batch's position. If the row is not the one that was stored last,
 *   operations were lost, and the batch begins again.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { keyToBytes, keyU32 } from "../../base/key.ts";
import type { Working } from "../../mql/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { idKeyOf } from "./bucket-writer.ts";
import type { BucketWriter } from "./bucket-writer.ts";
import { EntryBatch } from "./entry-batch.ts";
import type { BatchEntry } from "./entry-batch.ts";
import {
  batchKey,
  documentsHead,
  entriesHead,
  entryValue,
  HEAD_BYTES,
  rangeOf,
  removedHead,
} from "./rows.ts";

/** Written by one operation: a few milliseconds. */
const WRITTEN_ENTRIES = 2_000;
const WRITTEN_BYTES = 256 * 1024;
/** Of documents between two questions whether it is time to stop. */
const CHECKED_BYTES = 4 * 1024;
const CHECKED_DOCUMENTS = 8;
/** The first batch is small, so that a build advances even if it is interrupted again and again. */
const GROWTH = 32;
const COUNTER_BYTES = 4;

export interface FillPlace {
  readonly bucketId: number;
  readonly indexId: number;
  /** The id key up to which all entries are there; undefined: none is. */
  readonly reached: Key | undefined;
}

export interface FillSlice {
  readonly writer: BucketWriter;
  readonly isOver: () => boolean;
  /** Of the batch. */
  readonly bytesMax: number;
}

/** One batch. */
export class IndexFill {
  readonly #place: FillPlace;
  readonly #entries: EntryBatch;
  /** Operations that may read. */
  readonly #readsMax: number;
  #lastRead: Key | undefined;
  #isReading = true;
  #sorting: Working<void> | undefined;
  #isLast = false;
  #isWriting = false;
  #isDone = false;
  #operations = 0;
  #stored: Buffer | undefined;

  /** `before` is the batch that this process has completed last. */
  constructor(place: FillPlace, before?: IndexFill) {
    this.#readsMax = before === undefined ? 1 : before.#readsMax * GROWTH;
    this.#place = place;
    this.#entries = new EntryBatch(entriesHead(place.indexId));
    this.#lastRead = place.reached;
  }

  /** The id key of its last document; undefined: that is the last of the bucket. */
  get end(): Key | undefined {
    return this.#isLast ? undefined : this.#lastRead;
  }

  /** Whether its last operation wrote entries. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Whether all its operations so far are in this state. */
  isCurrent(view: ReadView, reached: Key | undefined): boolean {
    const row = view.get(batchKey(this.#place.indexId));
    if (row === undefined || reached !== this.#place.reached) return false;
    return this.#stored?.equals(row) === true;
  }

  /** Works for a few milliseconds. */
  advance(tx: Transaction, slice: FillSlice): void {
    // First, so that isCurrent() is false after an error.
    this.#stored = undefined;
    if (this.#isReading) this.#read(tx, slice);
    this.#isWriting = !this.#isReading && this.#sort(slice);
    this.#isDone = this.#isWriting && this.#write(tx);
    this.#stored = keyToBytes(keyU32(++this.#operations) + (this.#lastRead ?? ""));
    tx.put(batchKey(this.#place.indexId), this.#stored);
  }

  #read(tx: Transaction, { writer, isOver, bytesMax }: FillSlice): void {
    const { bucketId, indexId } = this.#place;
    const head = documentsHead(bucketId);
    const start = this.#lastRead === undefined ? head : `${head}${this.#lastRead}\0`;
    const keysOf = writer.keysToAdd(indexId);
    const add = (document: Buffer): void => {
      const idKey = idKeyOf(document);
      for (const key of keysOf(document)) this.#entries.add(key, idKey);
    };
    let count = 0;
    let bytes = 0;
    // Adds most documents without a copy of them. The loop adds the others, and those that fail.
    const where = (value: Uint8Array): boolean => {
      bytes += value.length;
      if (++count >= CHECKED_DOCUMENTS || bytes >= CHECKED_BYTES) return true;
      try {
        add(asBuffer(value));
        return false;
      } catch {
        return true;
      }
    };
    for (const [row, value] of tx.range(start, rangeOf(head).end, { where })) {
      add(asBuffer(value));
      count = 0;
      bytes = 0;
      this.#lastRead = row.slice(HEAD_BYTES);
      const isFull = this.#entries.bytes >= bytesMax;
      if (!isFull && !isOver()) continue;
      this.#isReading = !isFull && this.#operations + 1 < this.#readsMax;
      return;
    }
    this.#isReading = false;
    this.#isLast = true;
  }

  /** True: the entries are in order. */
  #sort({ isOver }: FillSlice): boolean {
    this.#sorting ??= this.#entries.sort();
    while (this.#sorting.next().done !== true) if (isOver()) return false;
    return true;
  }

  /** True: all entries are written. */
  #write(tx: Transaction): boolean {
    const entries: BatchEntry[] = [];
    let isDone = false;
    for (let bytes = 0; !isDone && entries.length < WRITTEN_ENTRIES && bytes < WRITTEN_BYTES;) {
      const entry = this.#entries.take();
      if (entry === undefined) isDone = true;
      else entries.push(entry);
      bytes += entry?.row.length ?? 0;
    }
    for (const { row, idBytes } of this.#withoutRemoved(tx, entries)) {
      tx.put(row, entryValue({ length: idBytes }));
    }
    return isDone;
  }

  #withoutRemoved(view: ReadView, entries: readonly BatchEntry[]): readonly BatchEntry[] {
    const first = entries[0];
    const last = entries.at(-1);
    if (first === undefined || last === undefined) return entries;
    const head = removedHead(this.#place.indexId);
    const rowOf = ({ row }: BatchEntry): Key => head + row.slice(HEAD_BYTES);
    const [some] = view.range(rowOf(first), `${rowOf(last)}\0`, { limit: 1 });
    return some === undefined ? entries : entries.filter((each) => !view.get(rowOf(each)));
  }
}

/** The id key up to which the running batch has read; undefined: there is none. */
export function readByBatch(view: ReadView, indexId: number): Key | undefined {
  const row = view.get(batchKey(indexId));
  return (row && asBuffer(row).toString("latin1", COUNTER_BYTES)) || undefined;
}
