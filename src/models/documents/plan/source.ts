/**
 * A source is a way to enumerate candidate documents from indexes. Each source of a filter yields
 * every matching document, and may yield a document more than once.
 */
import { Fifo } from "../../../base/fifo.ts";
import { Heap } from "../../../base/heap.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { IndexField } from "../bucket.ts";
import type { AccessPath } from "./access-path.ts";
import { scanAccessPath } from "./read-entries.ts";
import type { CandidateEntries, CandidateEntry, BucketReadContext } from "./read-entries.ts";

/** The number of entries read ahead in each source for every non-matching document. */
export const READ_AHEAD_ENTRIES_PER_MISS = 6;
/** The maximum number of entries that are buffered per source (about 20 MB). */
export const BUFFERED_ENTRIES_MAX = 100_000;
/** The maximum number of rows read ahead in a source whose checks reject most rows. */
export const SELECTIVE_READ_AHEAD_ROWS_MAX = 4_096;
/** The number of index rows that are worth reading to avoid fetching one document. */
export const ROWS_PER_SAVED_DOCUMENT = 16;

interface Progress {
  readonly rows: number;
  /** The number of rows that passed the checks. */
  readonly found: number;
}

/** Whether a source has so few candidates that it is worth reading after another one has ended. */
export function isSourceWorthReadingFurther({ rows, found }: Progress, ended: Progress): boolean {
  const rowsMax = Math.min(
    ROWS_PER_SAVED_DOCUMENT * (ended.found - found),
    SELECTIVE_READ_AHEAD_ROWS_MAX,
  );
  return 2 * found < ended.found && rows < ended.rows + rowsMax;
}

export type CandidateSource =
  | { readonly kind: "path"; readonly path: AccessPath }
  /** Concatenates the sources of the branches of an $or. */
  | { readonly kind: "union"; readonly parts: readonly CandidateSource[] }
  /** Merges access paths that are each in sort order. */
  | { readonly kind: "merge"; readonly paths: readonly AccessPath[] }
  /** Uses the shortest of several sources for one branch. The most promising is listed first. */
  | { readonly kind: "shortest"; readonly parts: readonly CandidateSource[] };

/** Returns whether the source yields its entries in sort order. */
export function isInSortOrder(source: CandidateSource): boolean {
  return source.kind === "merge" || (source.kind === "path" && source.path.order !== undefined);
}

/** Returns the sort fields if at least some entries of the source contain them. */
export function sortFieldsOfSource(source: CandidateSource): readonly SortField[] | undefined {
  if (source.kind === "path") return sortOf(source.path);
  const all =
    source.kind === "merge" ? source.paths.map(sortOf) : source.parts.map(sortFieldsOfSource);
  return all.find((sort) => sort !== undefined);
}

function sortOf({ sortParts, fields }: AccessPath): readonly SortField[] | undefined {
  return sortParts?.map(({ at, isOpposite }) => {
    const { path, isDescending } = fields[at] as IndexField;
    return { path, isDescending: isDescending !== isOpposite };
  });
}

export function hasSortKeys(source: CandidateSource): boolean {
  return sortFieldsOfSource(source) !== undefined;
}

/** Returns whether all candidates of the source are known to match the filter. */
export function allCandidatesMatchFilter(source: CandidateSource): boolean {
  if (source.kind === "path") return source.path.isCovered;
  if (source.kind === "merge") return source.paths.every((path) => path.isCovered);
  return source.parts.every(allCandidatesMatchFilter);
}

export function mayRepeatDocuments(source: CandidateSource): boolean {
  return source.kind !== "path" || source.path.hasDoubles;
}

export function entriesOfSource(
  source: CandidateSource,
  reading: BucketReadContext,
  withSortKeys = false,
): CandidateEntries {
  if (source.kind === "path") return scanAccessPath(source.path, reading, withSortKeys);
  if (source.kind === "merge") {
    return merged(source.paths.map((path) => scanAccessPath(path, reading, true)));
  }
  const parts = source.parts.map((part) => entriesOfSource(part, reading, withSortKeys));
  return source.kind === "union" ? chained(parts) : shortestOf(parts);
}

function* chained(parts: readonly CandidateEntries[]): CandidateEntries {
  for (const part of parts) {
    yield* part;
    yield undefined;
  }
}

interface MergedPart {
  readonly rest: Iterator<CandidateEntry | undefined>;
  readonly place: number;
  readonly entry: CandidateEntry;
}

function* merged(parts: readonly CandidateEntries[]): CandidateEntries {
  const iterators = parts.map((part) => part[Symbol.iterator]());
  const heap = new Heap<MergedPart>(({ entry: a, place }, { entry: b, place: other }) => {
    return a.sortKey === b.sortKey ? place < other : (a.sortKey ?? "") < (b.sortKey ?? "");
  });
  function* advance(
    rest: Iterator<CandidateEntry | undefined>,
    sourceIndex: number,
  ): CandidateEntries {
    for (let step = rest.next(); step.done !== true; step = rest.next()) {
      if (step.value !== undefined)
        return heap.push({ rest, place: sourceIndex, entry: step.value });
      yield undefined;
    }
  }
  try {
    for (const [place, rest] of iterators.entries()) {
      yield* advance(rest, place);
      yield undefined;
    }
    for (let first = heap.pop(); first !== undefined; first = heap.pop()) {
      yield first.entry;
      yield* advance(first.rest, first.place);
    }
  } finally {
    for (const rest of iterators) rest.return?.();
  }
}

/**
 * Yields the entries of the shortest part. Until a part ends, it yields a few entries from the part
 * with the fewest so far, so that a query with a limit need not wait for a long race.
 */
function* shortestOf(parts: readonly CandidateEntries[]): CandidateEntries {
  const racing = parts.map((part) => {
    return { rest: part[Symbol.iterator](), held: new Fifo<CandidateEntry>(), rows: 0, found: 0 };
  });
  let [winner] = racing;
  let hasEnded = false;
  try {
    for (let round = 1; round <= BUFFERED_ENTRIES_MAX; round++) {
      let isOpen = false;
      for (const part of racing) {
        if (hasEnded && winner !== undefined && !isSourceWorthReadingFurther(part, winner))
          continue;
        isOpen = true;
        const step = part.rest.next();
        part.rows++;
        if (step.done === true) {
          winner = part;
          hasEnded = true;
        } else if (step.value !== undefined) {
          part.held.push(step.value);
          part.found++;
        }
      }
      if (!isOpen) break;
      if (!hasEnded) winner = racing.reduce((a, b) => (b.found < a.found ? b : a));
      yield !hasEnded && round % READ_AHEAD_ENTRIES_PER_MISS === 0
        ? winner?.held.shift()
        : undefined;
    }
    if (winner === undefined) return;
    const { rest, held } = winner;
    for (let entry = held.shift(); entry !== undefined; entry = held.shift()) yield entry;
    yield* { [Symbol.iterator]: () => rest };
  } finally {
    for (const { rest } of racing) rest.return?.();
  }
}
