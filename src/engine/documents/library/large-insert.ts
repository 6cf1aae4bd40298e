/** Runs an insertMany() of many documents in time slices. It stores all of them or none. */
import type { BsonValue } from "../../../bson/types.ts";
import { partsOfList } from "../../../ports/map-in-slices.ts";
import { TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import type { CallGate } from "../../common/call-gate.ts";
import { SlowInsertError } from "../insert-documents.ts";
import { tryInOwnTransaction } from "../own-transaction.ts";
import type { BucketCall } from "./bucket-call-executor.ts";
import { documentsIn, encodeReply } from "./run-call.ts";
import type { BucketCallContext } from "./run-call.ts";

/** A transaction costs more than one operation, so it is used only where that would take long. */
export const FEW_DOCUMENTS_MAX = 10_000;
/** With many index entries or a validator, fewer documents can take too long as well. */
const OPERATION_MS_MAX = 30;
const SMALL_CALL_BYTES = 32 * 1024;
const PART_DOCUMENTS = 100;
/** This ends a slice under a clock that stands still. */
const SLICE_DOCUMENTS_MAX = 2_000;

/**
 * Returns undefined if the call is to run as usual. Otherwise it holds `gate` until the documents
 * are stored, or until it has started `atOnce`, which may wait for the caller's own transaction.
 */
export function insertInSlices(
  target: BucketCallContext & { readonly gate: CallGate },
  { bucket, args }: BucketCall,
  atOnce: () => Promise<Buffer | undefined>,
): Promise<Buffer | undefined> | undefined {
  if (args.length < SMALL_CALL_BYTES) return undefined;
  const { documents, context, gate } = target;
  const { shard, clock, buckets } = documents.shardParts.parts;
  // The function of an exclusive transaction may be waiting for a call behind the gate.
  if (buckets.router !== undefined || shard.retryPriorities.exclusive !== undefined)
    return undefined;
  const all = documentsIn(args);
  const inTransaction = () => insertInTransaction(target, { bucket, all }, atOnce);
  if (all.length > FEW_DOCUMENTS_MAX) return inTransaction();
  const attempt = async (): Promise<Buffer | undefined> => {
    void context.namespace;
    const givesUpAt = clock.monotonic() + OPERATION_MS_MAX;
    try {
      const result = documents.insert(context, {
        bucket,
        documents: all,
        isAtomic: true,
        givesUpAt,
      });
      return encodeReply({ ids: (await result).ids });
    } catch (error) {
      if (!(error instanceof SlowInsertError)) throw error;
      return inTransaction();
    }
  };
  const room = context.room();
  return room === undefined ? attempt() : gate.after(room, attempt);
}

function insertInTransaction(
  { documents, context, gate }: BucketCallContext & { readonly gate: CallGate },
  { bucket, all }: { readonly bucket: string; readonly all: readonly Buffer[] },
  atOnce: () => Promise<Buffer | undefined>,
): Promise<Buffer | undefined> {
  const { shard, clock } = documents.shardParts.parts;
  const stored = tryInOwnTransaction({ shard, clock }, context, async (transaction, pause) => {
    const inside = context.inTransaction(transaction);
    // A write would create a namespace that does not exist.
    void inside.namespace;
    const ids: BsonValue[] = [];
    let end = clock.monotonic() + TIME_SLICE_MS;
    for (const part of partsOfList(all, PART_DOCUMENTS)) {
      ids.push(
        ...(await documents.insert(inside, { bucket, documents: part, isAtomic: true })).ids,
      );
      if (clock.monotonic() < end && ids.length % SLICE_DOCUMENTS_MAX !== 0) continue;
      await pause();
      end = clock.monotonic() + TIME_SLICE_MS;
    }
    const reply = encodeReply({ ids });
    await pause();
    return reply;
  });
  return gate.after(stored, async (result) => (result === undefined ? atOnce() : result.value));
}
