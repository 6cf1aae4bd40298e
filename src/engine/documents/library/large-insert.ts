/** Lets an insertMany() of many documents run in time slices. It stores all of them or none. */
import type { CallGate } from "../../common/call-gate.ts";
import type { BucketCall } from "./bucket-call-executor.ts";
import { documentsIn, encodeReply } from "./run-call.ts";
import type { BucketCallContext } from "./run-call.ts";

const SMALL_CALL_BYTES = 32 * 1024;

/** Returns undefined if the call is to run as usual. Otherwise it holds `gate` while it pauses. */
export function insertInSlices(
  { documents, context, gate }: BucketCallContext & { readonly gate: CallGate },
  { bucket, args }: BucketCall,
): Promise<Buffer> | undefined {
  if (args.length < SMALL_CALL_BYTES) return undefined;
  const { shard, buckets } = documents.shardParts.parts;
  // The function of an exclusive transaction may be waiting for a call behind the gate.
  if (buckets.router !== undefined || shard.retryPriorities.exclusive !== undefined)
    return undefined;
  const request = { bucket, documents: documentsIn(args), isAtomic: true, mayPause: true, gate };
  const insert = async (): Promise<Buffer> => {
    // A write would create a namespace that does not exist.
    void context.namespace;
    return encodeReply({ ids: (await documents.insert(context, request)).ids });
  };
  const room = context.room();
  return room === undefined ? insert() : gate.after(room, insert);
}
