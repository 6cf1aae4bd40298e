/**
 * Builds an index of a small bucket within the operation that defines it. Few documents can still
 * mean much work, such as covering polygons with cells. The operation is then rolled back, and
 * index-builder.ts builds the index in slices. A transaction runs the same steps with pauses.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Steps } from "../../base/steps.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import type { CompiledIndexRules } from "../../models/documents/bucket-rules.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import {
  INLINE_INDEX_BUILD_BYTES_MAX,
  INLINE_INDEX_BUILD_DOCUMENTS_MAX,
} from "../../models/documents/bucket-writer.ts";
import { indexStoresEntryRows, withIndex } from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { dropIndexEntries } from "../../models/documents/catalog.ts";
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
const STEP_WORK = 3_000;

/** Thrown to roll back an operation that has used up its `InlineBuildBudget`. */
export class InlineBuildTooLong extends Error {}

export class InlineBuildBudget {
  readonly #stopAt = cpuWorkMeter.done + WORK_MAX;

  check(): void {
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
  /** Whether a document that cannot be indexed marks the index as failed, instead of throwing. */
  readonly keepsFailed?: boolean | undefined;
}

/** Builds the index without a pause. Throws InlineBuildTooLong if that exceeds the budget. */
export function buildInline(
  deps: DocumentWriteDependencies,
  tx: Transaction,
  target: NewIndex & { readonly budget: InlineBuildBudget | undefined },
): void {
  const steps = buildInSteps(deps, tx, target);
  while (steps.next().done !== true) target.budget?.check();
}

export function* buildInSteps(
  deps: DocumentWriteDependencies,
  tx: Transaction,
  target: NewIndex,
): Steps<void> {
  const { buckets } = deps;
  const { namespace, name, index, keepsFailed = false } = target;
  const findBucket = (): Bucket => must(buckets.findIn(tx, namespace, name));
  try {
    if (readsDocuments(index)) yield* addAllEntries(deps, tx, target);
    finishIndexBuild(deps, tx, { namespace, bucket: findBucket(), index });
  } catch (error) {
    if (!keepsFailed || !isPerDocumentError(error)) throw error;
    dropIndexEntries(tx, index.id);
    const failed = { ...index, state: "failed", error: error.message } as const;
    buckets.catalog.save(tx, withIndex(findBucket(), failed));
  }
}

export function* addAllEntries(
  { buckets }: DocumentWriteDependencies,
  tx: Transaction,
  { namespace, name, index }: NewIndex,
): Steps<void> {
  // An array in a document changes the index's definition.
  const findBucket = (): Bucket => must(buckets.findIn(tx, namespace, name));
  const { start, end } = rowRangeOfPrefix(documentRowPrefix(findBucket().id));
  const documents = Array.from(tx.range(start, end), ([, value]) => asBuffer(value));
  const hasSlowFilter = rulesOf(findBucket(), index)?.slowFilter !== undefined;
  const isLarge = (at: number): boolean =>
    hasSlowFilter || must(documents[at]).length > LARGE_VALUE_BYTES;
  for (let at = 0; at < documents.length;) {
    const bucket = findBucket();
    if (isLarge(at)) yield* prepareKeys(bucket, index, must(documents[at]));
    const stopAt = cpuWorkMeter.done + STEP_WORK;
    buckets.write(tx, { namespace, bucket }, (writer) => {
      do {
        cpuWorkMeter.done += DOCUMENT_WORK;
        writer.addEntries(must(documents[at++]), index.id);
      } while (at < documents.length && !isLarge(at) && cpuWorkMeter.done < stopAt);
    });
    yield;
  }
  buckets.write(tx, { namespace, bucket: findBucket() }, (writer) => writer.checkEntries(index.id));
}

function rulesOf(bucket: Bucket, { id }: Index): CompiledIndexRules | undefined {
  return compiledRulesOfBucket(bucket).withEntries.find(({ index }) => index.id === id);
}

function* prepareKeys(bucket: Bucket, index: Index, document: Buffer): Steps<void> {
  const rules = rulesOf(bucket, index);
  try {
    if (rules !== undefined) yield* rules.prepare(undefined, document);
  } catch (error) {
    // addEntries() reports that the index rejects the document.
    if (!isCronosError(error)) throw error;
  }
}
