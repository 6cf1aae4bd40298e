/** Lets an insertMany() of many documents run in time slices. It stores all of them or none. */
import type { CallGate } from "../../common/call-gate.ts";
import { OWN_TRANSACTION_BYTES_MIN } from "../change-first-match.ts";
import type { BucketCall } from "./bucket-call-executor.ts";
import { listReply } from "./list-reply.ts";
import type { BucketReply } from "./list-reply.ts";
import { documentsIn } from "./run-call.ts";
import type { BucketCallContext } from "./run-call.ts";

const SMALL_CALL_BYTES = 32 * 1024;
/**
 * Another shard does not report whether it has paused, so the gate is held until it replies. Smaller
 * inserts do not pause there, and a client can run them on several shards at the same time.
 */
const ROUTED_DOCUMENTS_MIN = 5_000;

/**
 * Returns undefined if the call is to run as usual. Otherwise it holds `gate` while it pauses.
 * After a wait for room, `defer` can take over the call by returning its result.
 */
export function insertInSlices(
  { documents, context, gate }: BucketCallContext & { readonly gate: CallGate },
  { bucket, args }: BucketCall,
  defer?: () => Promise<BucketReply> | undefined,
): Promise<BucketReply> | undefined {
  if (args.length < SMALL_CALL_BYTES) return undefined;
  const { shard, buckets } = documents.shardParts.parts;
  // The function of an exclusive transaction may be waiting for a call behind the gate.
  if (shard.retryPriorities.exclusive !== undefined) return undefined;
  const given = documentsIn(args);
  const isRouted = buckets.router !== undefined;
  const hasLarge = given.some(({ length }) => length >= OWN_TRANSACTION_BYTES_MIN);
  const mayPause = !isRouted || hasLarge || given.length >= ROUTED_DOCUMENTS_MIN;
  const after: CallGate["after"] = (ready, call) => {
    return gate.after(ready, (value) => {
      // A write would create a namespace that has been removed during the pause.
      void context.namespace;
      return call(value);
    });
  };
  const request = {
    bucket,
    documents: given,
    isAtomic: true,
    mayPause,
    pausesIfLarge: isRouted ? mayPause : { after },
    ...(!isRouted && { gate }),
  };
  const insert = async (): Promise<BucketReply> => {
    // A write would create a namespace that does not exist.
    void context.namespace;
    return listReply("ids", (await documents.insert(context, request)).ids);
  };
  const room = context.room();
  if (!isRouted)
    return room === undefined ? insert() : gate.after(room, () => defer?.() ?? insert());
  const reply = room === undefined ? insert() : room.then(insert);
  if (mayPause) gate.hold(reply);
  return reply;
}
