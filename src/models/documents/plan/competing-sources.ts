/**
 * Runs a query that has several sources of candidates, and finds the best source along the way.
 *
 * Every source contains all matching documents, so the next candidate may come from any source, and
 * the query is complete when one source is exhausted. Candidates are drawn from the source with the
 * best match rate. For each document that does not match, a few entries are read ahead in every
 * source, which is much cheaper than reading documents. The first source whose read-ahead reaches
 * the end is the shortest. The remaining candidates are drawn from it, and every source that has
 * ended excludes the candidates that it lacks. A query thus reads hardly more documents than its
 * best source has, and nothing extra while its documents match.
 *
 * With a sort, candidates are drawn only from sources in sort order. A source that has ended also
 * qualifies if its entries contain the sort fields. If the shortest source does not qualify and the
 * others take too long, the remaining documents are sorted. They all come after the documents
 * already returned.
 *
 * No decision depends on the value of the limit, so the pages of a query are consistent.
 */
import type { Key } from "../../../base/key.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import type { AccessPath } from "./access-path.ts";
import { CandidateSourceReader } from "./source-reader.ts";
import type { CandidateSourceReaderOptions } from "./source-reader.ts";
import type { BucketReadContext } from "./read-entries.ts";
import {
  mayRepeatDocuments,
  READ_AHEAD_ENTRIES_PER_MISS,
  isSourceWorthReadingFurther,
  ROWS_PER_SAVED_DOCUMENT,
  SELECTIVE_READ_AHEAD_ROWS_MAX,
} from "./source.ts";
import type { CandidateSource } from "./source.ts";

/**
 * The number of entries read before yielding to other work. This takes well under a millisecond.
 */
export const ROWS_PER_YIELD = 128;
/** The number of entries read from each source before the first document is fetched. */
const FIRST_ENTRIES = 16;
/** Read-ahead continues until a source has read this many times the rows of the shortest source. */
const LONGER_MAX = 3;
/**
 * If this many documents have not matched, and none of the shortest source has, a source that has no
 * candidate yet may prove that there is no match. It gets this many rows, which cost about as much
 * as a few documents that are not in memory.
 */
const POOR_SOURCE = { misses: 3, rows: 512 };
/** After this many documents, the query stops switching sources and need not remember more ids. */
const REMEMBERED_MAX = 200_000;

export interface CompetingSourcesPlan extends CandidateSourceReaderOptions {
  readonly kind: "race";
  /** The competing sources, the most promising first. */
  readonly sources: readonly CandidateSource[];
  /** Fallback access paths that yield all documents of the bucket in sort order. */
  readonly inOrder: readonly AccessPath[];
}

export interface CompetingSourcesContext extends BucketReadContext {
  /**
   * Yields the document if it matches. A slow filter first yields undefined, to let the event loop
   * run.
   */
  readonly examine: (idKey: Key) => PausableIterable<Buffer>;
  readonly sort: (documents: PausableIterable<Buffer>) => PausableIterable<Buffer>;
}

export class CompetingSourcesScan {
  readonly #plan: CompetingSourcesPlan;
  readonly #context: CompetingSourcesContext;
  readonly #readers: readonly CandidateSourceReader[];
  /**
   * The readers of the fallback sources, which are in sort order. They are never read ahead, because
   * they have all documents.
   */
  readonly #inOrder: readonly CandidateSourceReader[];
  /** The source readers whose read-ahead has reached the end, shortest first. */
  readonly #ended: CandidateSourceReader[] = [];
  /** The documents that were examined, and whether they matched. */
  readonly #seen = new Map<Key, boolean>();
  /** The number of entries that may still be read before the query falls back to sorting. */
  #orderedReadBudget = Number.POSITIVE_INFINITY;
  #steps = 0;
  /** The number of documents that did not match. Each of them pays for reading ahead. */
  #misses = 0;

  constructor(plan: CompetingSourcesPlan, host: CompetingSourcesContext) {
    this.#plan = plan;
    this.#context = host;
    this.#readers = plan.sources.map((source) => new CandidateSourceReader(source, host, plan));
    this.#inOrder = plan.inOrder.map(
      (path) => new CandidateSourceReader({ kind: "path", path }, host, plan),
    );
  }

  *documents(): PausableIterable<Buffer> {
    try {
      this.#start(FIRST_ENTRIES);
      if (yield* this.#read(this.#plan.isSorted)) return;
      yield* this.#context.sort(this.#read(false));
    } finally {
      this.#close();
    }
  }

  /** Returns the first source to end within `entries` entries, if any. It is used by explain. */
  shortestWithin(entries: number): CandidateSource | undefined {
    try {
      this.#start(entries);
      return this.#ended[0]?.source;
    } finally {
      this.#close();
    }
  }

  #start(entries: number): void {
    // Read two rows of the first source before the others. It often has a single entry, and the
    // other sources then need no cursor.
    const [first] = this.#readers;
    if (first !== undefined && (first.readAhead() || first.readAhead())) this.#onSourceEnded(first);
    for (let count = 0; count < entries && this.#ended.length === 0; count++) this.#readAhead(1);
  }

  /** Yields matching documents. Returns false if it gives up on reading them in sort order. */
  *#read(needsOrder: boolean): Generator<Buffer | undefined, boolean> {
    let sourceReader: CandidateSourceReader | undefined;
    for (let credit = 0; ;) {
      if (++this.#steps >= ROWS_PER_YIELD) {
        this.#steps = 0;
        yield undefined;
      }
      if (this.#isComplete()) return true;
      this.#readAhead(credit);
      if (credit > 1 && this.#readers.some(this.#lagsBehind)) continue;
      const isSettled = this.#seen.size >= REMEMBERED_MAX && sourceReader !== undefined;
      if (!isSettled && (sourceReader === undefined || credit > 0)) {
        const isWanted = needsOrder && !this.#ended.some((each) => each.isInOrder);
        const sortable = isWanted ? this.#ended.find(this.#isWorthSorting) : undefined;
        if (sortable !== undefined) yield* sortable.sortEntries(this.#context);
        sourceReader = this.#bestReader(needsOrder);
        if (needsOrder && sourceReader?.rest === undefined && !this.#mayFindOrder(sourceReader))
          return false;
      }
      const entry = sourceReader?.draw();
      if (entry === null) return true;
      credit = 1;
      if (sourceReader === undefined || entry === undefined || this.#isExcluded(entry.idKey))
        continue;
      let isMatch = this.#seen.get(entry.idKey);
      if (isMatch === undefined) {
        isMatch = false;
        for (const step of this.#context.examine(entry.idKey)) {
          isMatch ||= step !== undefined;
          yield step;
        }
        if (!isSettled || mayRepeatDocuments(sourceReader.source))
          this.#seen.set(entry.idKey, isMatch);
        credit = isMatch ? 0 : READ_AHEAD_ENTRIES_PER_MISS;
        if (!isMatch) this.#misses++;
      }
      if (isMatch) sourceReader.matched++;
      else sourceReader.missed++;
    }
  }

  readonly #lagsBehind = (sourceReader: CandidateSourceReader): boolean => {
    // Once a sortable source has ended, hardly any more documents are read, so it gets more entries.
    const perMiss = sourceReader.isSortable ? ROWS_PER_SAVED_DOCUMENT : READ_AHEAD_ENTRIES_PER_MISS;
    return (
      sourceReader.found < perMiss * this.#misses &&
      sourceReader.rows < SELECTIVE_READ_AHEAD_ROWS_MAX &&
      this.#isInRace(sourceReader)
    );
  };

  /**
   * Returns whether to sort a source's buffered entries now. An ordered source may reach the limit
   * first, so it is first allowed to examine as many documents as the sort would read.
   */
  readonly #isWorthSorting = (sourceReader: CandidateSourceReader): boolean => {
    if (!sourceReader.isSortable) return false;
    const isLastResort = this.#orderedReadBudget <= 0 || this.#bestReader(true) === undefined;
    return isLastResort || sourceReader.withoutSortKey <= this.#seen.size;
  };

  #isComplete(): boolean {
    return this.#ended.some(({ buffered: held }) => held.size === 0);
  }

  #bestReader(needsOrder: boolean): CandidateSourceReader | undefined {
    const isUsable = (sourceReader: CandidateSourceReader): boolean =>
      sourceReader.isInOrder || !needsOrder;
    return (
      this.#ended.find(isUsable) ??
      mostOftenMatching(this.#readers, isUsable) ??
      (needsOrder ? mostOftenMatching(this.#inOrder, isUsable) : undefined)
    );
  }

  #mayFindOrder(sourceReader: CandidateSourceReader | undefined): boolean {
    if (--this.#orderedReadBudget < 0) return false;
    if (sourceReader !== undefined) return true;
    return this.#readers.some((each) => each.isSortable && this.#isInRace(each));
  }

  /**
   * Returns whether the id is missing from the remaining entries of a source that was read to its
   * end. Such a document either cannot match or has already been handled.
   */
  #isExcluded(idKey: Key): boolean {
    return this.#ended.some(({ rest }) => rest?.has(idKey) === false);
  }

  #readAhead(entries: number): void {
    for (let count = 0; count < entries; count++) {
      for (const sourceReader of this.#readers) {
        if (!this.#isInRace(sourceReader)) continue;
        this.#steps++;
        if (sourceReader.readAhead()) this.#onSourceEnded(sourceReader);
      }
    }
  }

  #isInRace(sourceReader: CandidateSourceReader): boolean {
    const [shortest] = this.#ended;
    if (shortest === undefined || !sourceReader.canReadAhead) return sourceReader.canReadAhead;
    if (sourceReader.rows <= LONGER_MAX * shortest.rows + FIRST_ENTRIES) return true;
    // Keep reading a source that yields few candidates, because the source with the fewest rows
    // need not have the fewest candidates.
    const isPoor = shortest.matched === 0 && this.#misses >= POOR_SOURCE.misses;
    if (isPoor && sourceReader.found === 0 && sourceReader.rows < POOR_SOURCE.rows) return true;
    return isSourceWorthReadingFurther(sourceReader, shortest);
  }

  #onSourceEnded(sourceReader: CandidateSourceReader): void {
    if (this.#ended.push(sourceReader) > 1) return;
    // With a limit, read up to twice this source's entry count in sort order before falling back to
    // sorting. That costs about half as much as sorting its documents.
    this.#orderedReadBudget = this.#plan.hasLimit ? 2 * sourceReader.buffered.size : 0;
  }

  #close(): void {
    for (const sourceReader of this.#readers) sourceReader.close();
    for (const sourceReader of this.#inOrder) sourceReader.close();
  }
}

function mostOftenMatching(
  readers: readonly CandidateSourceReader[],
  isUsable: (reader: CandidateSourceReader) => boolean,
): CandidateSourceReader | undefined {
  let best: CandidateSourceReader | undefined;
  for (const reader of readers) {
    if (isUsable(reader) && (best === undefined || reader.matchRatio > best.matchRatio))
      best = reader;
  }
  return best;
}
