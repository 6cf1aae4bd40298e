/**
 * The replies of bucket calls whose list grows with the data: the values of distinct(), and the ids
 * of an insert. A long list stays decoded until the executor can pause to encode it.
 */
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../../../mql/large-values.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { PauseOwner } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { MaybePromise } from "../documents-api.ts";

export type BucketReply = Buffer | BsonDocument | undefined;

export function listReply(name: string, list: BsonArray): BucketReply {
  const reply: BsonDocument = new Map([[name, list]]);
  return encodeDocumentIfSmall(reply) ?? reply;
}

export function encodeReplyAtOnce(reply: BucketReply): Buffer | undefined {
  return isEncoded(reply) ? reply : encodeDocument(reply);
}

export function encodeReplyInSlices(
  reply: BucketReply,
  clock: SchedulerClock,
  owner: PauseOwner | undefined,
): MaybePromise<Buffer | undefined> {
  return isEncoded(reply) ? reply : runInSlices(encodeDocumentInSteps(reply), clock, owner);
}

function isEncoded(reply: BucketReply): reply is Buffer | undefined {
  return reply === undefined || Buffer.isBuffer(reply);
}
