/**
 * A fast path for the most common queries: an equality that an index narrows down to one or two
 * documents. The candidates are read synchronously and checked against the filter. Planning and a
 * pausable reader would double the cost.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { plansForIndexedEqualities } from "../../models/documents/plan/single-range-plan.ts";
import type { SingleRangePlan } from "../../models/documents/plan/single-range-plan.ts";
import { documentRowPrefix, idKeyOffsetInIndexEntry } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import type { DocumentQueryExecutor } from "./document-query-executor.ts";
import type { SpoolableCursor } from "./spooled-cursor.ts";

const FEW_DOCUMENTS = 2;
/** Larger documents use the general path, because filtering them may take long. */
const DOCUMENT_BYTES_MAX = 64 * 1024;

/** Returns the matching documents, or undefined if the fast path does not apply. */
export function tryEqualityLookup(
  view: ReadView,
  bucket: Bucket,
  { filter, counts }: DocumentQueryExecutor,
): readonly Buffer[] | undefined {
  for (const plan of plansForIndexedEqualities(bucket, filter.node)) {
    const candidates = candidatesOf(view, bucket, plan);
    if (candidates === undefined) continue;
    if (candidates.some(({ length }) => length > DOCUMENT_BYTES_MAX)) return undefined;
    const matches = candidates.filter(filter.matches);
    // Only the planner knows the order of several documents, which a later page must continue.
    if (matches.length > 1) return undefined;
    counts.keys += candidates.length;
    counts.documents += candidates.length;
    return matches;
  }
  return undefined;
}

function candidatesOf(view: ReadView, bucket: Bucket, plan: SingleRangePlan): Buffer[] | undefined {
  const rows = plan.index === undefined ? [plan.start] : [];
  if (plan.index !== undefined) {
    const limit = plan.isOne === true ? 1 : FEW_DOCUMENTS + 1;
    for (const entry of rangeWithStops(view, plan, { limit })) {
      // Only the general path can pause among many deleted entries.
      if (entry === undefined) return undefined;
      const [row, value] = entry;
      rows.push(documentRowPrefix(bucket.id) + row.slice(idKeyOffsetInIndexEntry(row, value)));
    }
  }
  if (rows.length > FEW_DOCUMENTS) return undefined;
  const documents: Buffer[] = [];
  for (const row of rows) {
    const value = view.get(row);
    if (value !== undefined) documents.push(asBuffer(value));
  }
  return documents;
}

/** A cursor over documents that are already in memory. */
export class InMemoryCursor implements SpoolableCursor {
  #documents: readonly Buffer[];

  constructor(documents: readonly Buffer[]) {
    this.#documents = documents;
  }

  get isExhausted(): boolean {
    return this.#documents.length === 0;
  }

  next(count: number, bytesMax: number): readonly Buffer[] {
    let bytes = 0;
    const batch = this.#documents.filter(({ length }, at) => {
      bytes += length;
      return at < count && (at === 0 || bytes <= bytesMax);
    });
    this.#documents = this.#documents.slice(batch.length);
    return batch;
  }

  readAhead(count: number, bytesMax: number): readonly Buffer[] {
    return this.next(count, bytesMax);
  }

  dropSnapshot(): boolean {
    return false;
  }

  close(): void {
    this.#documents = [];
  }
}
