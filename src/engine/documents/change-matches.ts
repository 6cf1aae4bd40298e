/** Writes the documents that an update or delete has matched, within one operation. */
import { cpuWorkMeter } from "../../base/work-meter.ts";
import type { BsonValue } from "../../bson/types.ts";
import { withoutPartWork } from "../../mql/filter/part-work.ts";
import { tryWithoutYielding, workBudgetExceeded, withYieldingEnabled } from "../../mql/pauses.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { ChangedDocument } from "../../mql/update/update.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { LargeWritePreparer } from "./large-write-preparer.ts";
import type { FindRequest, ShardKeyChange } from "./documents-api.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { precomputeUpdate, OPERATION_WORK_UNITS_MAX } from "./pausable-evaluator.ts";
import type {
  MatchedDocument,
  CompiledUpdateOrDelete,
  UpdateAndFilters,
} from "./pausable-evaluator.ts";
import type { PreparedBatch } from "./prepared-batch.ts";

/** An operation is slow if its first documents predict a higher BucketWriter.load than this. */
const OPERATION_LOAD_MAX = 4;
/** Less work than this predicts too little. */
const SAMPLE_LOAD_MIN = 0.25;

/** The documents to change, if the caller has already found them. */
export interface PreselectedIds {
  readonly ids: readonly BsonValue[];
  /** Receives the ids for which there is no document. */
  readonly missingIds: BsonValue[];
}

export interface UpdateOrDeleteTask {
  readonly preparer: LargeWritePreparer;
  readonly keyChange?: ShardKeyChange | undefined;
  readonly listed?: PreselectedIds | undefined;
  /** In a transaction, the ids of the only documents that may match. */
  readonly among?: readonly BsonValue[] | undefined;
  readonly namespace: SessionNamespace;
  readonly bucket: string;
  readonly query: Pick<FindRequest, "filter" | "sort">;
  readonly isMulti: boolean;
  readonly skipsValidator?: boolean | undefined;
  /** When the time limit ends, for all attempts and waits together. */
  readonly deadline: number | undefined;
  readonly slowDocumentBytes?: number | undefined;
  readonly isDeletion?: boolean | undefined;
  /** Compiles the modification for the bucket's definition in the current operation. */
  readonly prepare: (bucket: Bucket) => PreparedUpdateOrDelete;
  /**
   * Called before each operation. Returns a function that discards the results recorded since the
   * call.
   */
  readonly mark: () => () => void;
  /** Returns the number of documents that have been changed so far. */
  readonly changedCount: () => number;
  /** Called at the end of each operation that has changed documents. */
  readonly onChanged?: ((tx: Transaction) => void) | undefined;
}

export interface PreparedUpdateOrDelete extends CompiledUpdateOrDelete {
  /**
   * Writes one document. The operation may still be rolled back, so the result is recorded by the
   * returned function. `changed` is the updated document, or undefined if the update has no effect.
   */
  readonly change: (
    writer: BucketWriter,
    document: Buffer,
    changed: ChangedDocument | undefined,
  ) => () => void;
}

/** Thrown to roll back an operation that exceeds one time slice. */
export class TimeSliceExceeded extends Error {}

/** Changes several documents in autocommit, where dividing the operation would give up its atomicity. */
export function changeTogether(
  deps: DocumentWriteDependencies,
  tx: Transaction,
  { found, ...target }: Omit<MatchedBatch, "matches"> & { readonly found: readonly Buffer[] },
): number {
  const { modification, bucket, prepared } = target;
  const { preparer } = modification;
  const batch = preparer.batchOf(bucket);
  const { update } = prepared;
  const isLarge = prepared.filters?.isLarge === true && update !== undefined;
  // A schema, the compilation of a large validator and the description of an error must not count as
  // slow expressions, because they can be prepared.
  const preparesFirst = isLarge && batch === undefined && preparer.mayPause;
  const validator =
    preparesFirst || update === undefined ? undefined : prepared.filters?.pausingPart;
  let isRejected = false;
  const filters = validator && {
    prepare: (after: Buffer | undefined, before?: Buffer): void => {
      if (after && !validator.prepareIfAccepted(after, before)) isRejected = true;
    },
  };
  const evaluate = () =>
    withoutPartWork("compiling", () => quickMatches({ update, filters }, found, batch));
  // Expressions can take minutes, and the client's other calls would wait for their preparation.
  const matches =
    update?.hasExpressions || filters
      ? withYieldingEnabled(deps.memory, evaluate)
      : found.map((document) => batch?.find(document) ?? { document });
  if (batch?.covers(matches) || batch?.isContended(matches) || !preparer.mayPause)
    return changeMatches(deps, tx, { ...target, matches, batch });
  const onSlow = (): never => preparer.prepareBatch(bucket, prepared, matches);
  if (isLarge || isRejected || compiledRulesOfBucket(bucket).slowFilters.length > 0) onSlow();
  const large = found.filter((document) => preparer.accepts(prepared, document));
  if (large.length > 0 && (prepared.filters || preparer.mayBeSlow(bucket, prepared, large)))
    onSlow();
  return changeMatches(deps, tx, { ...target, matches, batch, onSlow });
}

/**
 * Computes the update of each document. Throws `TimeSliceExceeded` if the expressions are too slow
 * to finish without yielding to the event loop.
 */
export function quickMatches(
  rules: UpdateAndFilters,
  documents: readonly Buffer[],
  batch?: PreparedBatch,
): readonly MatchedDocument[] {
  const workMax = cpuWorkMeter.done + OPERATION_WORK_UNITS_MAX;
  const own = (document: Buffer): MatchedDocument =>
    batch?.find(document) ?? precomputeUpdate(rules, document);
  return documents.map((document) => {
    const match =
      cpuWorkMeter.done > workMax ? workBudgetExceeded : tryWithoutYielding(own, document);
    if (match === workBudgetExceeded) throw new TimeSliceExceeded();
    return match;
  });
}

interface MatchedBatch {
  readonly modification: UpdateOrDeleteTask;
  readonly bucket: Bucket;
  readonly prepared: PreparedUpdateOrDelete;
  readonly matches: readonly MatchedDocument[];
  /** Whether the remaining matches are left out once many index entries are written. */
  readonly mayStop?: boolean;
  /** Aborts the operation if the remaining matches would take long. */
  readonly onSlow?: (() => never) | undefined;
  /** The preparation of these matches, or of earlier versions. */
  readonly batch?: PreparedBatch | undefined;
}

export function changeMatches(
  { buckets }: DocumentWriteDependencies,
  tx: Transaction,
  part: MatchedBatch,
): number {
  const { modification, bucket, prepared, matches } = part;
  if (matches.length === 0) return 0;
  const { namespace, skipsValidator, keyChange } = modification;
  const notes = buckets.write(tx, { namespace, bucket, skipsValidator, keyChange }, (writer) => {
    const written: (() => void)[] = [];
    if (part.batch?.covers(matches)) part.batch.applyDraft(tx, writer);
    for (const { document, applied } of matches) {
      const changed = applied === undefined ? prepared.update?.apply(document) : applied.changed;
      part.batch?.lendKeys(document, changed?.document);
      written.push(prepared.change(writer, document, changed));
      // An update takes time even if it changes nothing, which `isFull` would miss.
      if (written.length === matches.length || (part.mayStop === true && writer.load >= 1)) break;
      if (part.onSlow && isSlow(writer, written.length / matches.length)) part.onSlow();
    }
    return written;
  });
  for (const note of notes) note();
  modification.onChanged?.(tx);
  return notes.length;
}

function isSlow({ load }: BucketWriter, doneShare: number): boolean {
  return load >= SAMPLE_LOAD_MIN && load > OPERATION_LOAD_MAX * doneShare;
}
