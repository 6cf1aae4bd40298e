/**
 * Implements both sides of an update that changes a document's shard key, within one transaction.
 * The old shard updates the document as usual, so that change streams and retries see an update.
 * The document is then deleted there and inserted on the new shard, which may be the same shard.
 * The insert checks the _id (unique-ids.ts), and that check also transfers the change event.
 */
import { assert, must } from "../../base/assert.ts";
import type {
  InsertRequest,
  ShardKeyChange,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import { runSyncOrInTimeSlices } from "../../engine/documents/slow-values.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { documentRowKey } from "../../models/documents/bucket-writer.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

export interface ShardKeyChangeResult<Result> {
  readonly result: Result;
  /** The updated document to insert on its new shard, or undefined if no shard key changed. */
  readonly document?: Buffer | undefined;
}

interface KeyChangeScope extends Pick<DocumentShardDependencies["parts"], "buckets" | "clock"> {
  readonly context: SessionCallContext;
  readonly bucket: string;
}

export function updateWithShardKeyChange<T>(
  scope: KeyChangeScope,
  update: (keyChange: ShardKeyChange) => MaybePromise<T>,
  locksDocument = false,
): MaybePromise<ShardKeyChangeResult<T>> {
  const { buckets, context } = scope;
  const transaction = must(context.transaction, "A key must change in a transaction");
  const keyChange: ShardKeyChange = {};
  return andThen(update(keyChange), (result) => {
    const { document } = keyChange;
    if (document === undefined) return { result };
    write(scope, (writer) => writer.delete(document));
    const bucket = buckets.get(transaction, context, scope.bucket);
    if (locksDocument) buckets.locks.tryLock(transaction, documentRowKey(bucket, document));
    return { result, document };
  });
}

export function insertOnNewShard(
  scope: KeyChangeScope,
  { documents, newIds }: InsertRequest,
): MaybePromise<void> {
  assert(scope.context.transaction !== undefined, "A document must arrive in a transaction");
  const insert = (writer: BucketWriter): void => {
    for (const document of documents) {
      writer.insert(document);
      newIds?.check(document, false);
    }
  };
  const { buckets, context } = scope;
  const steps = evaluatePartialFilters(scope, documents);
  const evaluated = runSyncOrInTimeSlices(steps, scope, { context, deadline: undefined });
  return andThen(evaluated, () => buckets.locks.retrying(() => write(scope, insert)));
}

/** The old shard has evaluated the filters for its update, but this one may not have compiled them. */
function* evaluatePartialFilters(
  { buckets, context, bucket }: KeyChangeScope,
  documents: readonly Buffer[],
): Pausable<void> {
  const { slowFilters } = compiledRulesOfBucket(buckets.get(context.view(), context, bucket));
  for (const filter of slowFilters)
    for (const document of documents) yield* filter.prepareInSteps(document);
}

function write(
  { buckets, context, bucket }: KeyChangeScope,
  work: (writer: BucketWriter) => void,
): void {
  context.write((tx) => {
    const target = { namespace: context.namespace, bucket: buckets.get(tx, context, bucket) };
    buckets.write(tx, { ...target, skipsValidator: true, isMove: true }, work);
  });
}
