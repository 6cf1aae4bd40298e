/**
 * Executes a read plan incrementally. It reads index entries, fetches their documents and checks
 * the filter on each document.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { countCpuWorkForBytes } from "../../../base/work-meter.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import {
  tryWithoutYielding,
  shouldYieldToEventLoop,
  computeInSlices,
  workBudgetExceeded,
} from "../../../mql/pauses.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import { conflictViewForFilter } from "../query-views.ts";
import type { FilteredBucketQuery } from "../query-views.ts";
import { documentRowPrefix } from "../rows.ts";
import type { AccessPath } from "./access-path.ts";
import { documentsByDistance } from "./near-plan.ts";
import type { NearPlan } from "./near-plan.ts";
import { CompetingSourcesScan, ROWS_PER_YIELD } from "./competing-sources.ts";
import type { CompetingSourcesPlan } from "./competing-sources.ts";
import { rowsInRange } from "./read-entries.ts";
import type { BucketReadContext } from "./read-entries.ts";
import { entriesOfSource, mayRepeatDocuments } from "./source.ts";
import type { CandidateSource } from "./source.ts";

export type { ExaminedCounts } from "./read-entries.ts";

export interface ScanContext extends BucketReadContext, FilteredBucketQuery {
  /** Sorts documents. A sorted plan falls back to this if it gives up on index order. */
  readonly sort?: ((documents: PausableIterable<Buffer>) => PausableIterable<Buffer>) | undefined;
}

/** How a query reads: by id, from one source, from competing sources, or by distance. */
export type ReadPlan =
  | { readonly kind: "document"; readonly idKey: Key }
  | CandidateSource
  | CompetingSourcesPlan
  | NearPlan;

/** Yields each document that matches the scan exactly once. */
export function executeReadPlan(plan: ReadPlan, given: ScanContext): PausableIterable<Buffer> {
  const scan = narrowReadSetToMatches(given);
  if (plan.kind === "race") return createCompetingSourcesScan(plan, scan).documents();
  if (plan.kind === "near") {
    return documentsByDistance(plan, {
      ...scan,
      filter: must(scan.filter),
      sort: must(scan.sort),
      examine: (id) => fetchIfMatching(id, scan),
      documentsOf: (source) => executeReadPlan(source, scan),
    });
  }
  if (plan.kind === "document") return oneDocument(plan.idKey, scan);
  if (plan.kind === "path" && plan.path.rules === undefined) {
    return throughDocuments(plan.path, scan);
  }
  return documentsByIdKeys(candidateIdKeys(plan, scan), scan);
}

/**
 * Returns a scan whose reads, in a transaction, conflict only with writes of matching documents.
 */
export function narrowReadSetToMatches(scan: ScanContext): ScanContext {
  const view = conflictViewForFilter(scan.view, scan);
  return view === scan.view ? scan : { ...scan, view, tracksReads: true };
}

export function createCompetingSourcesScan(
  plan: CompetingSourcesPlan,
  scan: ScanContext,
): CompetingSourcesScan {
  const { view, bucketId, counts, tracksReads, sort = (documents) => documents } = scan;
  return new CompetingSourcesScan(plan, {
    view,
    bucketId,
    counts,
    tracksReads,
    sort,
    examine: (id) => fetchIfMatching(id, scan),
  });
}

const none: PausableIterable<Buffer> = [];

/** Yields the document with this id key if it exists and matches the filter. */
export function fetchIfMatching(
  idKey: Key,
  { view, bucketId, filter, counts }: ScanContext,
): PausableIterable<Buffer> {
  const value = view.get(documentRowPrefix(bucketId) + idKey);
  if (value === undefined) return none;
  counts.documents++;
  countCpuWorkForBytes(value.length);
  const document = asBuffer(value);
  const isMatch = filter === undefined || tryWithoutYielding(filter.matches, document);
  if (isMatch === workBudgetExceeded) return ifMatching(document, must(filter));
  if (shouldYieldToEventLoop()) return isMatch ? [undefined, document] : [undefined];
  return isMatch ? [document] : none;
}

function* oneDocument(idKey: Key, scan: ScanContext): PausableIterable<Buffer> {
  const { counts } = scan;
  const before = counts.documents;
  const found = fetchIfMatching(idKey, scan);
  counts.keys += counts.documents - before;
  yield* found;
}

function* ifMatching(document: Buffer, filter: Filter): PausableIterable<Buffer> {
  if (yield* computeInSlices(filter.matches, document)) yield document;
}

function* throughDocuments(path: AccessPath, scan: ScanContext): PausableIterable<Buffer> {
  const head = documentRowPrefix(scan.bucketId);
  const { filter, counts } = scan;
  let steps = 0;
  /**
   * The filter's result for the row that was read last, as recorded by the `where` callback below.
   */
  let outcome: boolean | typeof workBudgetExceeded | undefined;
  let isPauseDue = false;
  const where = (value: Uint8Array): boolean => {
    counts.documents++;
    countCpuWorkForBytes(value.length);
    const isMatch = filter === undefined || tryWithoutYielding(filter.matches, asBuffer(value));
    isPauseDue = ++steps % ROWS_PER_YIELD === 0 || shouldYieldToEventLoop();
    outcome = isMatch !== false || isPauseDue ? isMatch : undefined;
    return outcome !== undefined;
  };
  for (const { start, end } of path.order === "reverse" ? path.ranges.toReversed() : path.ranges) {
    if (++steps % ROWS_PER_YIELD === 0) yield undefined;
    const span = { start: head + start, end: head + end, where: filter && where };
    for (const row of rowsInRange(path, span, scan)) {
      if (row === undefined) {
        if (++steps % ROWS_PER_YIELD === 0) yield undefined;
        continue;
      }
      const [, value] = row;
      if (outcome === undefined) where(value);
      const document = asBuffer(value);
      if (outcome === workBudgetExceeded)
        outcome = yield* computeInSlices(must(filter).matches, document);
      if (isPauseDue) yield undefined;
      if (outcome === true) yield document;
      outcome = undefined;
    }
  }
}

/** Yields the documents that have these id keys and match the filter. */
export function* documentsByIdKeys(
  ids: PausableIterable<Key>,
  scan: ScanContext,
): PausableIterable<Buffer> {
  for (const idKey of ids) {
    if (idKey === undefined) yield undefined;
    else yield* fetchIfMatching(idKey, scan);
  }
}

/** Yields the distinct id keys of a source's candidates without reading any document. */
export function* candidateIdKeys(
  source: CandidateSource,
  reading: BucketReadContext,
): PausableIterable<Key> {
  const seen = mayRepeatDocuments(source) ? new Set<Key>() : undefined;
  let steps = 0;
  for (const entry of entriesOfSource(source, reading)) {
    if (++steps % ROWS_PER_YIELD === 0) yield undefined;
    if (entry === undefined || seen?.has(entry.idKey) === true) continue;
    seen?.add(entry.idKey);
    yield entry.idKey;
  }
}
