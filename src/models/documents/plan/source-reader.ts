/**
 * Reads one of a query's competing sources of candidate documents, and tracks its position and
 * statistics. competing-sources.ts compares the sources.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { Fifo } from "../../../base/fifo.ts";
import { compareKeys } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { mergeSortInSteps } from "../../../mql/sorted-runs.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import { documentRowPrefix } from "../rows.ts";
import { documentSortKey } from "./entry-order.ts";
import type { CandidateEntry, BucketReadContext } from "./read-entries.ts";
import {
  entriesOfSource,
  hasSortKeys,
  BUFFERED_ENTRIES_MAX,
  isInSortOrder,
  sortFieldsOfSource,
} from "./source.ts";
import type { CandidateSource } from "./source.ts";

/** The number of sort keys that are computed before yielding to other work. */
const STEP_ENTRIES = 128;

export interface CandidateSourceReaderOptions {
  /** Whether the documents must be returned in sort order. */
  readonly isSorted: boolean;
  readonly hasLimit: boolean;
}

export class CandidateSourceReader {
  readonly source: CandidateSource;
  /** The entries that were read ahead and are not yet consumed. */
  buffered = new Fifo<CandidateEntry>();
  /** The id keys that were still buffered when read-ahead reached the end of the source. */
  rest: ReadonlySet<Key> | undefined;
  isInOrder: boolean;
  /** Whether the entries can be sorted once the whole source has been read. */
  isSortable: boolean;
  matched = 0;
  missed = 0;
  /** The number of rows read. */
  rows = 0;
  /** The number of rows that produced a candidate entry. */
  found = 0;
  /** The number of entries without a sort key. sortEntries() has to read their documents. */
  withoutSortKey = 0;
  readonly #entries: Iterator<CandidateEntry | undefined>;

  constructor(
    source: CandidateSource,
    reading: BucketReadContext,
    { isSorted, hasLimit }: CandidateSourceReaderOptions,
  ) {
    this.source = source;
    this.isInOrder = !isSorted || isInSortOrder(source);
    this.isSortable = !this.isInOrder && hasLimit && hasSortKeys(source);
    this.#entries = entriesOfSource(source, reading, this.isSortable)[Symbol.iterator]();
  }

  get canReadAhead(): boolean {
    return this.rest === undefined && this.buffered.size < BUFFERED_ENTRIES_MAX;
  }

  get matchRatio(): number {
    return (this.matched + 1) / (this.missed + 1);
  }

  /** Reads one row ahead. Returns true at the end of the source. */
  readAhead(): boolean {
    const step = this.#next();
    if (step.done === true) this.rest = new Set(Array.from(this.buffered, ({ idKey }) => idKey));
    else if (step.value !== undefined) this.buffered.push(step.value);
    return step.done === true;
  }

  /** Returns the next entry, undefined if a row was skipped, or null at the end of the source. */
  draw(): CandidateEntry | undefined | null {
    const held = this.buffered.shift();
    if (held !== undefined) return held;
    const step = this.#next();
    return step.done === true ? null : step.value;
  }

  #next(): IteratorResult<CandidateEntry | undefined> {
    const step = this.#entries.next();
    this.rows++;
    if (step.value !== undefined) this.found++;
    if (step.value !== undefined && step.value.sortKey === undefined) this.withoutSortKey++;
    return step;
  }

  /**
   * Sorts the buffered entries. Documents are read only for entries without a sort key, and once each,
   * although the branches of a union can repeat them.
   */
  *sortEntries({ view, bucketId, counts }: BucketReadContext): PausableIterable<never> {
    this.isSortable = false;
    const sort = sortFieldsOfSource(this.source) ?? [];
    const head = documentRowPrefix(bucketId);
    const entries: CandidateEntry[] = [];
    const read = new Set<Key>();
    for (const entry of this.buffered) {
      const { idKey } = entry;
      if (entry.sortKey === undefined && read.has(idKey)) continue;
      if (entry.sortKey === undefined) read.add(idKey);
      const row = entry.sortKey === undefined ? view.get(head + idKey) : undefined;
      if (row !== undefined) counts.documents++;
      const sortKey =
        row === undefined ? (entry.sortKey ?? "") : documentSortKey(asBuffer(row), sort);
      if (sortKey === undefined) return;
      if (entries.push({ idKey, sortKey }) % STEP_ENTRIES === 0) yield undefined;
    }
    this.buffered = new Fifo();
    const compare = (a: CandidateEntry, b: CandidateEntry): number =>
      compareKeys(a.sortKey ?? "", b.sortKey ?? "");
    for (const entry of yield* mergeSortInSteps(entries, compare)) this.buffered.push(entry);
    this.isInOrder = true;
  }

  close(): void {
    this.#entries.return?.();
  }
}
