/** Replies with the first batch of a result, and opens a cursor if more documents remain. */
import { must } from "../../../base/assert.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { needsOf, resolveCommandOperations } from "../access.ts";
import type { CommandCall } from "../command.ts";
import { cursorReply } from "../request/reply.ts";
import type { CommandReply } from "../request/reply.ts";
import { sessionIdOf } from "../sessions/session-id.ts";
import type { CursorBatchSource } from "./batch-source.ts";
import { resolveCollection } from "./collection-identity.ts";
import type { CollectionIdentity } from "./collection-identity.ts";

/** The default number of documents in the first batch. */
export const FIRST_BATCH_DOCUMENTS_DEFAULT = 101;

export interface CursorReplyOptions {
  readonly ns: string;
  readonly source: CursorBatchSource;
  /** The size of the first batch; `FIRST_BATCH_DOCUMENTS_DEFAULT` if undefined. */
  readonly batchSize: number | undefined;
  /** Whether to close the cursor after the first batch. */
  readonly isSingleBatch?: boolean | undefined;
  /** How long getMore waits for documents by default. If omitted, it does not wait. */
  readonly waitMs?: number | undefined;
  /**
   * The collection or view being read. The cursor fails if the collection is dropped or renamed.
   */
  readonly bucket?: string | undefined;
  /** Extra top-level fields for the reply. */
  readonly others?: BsonDocument | undefined;
}

export function replyWithCursor(
  call: CommandCall,
  request: CursorReplyOptions,
): MaybePromise<CommandReply> {
  const {
    ns,
    source,
    batchSize = FIRST_BATCH_DOCUMENTS_DEFAULT,
    isSingleBatch = false,
    others,
  } = request;
  let isKept = false;
  let collection: CollectionIdentity | undefined;
  const finish = (batch: Awaited<ReturnType<CursorBatchSource["next"]>>): CommandReply => {
    const { documents, resumeToken } = batch;
    let id = 0n;
    if (!isSingleBatch && !batch.isLast) {
      isKept = true;
      id = registerCursor(call, request, collection);
    } else {
      source.close();
    }
    const { snapshotTime } = call;
    return cursorReply({ ns, id, documents, isFirst: true, resumeToken, snapshotTime, others });
  };
  try {
    const first = batchSize === 0 ? { documents: [], isLast: false } : source.next(batchSize);
    const mayStay = first instanceof Promise || !(first.isLast || isSingleBatch);
    // Transactions and snapshots keep seeing a dropped collection, so their cursors need no check.
    if (mayStay && request.bucket !== undefined && call.transaction === undefined) {
      collection = resolveCollection(call.client.server.documents, call.context, request.bucket);
    }
    const answer = andThen(first, finish);
    if (answer instanceof Promise) {
      answer.catch(() => {
        if (!isKept) source.close();
      });
    }
    return answer;
  } catch (error) {
    if (!isKept) source.close();
    throw error;
  }
}

function registerCursor(
  call: CommandCall,
  request: CursorReplyOptions,
  collection: CollectionIdentity | undefined,
): bigint {
  const { client, args, transaction, snapshotTime } = call;
  const { cursors } = client.server;
  const { ns, source, waitMs } = request;
  const lsid = sessionIdOf(client, args);
  const { account } = client;
  const isSnapshot = snapshotTime !== undefined;
  const operations = resolveCommandOperations(call, must(call.commands.find(args.name)));
  const owner = { account, needs: operations.flatMap(needsOf), lsid };
  const { id } = cursors.add({ ...owner, ns, source, waitMs, collection, isSnapshot });
  transaction?.onEnd(() => void cursors.end(id));
  return id;
}
