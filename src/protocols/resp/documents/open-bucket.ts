/** Looks up the bucket that a command refers to. */
import type { BsonDocument } from "../../../bson/types.ts";
import type { BucketInfo } from "../../../engine/documents/documents-api.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import { bucketBeingRemovedError, noSuchBucketError } from "./bucket-errors.ts";
import { isUtf8 } from "node:buffer";

export interface BucketHandle {
  readonly name: string;
  /** The bucket's default collation, which a query may override. */
  readonly collation: BsonDocument | undefined;
  readonly documents: DocumentService;
  /** The transaction and namespace in which the command has started. */
  readonly context: SessionCallContext;
}

export function documentServiceOf(client: RespClient): DocumentService {
  return client.server.engine.documents;
}

/**
 * Decodes a bucket name. Invalid UTF-8 is rejected, because it would become U+FFFD and make
 * different names equal.
 */
export function parseBucketName(argument: Buffer): string {
  if (!isUtf8(argument)) throw new ReplyError("ERR bucket names must be UTF-8");
  return argument.toString("utf8");
}

/** Returns the bucket, or undefined if it does not exist. Throws if it is being removed. */
export function findBucket(client: RespClient, name: string): BucketInfo | undefined {
  const found = documentServiceOf(client).findBucket(client.session.context, name);
  if (found?.isRemoved === true) throw bucketBeingRemovedError(name);
  return found;
}

/** Returns the bucket that the argument names, or throws NOSUCHBUCKET. */
export function openBucket(client: RespClient, argument: Buffer): BucketHandle {
  const name = parseBucketName(argument);
  const found = findBucket(client, name);
  if (found === undefined) throw noSuchBucketError(name);
  const { context } = client.session;
  return {
    name,
    collation: found.options.collation,
    documents: documentServiceOf(client),
    context,
  };
}
