/**
 * Writes a segment of the dedup index: first the entry pages, then the summary, and finally the
 * meta row. The work is split into slices, each in a separate operation, so that it does not delay
 * other operations.
 *
 * A writer whose slice failed is unusable: discard it and start again.
 */
import { assert } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { addToBloomFilter, bloomFilterWordCount } from "../../../base/bloom-filter.ts";
import {
  DedupSegment,
  DEDUP_ENTRIES_PER_PAGE,
  DEDUP_WORDS_PER_PAGE,
  entryPageCount,
  putDedupSegmentMeta,
} from "./dedup-segment.ts";
import type { DedupSegmentMeta } from "./dedup-segment.ts";
import { WORDS_PER_ENTRY } from "./dedup-table.ts";
import { dedupPageKey } from "../topics/rows.ts";

/** The number of pages that one writeSlice() call writes (64 KiB, about 0.3 ms). */
export const DEDUP_PAGES_PER_WRITE = 16;

/** A stream of index entries, sorted by (hash1, hash2). */
export interface DedupEntrySource {
  readonly entries: number;
  /** Fills `into` with the next entries. */
  read(into: Uint32Array, tx: Transaction): void;
}

export class DedupSegmentWriter {
  readonly id: number;
  readonly #source: DedupEntrySource;
  readonly #pages: number;
  readonly #filterWords: number;
  readonly #summary: Uint32Array;
  readonly #filter: Uint32Array;
  readonly #page = new Uint32Array(DEDUP_WORDS_PER_PAGE);
  /**
   * The number of the next page to write. The entry pages come first, then the pages of the summary
   * (the Bloom filter and each entry page's first hash).
   */
  #next = 0;

  constructor(id: number, source: DedupEntrySource) {
    assert(source.entries > 0, "A segment must have entries");
    this.id = id;
    this.#source = source;
    this.#pages = entryPageCount(source.entries);
    this.#filterWords = bloomFilterWordCount(source.entries);
    this.#summary = new Uint32Array(this.#filterWords + this.#pages);
    this.#filter = this.#summary.subarray(0, this.#filterWords);
  }

  get memoryBytes(): number {
    return this.#summary.byteLength + this.#page.byteLength;
  }

  /** Writes the next pages. Returns true when all pages are written and finish() can be called. */
  writeSlice(tx: Transaction): boolean {
    const pagesAll = this.#pages + Math.ceil(this.#summary.length / DEDUP_WORDS_PER_PAGE);
    const end = Math.min(pagesAll, this.#next + DEDUP_PAGES_PER_WRITE);
    for (; this.#next < end; this.#next++) {
      const words = this.#next < this.#pages ? this.#readEntries(tx) : this.#readSummary();
      const bytes = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
      tx.put(dedupPageKey(this.id, this.#next), bytes);
    }
    return this.#next === pagesAll;
  }

  /**
   * Completes the segment by writing its metadata row, and returns it. `newest` is an upper bound
   * of the creation times of its events.
   */
  finish(tx: Transaction, newest: number): DedupSegment {
    const { entries } = this.#source;
    const meta: DedupSegmentMeta = { id: this.id, entries, filterWords: this.#filterWords, newest };
    putDedupSegmentMeta(tx, meta);
    return new DedupSegment(meta, this.#summary);
  }

  #readEntries(tx: Transaction): Uint32Array {
    const left = this.#source.entries - this.#next * DEDUP_ENTRIES_PER_PAGE;
    const words = this.#page.subarray(0, Math.min(DEDUP_ENTRIES_PER_PAGE, left) * WORDS_PER_ENTRY);
    this.#source.read(words, tx);
    this.#summary[this.#filterWords + this.#next] = words[0] as number;
    for (let at = 0; at < words.length; at += WORDS_PER_ENTRY) {
      addToBloomFilter(this.#filter, words[at] as number, words[at + 1] as number);
    }
    return words;
  }

  #readSummary(): Uint32Array {
    const at = (this.#next - this.#pages) * DEDUP_WORDS_PER_PAGE;
    return this.#summary.subarray(at, at + DEDUP_WORDS_PER_PAGE);
  }
}
