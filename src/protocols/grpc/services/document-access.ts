/** What users may read with queries, aggregations and watches. */
import { readField } from "../../../bson/read.ts";
import { bucketsInPipeline } from "../../../engine/operations/pipeline-buckets.ts";
import type { Account } from "../../../engine/auth/users.ts";
import type { ReadingCall } from "../../../engine/documents/library/document-source.ts";
import { asCommand } from "./bucket-operations.ts";
import type { DataOperation } from "./data-operation.ts";
import { checkData } from "./data-request.ts";

function readingCommand(row: string): DataOperation {
  return { ...asCommand(row), run: async () => undefined };
}

const query = readingCommand("bucket.query read document slow");
const aggregate = readingCommand("bucket.aggregate read document slow");
const update = readingCommand("bucket.update write document slow");
const watch = readingCommand("bucket.watch read document blocking slow");

/** Throws PERMISSION_DENIED unless the account may read all that the call reads. */
export function checkReading(
  account: Account | undefined,
  namespace: string,
  { operation, bucket, args }: ReadingCall,
): void {
  const operationOf = operation === "find" ? query : aggregate;
  checkData(account, operationOf, { values: [bucket], namespace });
  if (operation === "find" || account === undefined || account.access.isUnrestricted) return;
  for (const other of bucketsInPipeline(readField(args, "pipeline") ?? null)) {
    const place = { values: [other.bucket], namespace: other.namespace ?? namespace };
    checkData(account, other.isWritten ? update : query, place);
  }
}

export function checkWatching(
  account: Account | undefined,
  namespace: string,
  bucket: string,
): void {
  checkData(account, watch, { values: [bucket], namespace });
}
