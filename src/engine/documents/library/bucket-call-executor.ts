/**
 * The interface between the library's buckets and their documents, which may be in this process, on
 * a server or in a transaction. Arguments and replies are BSON documents with these fields:
 *
 *   operation           arguments                    reply
 *   insert              document                     ids
 *   insertMany          documents                    ids
 *   findOne             filter, options              the document
 *   count               filter, options              count
 *   distinct            field, filter, options       values
 *   updateOne           filter, update, options      matched, modified, upsertedId
 *   updateMany          filter, update, options      matched, modified, upsertedId
 *   replaceOne          filter, document, options    matched, modified, upsertedId
 *   deleteOne           filter, options              deleted
 *   deleteMany          filter, options              deleted
 *   findOneAndUpdate    filter, update, options      the document
 *   findOneAndReplace   filter, document, options    the document
 *   findOneAndDelete    filter, options              the document
 *   searchVectors       field, vector, options       matches: score, document
 *   createIndex         key, options                 name
 *   listIndexes                                      indexes
 *   dropIndex           index                        nothing
 *   drop                                             existed
 *   find                filter, options              documents
 *   aggregate           pipeline, options            documents
 */
import type { BucketScope } from "./bucket-api.ts";

/** Alternative operation names, for compatibility with MongoDB's drivers. */
export type BucketCallAlias = "insertOne" | "countDocuments";

export type BucketCallName = Exclude<
  keyof BucketScope,
  BucketCallAlias | BucketCursorCall["operation"]
>;

export interface BucketCall<Name extends string = string> {
  readonly bucket: string;
  readonly operation: Name;
  readonly args: Buffer;
  /** The sequence in which the client made the call (common/call-sequence.ts). */
  readonly sequence?: string | undefined;
  /** Replaces the option `maxTimeMs` after the call has waited for earlier calls. */
  readonly timeLeftMs?: number | undefined;
}

export type BucketCursorCall = BucketCall<"find" | "aggregate">;

export interface DocumentBatch {
  readonly documents: readonly Buffer[];
  readonly isLast: boolean;
}

/**
 * A batch of changes and the resume token after it. The first batch is empty and arrives
 * immediately, to report the start position.
 */
export interface ChangeBatch {
  readonly token: string;
  readonly changes: readonly Buffer[];
}

export interface BucketCallExecutor {
  /**
   * Resolves when everything that the call read and wrote is durable. The result is undefined if
   * the reply has no document.
   */
  call(call: BucketCall<BucketCallName>): Promise<Buffer | undefined>;
  /** Reads batches of documents on demand, from one snapshot. */
  read(call: BucketCursorCall): AsyncIterableIterator<DocumentBatch, undefined>;
  /**
   * Returns the changes after the token, or from now on. Calling return() ends a waiting next().
   */
  watch(bucket: string, after: string | undefined): AsyncIterator<ChangeBatch, undefined>;
}

/** The synchronous counterpart of `BucketCallExecutor`, used in a running transaction. */
export interface SyncBucketCallExecutor {
  call(call: BucketCall<BucketCallName>): Buffer | undefined;
  read(call: BucketCursorCall): Generator<DocumentBatch, undefined>;
}
