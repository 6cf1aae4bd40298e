/**
 * Executes a read plan incrementally. It reads index entries, fetches their documents and checks
 * the filter on each document.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { countWorkForBytes } from "../../../base/work-meter.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import {
  tryWithoutPausing,
  shouldPause,
  computeInSlices,
  unfinished,
} from "../../../mql/pauses.ts";
import type { Steps } from "../../../mql/steps.ts";
import { viewForFilter } from "../query-views.ts";
import type { FilteredRead } from "../query-views.ts";
import { documentsHead } from "../rows.ts";
import type { AccessPath } from "./access-path.ts";
import { documentsByDistance } from "./near-plan.ts";
import type { NearPlan } from "./near-plan.ts";
import { Race, STEP_ROWS } from "./race.ts";
import type { RacePlan } from "./race.ts";
import { rowsIn } from "./read-entries.ts";
import type { Reading } from "./read-entries.ts";
import { entriesOf, hasDoubles } from "./source.ts";
import type { Source } from "./source.ts";

export type { ReadCounts } from "./read-entries.ts";

export interface Scan extends Reading, FilteredRead {
  /** Sorts documents. A sorted plan falls back to this if it gives up on index order. */
  readonly sort?: ((documents: Steps<Buffer>) => Steps<Buffer>) | undefined;
}

/** How a query reads: by id, from one source, from competing sources, or by distance. */
export type ReadPlan =
  | { readonly kind: "document"; readonly idKey: Key }
  | Source
  | RacePlan
  | NearPlan;

/** Yields each document that matches the scan exactly once. */
export function documentsOf(plan: ReadPlan, given: Scan): Steps<Buffer> {
  const scan = asQuery(given);
  if (plan.kind === "race") return raceOf(plan, scan).documents();
  if (plan.kind === "near") {
    return documentsByDistance(plan, {
      ...scan,
      filter: must(scan.filter),
      sort: must(scan.sort),
      examine: (id) => examine(id, scan),
      documentsOf: (source) => documentsOf(source, scan),
    });
  }
  if (plan.kind === "document") return oneDocument(plan.idKey, scan);
  if (plan.kind === "path" && plan.path.rules === undefined) {
    return throughDocuments(plan.path, scan);
  }
  return documentsWith(idKeysOf(plan, scan), scan);
}

/**
 * Returns a scan whose reads, in a transaction, conflict only with writes of matching documents.
 */
export function asQuery(scan: Scan): Scan {
  const view = viewForFilter(scan.view, scan);
  return view === scan.view ? scan : { ...scan, view };
}

export function raceOf(plan: RacePlan, scan: Scan): Race {
  const { view, bucketId, counts, sort = (documents) => documents } = scan;
  return new Race(plan, { view, bucketId, counts, sort, examine: (id) => examine(id, scan) });
}

const none: Steps<Buffer> = [];

/** Yields the document with this id key if it exists and matches the filter. */
export function examine(idKey: Key, { view, bucketId, filter, counts }: Scan): Steps<Buffer> {
  const value = view.get(documentsHead(bucketId) + idKey);
  if (value === undefined) return none;
  counts.documents++;
  countWorkForBytes(value.length);
  const document = asBuffer(value);
  const isMatch = filter === undefined || tryWithoutPausing(filter.matches, document);
  if (isMatch === unfinished) return ifMatching(document, must(filter));
  if (shouldPause()) return isMatch ? [undefined, document] : [undefined];
  return isMatch ? [document] : none;
}

function* oneDocument(idKey: Key, scan: Scan): Steps<Buffer> {
  const { counts } = scan;
  const before = counts.documents;
  const found = examine(idKey, scan);
  counts.keys += counts.documents - before;
  yield* found;
}

function* ifMatching(document: Buffer, filter: Filter): Steps<Buffer> {
  if (yield* computeInSlices(filter.matches, document)) yield document;
}

function* throughDocuments(path: AccessPath, scan: Scan): Steps<Buffer> {
  const head = documentsHead(scan.bucketId);
  const { filter, counts } = scan;
  let steps = 0;
  /** The result of where() for the row that the view has just returned. */
  let outcome: boolean | typeof unfinished | undefined;
  let isPauseDue = false;
  const where = (value: Uint8Array): boolean => {
    counts.documents++;
    countWorkForBytes(value.length);
    const isMatch = filter === undefined || tryWithoutPausing(filter.matches, asBuffer(value));
    isPauseDue = ++steps % STEP_ROWS === 0 || shouldPause();
    outcome = isMatch !== false || isPauseDue ? isMatch : undefined;
    return outcome !== undefined;
  };
  for (const { start, end } of path.order === "reverse" ? path.ranges.toReversed() : path.ranges) {
    if (++steps % STEP_ROWS === 0) yield undefined;
    const span = { start: head + start, end: head + end, where: filter && where };
    for (const [, value] of rowsIn(path, span, scan)) {
      if (outcome === undefined) where(value);
      const document = asBuffer(value);
      if (outcome === unfinished) outcome = yield* computeInSlices(must(filter).matches, document);
      if (isPauseDue) yield undefined;
      if (outcome === true) yield document;
      outcome = undefined;
    }
  }
}

/** Yields the documents that have these id keys and match the filter. */
export function* documentsWith(ids: Steps<Key>, scan: Scan): Steps<Buffer> {
  for (const idKey of ids) {
    if (idKey === undefined) yield undefined;
    else yield* examine(idKey, scan);
  }
}

/** Yields the distinct id keys of a source's candidates without reading any document. */
export function* idKeysOf(source: Source, reading: Reading): Steps<Key> {
  const seen = hasDoubles(source) ? new Set<Key>() : undefined;
  let steps = 0;
  for (const entry of entriesOf(source, reading)) {
    if (++steps % STEP_ROWS === 0) yield undefined;
    if (entry === undefined || seen?.has(entry.idKey) === true) continue;
    seen?.add(entry.idKey);
    yield entry.idKey;
  }
}
