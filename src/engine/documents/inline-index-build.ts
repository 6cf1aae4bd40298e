/**
 * Builds an index of a small bucket within the operation that defines it. Few documents can still
 * mean much work, such as covering polygons with cells. The operation is then rolled back, and
 * index-builder.ts builds the index in slices.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import {
  INLINE_INDEX_BUILD_BYTES_MAX,
  INLINE_INDEX_BUILD_DOCUMENTS_MAX,
} from "../../models/documents/bucket-writer.ts";
import { indexStoresEntryRows, withIndex } from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { documentRowPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { vectorIndexDefinitionOf } from "../../models/documents/vector/vector-index.ts";
import { LARGE_VALUE_BYTES } from "../../mql/large-values.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { finishIndexBuild } from "./index-builder.ts";
import { isPerDocumentError } from "./insert-documents.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";

/** The `cpuWorkMeter` units for all indexes of a request: about 10,000 entries, or 30 ms. */
const WORK_MAX = 100_000;
/** The cost of a document with a single entry, which the meter does not count otherwise. */
const DOCUMENT_WORK = 10;

/** Thrown to roll back an operation that has used up its `InlineBuildBudget`. */
export class InlineBuildTooLong extends Error {}

export class InlineBuildBudget {
  readonly #stopAt = cpuWorkMeter.done + WORK_MAX;

  spend(units: number): void {
    cpuWorkMeter.done += units;
    if (cpuWorkMeter.done > this.#stopAt) throw new InlineBuildTooLong();
  }
}

export function hasFewDocuments(view: ReadView, { id }: Bucket): boolean {
  const { documents, bytes } = readBucketTotals(view, id);
  return documents <= INLINE_INDEX_BUILD_DOCUMENTS_MAX && bytes <= INLINE_INDEX_BUILD_BYTES_MAX;
}

export function readsDocuments(index: Index): boolean {
  return indexStoresEntryRows(index) || vectorIndexDefinitionOf(index) !== undefined;
}

interface NewIndex {
  readonly namespace: SessionNamespace;
  readonly name: string;
  readonly index: Index;
  /** If omitted, the build continues however long it takes. */
  readonly budget?: InlineBuildBudget | undefined;
}

/** Works like buildInline(), but marks the index as failed if a document cannot be indexed. */
export function buildInlineOrFail(
  deps: DocumentWriteDependencies,
  tx: Transaction,
  target: NewIndex,
): void {
  try {
    tx.savepoint(() => buildInline(deps, tx, target));
  } catch (error) {
    if (!isPerDocumentError(error)) throw error;
    const { buckets } = deps;
    const bucket = buckets.findIn(tx, target.namespace, target.name) as Bucket;
    const failed = { ...target.index, state: "failed", error: error.message } as const;
    buckets.catalog.save(tx, withIndex(bucket, failed));
  }
}

export function buildInline(
  deps: DocumentWriteDependencies,
  tx: Transaction,
  target: NewIndex,
): void {
  const { namespace, name, index } = target;
  const bucket = deps.buckets.findIn(tx, namespace, name) as Bucket;
  if (readsDocuments(index)) addAllEntries(deps, tx, target);
  finishIndexBuild(deps, tx, { namespace, bucket, index });
}

export function addAllEntries(
  { buckets }: DocumentWriteDependencies,
  tx: Transaction,
  target: NewIndex,
): void {
  const { namespace, name, index, budget } = target;
  const bucket = buckets.findIn(tx, namespace, name) as Bucket;
  buckets.write(tx, { namespace, bucket }, (writer) => {
    const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
    const documents = Array.from(tx.range(start, end), ([, value]) => asBuffer(value));
    for (const document of documents) {
      budget?.spend(DOCUMENT_WORK);
      // A trial run in steps notices a slow document, which addEntries() could not abandon.
      if (
        budget !== undefined &&
        document.length > LARGE_VALUE_BYTES &&
        indexStoresEntryRows(index)
      ) {
        const steps = writer.keysToAddInSteps(index.id, document);
        while (steps.next().done !== true) budget.spend(0);
      }
      writer.addEntries(document, index.id);
    }
    writer.checkEntries(index.id);
  });
}
