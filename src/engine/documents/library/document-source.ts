/**
 * What buckets of the library work on: the documents of this process, those of a server, or those
 * that a transaction sees. Arguments and answers are documents in BSON:
 *
 *   operation           arguments                                    answer
 *   insert              document                                     ids
 *   insertMany          documents                                    ids
 *   findOne             filter, options                              the document
 *   count               filter, options                              count
 *   distinct            field, filter, options                       values
 *   updateOne           filter, update, options                      matched, modified, upsertedId
 *   updateMany          the same                                     the same
 *   replaceOne          filter, document, options                    the same
 *   deleteOne           filter, options                              deleted
 *   deleteMany          the same                                     the same
 *   findOneAndUpdate    filter, update, options                      the document
 *   findOneAndReplace   filter, document, options                    the document
 *   findOneAndDelete    filter, options                              the document
 *   searchVectors       field, vector, options                       matches: score, document
 *   createIndex         key, options                                 name
 *   listIndexes                                                      indexes
 *   dropIndex           index                                        nothing
 *   drop                                                             existed
 *   find                filter, options                              documents
 *   aggregate           pipeline, options                            documents
 */
import type { BucketScope } from "./bucket-api.ts";

/** Other names of operations, as MongoDB's drivers have them. */
export type Alias = "insertOne" | "countDocuments";

export type CallName = Exclude<keyof BucketScope, Alias | ReadingCall["operation"]>;

export interface BucketCall<Name extends string = string> {
  readonly bucket: string;
  readonly operation: Name;
  readonly args: Buffer;
}

export type ReadingCall = BucketCall<"find" | "aggregate">;

/** Some documents, and whether nothing comes behind them. */
export interface DocumentBatch {
  readonly documents: readonly Buffer[];
  readonly isLast: boolean;
}

/** Changes and where the watcher is behind them; the first item comes at once, to say that. */
export interface ChangeBatch {
  readonly token: string;
  readonly changes: readonly Buffer[];
}

export interface DocumentSource {
  /** Resolves when what it saw and wrote is durable. Undefined: there is no document. */
  call(call: BucketCall<CallName>): Promise<Buffer | undefined>;
  /** Batches of documents, from one state. They are read when they are asked for. */
  read(call: ReadingCall): AsyncIterableIterator<DocumentBatch, undefined>;
  /** Changes behind the token, or from now on. return() ends a next() that waits. */
  watch(bucket: string, after: string | undefined): AsyncIterator<ChangeBatch, undefined>;
}

/** The same in a running transaction. */
export interface DocumentScope {
  call(call: BucketCall<CallName>): Buffer | undefined;
  read(call: ReadingCall): Generator<DocumentBatch, undefined>;
}
