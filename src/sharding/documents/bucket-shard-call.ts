/** Runs one call on this shard's part of a bucket, in any of the modes that the router uses. */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type {
  AggregateRequest,
  DeleteRequest,
  ShardKeyChange,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { expectSync } from "../../engine/documents/maybe-promise.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { isDividedByNonIdKey } from "../../models/documents/placement.ts";
import { findWriteReceipt } from "../../models/documents/retryable-write-receipts.ts";
import { invokeDocumentCall } from "./document-shard-dependencies.ts";
import type {
  DocumentCallName,
  DocumentShardDependencies,
  DocumentRequestOf,
} from "./document-shard-dependencies.ts";
import { insertOnNewShard, updateWithShardKeyChange } from "./key-change.ts";
import type { BucketSnapshotRequest } from "./bucket-snapshot-registry.ts";
import type { InsertContext, UniqueIdEnforcer } from "./unique-ids.ts";

export interface BucketShardCall<Name extends DocumentCallName = DocumentCallName> {
  readonly name: Name;
  readonly request: DocumentRequestOf<Name>;
  /**
   * Changes how the call runs:
   *
   *   - "trial": runs the write and undoes it.
   *   - "receipt": only reports whether the write was applied before.
   *   - "merge": runs a pipeline that writes to `bucket` and reads nothing.
   *   - "leave", "arrive": run the two sides of a shard key change (key-change.ts).
   *   - "snapshot": only takes the snapshot for a later read.
   */
  readonly mode?: "trial" | "receipt" | "merge" | "leave" | "arrive" | "snapshot" | undefined;
  /** The snapshot to take or to read from. See bucket-snapshot-registry.ts. */
  readonly snapshot?: BucketSnapshotRequest | undefined;
  /**
   * Whether to read and lock the newest version of the document. A transaction that only changes a
   * shard key sets this on its first call, because frequent updates would otherwise make every
   * attempt conflict.
   */
  readonly locksNewest?: boolean | undefined;
  /**
   * Whether the new shard key maps to the same shard, so that the _id needs no uniqueness check.
   */
  readonly staysOnShard?: boolean | undefined;
}

const undo = new CronosError("CONFLICT", "It was only a trial");

export function runBucketCallOnLocalShard(
  host: DocumentShardDependencies & { readonly uniqueIds?: UniqueIdEnforcer },
  part: InsertContext,
  call: BucketShardCall,
): MaybePromise<unknown> {
  const { context, bucket } = part;
  if (!isDividedByNonIdKey(bucket) || !mayAddIds(call)) return runInMode(host, context, call);
  return must(host.uniqueIds).withIdCheck(part, (newIds) => {
    const request = { ...call.request, newIds };
    const idCheck = "documents" in request ? newIds.expect(request.documents) : undefined;
    const run = () => runInMode(host, context, { ...call, request });
    // After an asynchronous _id lookup, wait again until the shard accepts writes. An exclusive
    // transaction, which blocks other writers, may have begun meanwhile.
    return idCheck instanceof Promise ? idCheck.then(() => context.room()).then(run) : run();
  });
}

function mayAddIds({ name, mode, request, staysOnShard }: BucketShardCall): boolean {
  if (mode === "receipt" || staysOnShard === true) return false;
  const isUpsert = "isUpsert" in request && request.isUpsert === true;
  return isUpsert || name === "insert" || mode === "merge";
}

function runInMode(
  host: DocumentShardDependencies,
  context: SessionCallContext,
  call: BucketShardCall,
): MaybePromise<unknown> {
  const { calls, parts } = host;
  const { mode, request } = call;
  if (mode === undefined) return invokeDocumentCall(calls, context, call);
  const scope = { buckets: parts.buckets, clock: parts.clock, context, bucket: request.bucket };
  if (mode === "leave") {
    const update = (keyChange: ShardKeyChange) => {
      return invokeDocumentCall(calls, context, { ...call, request: { ...request, keyChange } });
    };
    return updateWithShardKeyChange(scope, update, call.locksNewest);
  }
  if (mode === "arrive") return insertOnNewShard(scope, request as DocumentRequestOf<"insert">);
  if (mode === "merge") {
    return calls.aggregate(context, { ...(request as AggregateRequest), bucket: "" });
  }
  if (mode === "receipt") {
    const once = must((request as DeleteRequest).once);
    return { isRepeated: context.write((tx) => findWriteReceipt(tx, once)) !== undefined };
  }
  try {
    return context.atomically(() => {
      expectSync(invokeDocumentCall(calls, context, call));
      throw undo;
    });
  } catch (error) {
    if (error !== undo) throw error;
    return undefined;
  }
}
