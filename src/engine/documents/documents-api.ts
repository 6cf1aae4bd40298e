/** The requests and results of the operations in document-service.ts. */
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { CronosError } from "../../base/errors.ts";
import type { NumberedChange, StoredChangeKind } from "../../models/documents/changes.ts";
import type { IndexDefinition } from "../../models/documents/define-index.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import type { RetryableWriteId } from "../../models/documents/retryable-write-receipts.ts";
import type { CallGate } from "../common/call-gate.ts";

export type MaybePromise<T> = T | Promise<T>;

export interface BucketOptions {
  readonly collation?: BsonDocument | undefined;
  /** A filter that documents must match, such as a $jsonSchema filter. */
  readonly validator?: BsonDocument | undefined;
  readonly validationLevel?: "off" | "strict" | "moderate" | undefined;
  readonly validationAction?: "error" | "warn" | undefined;
  /**
   * Additional options, stored as the client sent them. They include the definition of a view (see
   * view-definition.ts).
   */
  readonly others?: BsonDocument | undefined;
}

export interface BucketInfo {
  readonly name: string;
  /** The 16-byte UUID of the bucket. */
  readonly uuid: Buffer;
  readonly options: BucketOptions;
  /** Whether the bucket was removed but is not purged yet. */
  readonly isRemoved: boolean;
  readonly layout: BucketShardLayout;
}

export interface BucketStats {
  readonly documents: number;
  /** The total size of the documents in bytes. */
  readonly bytes: number;
  readonly indexes: readonly { readonly name: string; readonly bytes: number }[];
}

export type IndexRequest = IndexDefinition;

export interface IndexOptionsUpdate extends Pick<
  IndexRequest,
  "expireAfterSeconds" | "isHidden" | "preparesUnique"
> {
  /** The name or the key of the index. */
  readonly index: string | BsonDocument;
  /**
   * Makes the index unique. An earlier change must have set `preparesUnique`. Duplicates cause
   * CannotConvertIndexToUnique.
   */
  readonly isUnique?: boolean | undefined;
  /** If true, the change is validated but not applied. */
  readonly isDryRun?: boolean | undefined;
}

export interface IndexInfo extends IndexRequest {
  readonly id: number;
  readonly name: string;
  readonly state: "building" | "ready" | "failed";
  /** The progress of the build, from 0 to 1. */
  readonly progress: number;
  readonly isMultikey: boolean;
  /**
   * Why the build failed. If a unique index is ready, this describes a duplicate key that it
   * contains.
   */
  readonly error?: string | undefined;
}

/** Keeps _id unique across the shards of a divided bucket whose shard key is not _id. */
export interface IdUniquenessCheck {
  /** Asks the other shards about many documents at once, so that check() rarely has to wait. */
  expect(documents: readonly Buffer[]): MaybePromise<void>;
  /**
   * Must be called in the operation that inserts the document. Throws DuplicateKey, or
   * `DocumentLockedError` if the other shards must be asked first. `isGenerated` means that this
   * call has made the _id.
   */
  check(document: Buffer, isGenerated: boolean): void;
}

/**
 * Passing this object allows a single-document update to change the shard key. The update stores
 * the updated document in `document`.
 */
export interface ShardKeyChange {
  document?: Buffer | undefined;
}

/** The fields common to all requests. */
export interface BaseBucketRequest {
  readonly bucket: string;
  readonly collation?: BsonDocument | undefined;
  /** Values of `$$name` in expressions. */
  readonly let?: BsonDocument | undefined;
  /** The value of `$$NOW`, if the request is one of several that make up a statement. */
  readonly now?: number | undefined;
  /** The name or the key of the index to use. {$natural: 1} forces a collection scan. */
  readonly hint?: string | BsonDocument | undefined;
  /** The time limit, after which the request fails with MaxTimeMSExpired. */
  readonly maxTimeMs?: number | undefined;
  /** If false, a sort or group that does not fit into memory fails instead of spilling to disk. */
  readonly allowDiskUse?: boolean | undefined;
  /** If true, a remote shard opens the cursor without reading the first batch. */
  readonly isLazy?: boolean | undefined;
  /** The _id uniqueness check, which a shard of a divided bucket sets for upserts and $merge. */
  readonly newIds?: IdUniquenessCheck | undefined;
  readonly keyChange?: ShardKeyChange | undefined;
  /**
   * Whether the write of a large document may pause before it takes effect. A gate is held
   * meanwhile, and cannot be sent to another shard. See large-write-preparer.ts.
   */
  readonly pausesIfLarge?: boolean | Pick<CallGate, "after"> | undefined;
  /**
   * In an atomic operation, an update or delete throws MaxTimeMSExpired if it matches a document of
   * this size or more, or documents whose indexes take long. The caller then repeats
   * it where it can pause.
   */
  readonly slowDocumentBytes?: number | undefined;
}

export interface FindRequest extends BaseBucketRequest {
  readonly filter?: BsonDocument | undefined;
  readonly sort?: BsonDocument | undefined;
  readonly projection?: BsonDocument | undefined;
  readonly skip?: number | undefined;
  readonly limit?: number | undefined;
  /**
   * Whether a large scan in the order of _id may continue on a newer state when its snapshot becomes
   * costly. It still returns no document twice, and every one that matched throughout.
   */
  readonly mayResume?: boolean | undefined;
}

export interface AggregateRequest extends BaseBucketRequest {
  /** The input bucket, or "" if the pipeline reads no collection. */
  readonly bucket: string;
  readonly pipeline: BsonArray;
  /** If true, $out and $merge skip the validator of their target. */
  readonly bypassValidation?: boolean | undefined;
}

/** A result that is read in batches, from one state of the database. */
export interface DocumentCursor {
  /** Whether the cursor is known to have no more documents. */
  readonly isExhausted: boolean;
  /**
   * Returns up to `count` documents and `bytesMax` bytes. The first document is returned even if it
   * is larger.
   */
  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]>;
  /** Frees the cursor's resources. Must be called even if the cursor is exhausted. */
  close(): void;
}

export interface FailedStatement {
  /** The position of the statement in the request. */
  readonly index: number;
  readonly error: CronosError;
}

/**
 * Identifies a retryable write, which a client may resend if it gets no reply. A successful write
 * is applied once, and retries get the same result for half an hour. Only single-document writes
 * are retryable.
 */
export interface RetryableWriteAttempt extends RetryableWriteId {
  /**
   * Whether this may be a retry. If false, the command number is new, so no stored result of an
   * earlier attempt is looked up.
   */
  readonly mayBeDone: boolean;
}

export interface InsertRequest extends Pick<
  BaseBucketRequest,
  "bucket" | "newIds" | "pausesIfLarge"
> {
  readonly documents: readonly Buffer[];
  /** Makes the insert retryable. Each document counts as one statement. */
  readonly once?: RetryableWriteAttempt | undefined;
  /** The positions of these documents in the original insert, if it was split among shards. */
  readonly positions?: readonly number[] | undefined;
  /** Whether to stop at the first document that fails. Default: true. */
  readonly isOrdered?: boolean | undefined;
  /** If true, all documents are inserted or none, and the first error is thrown. */
  readonly isAtomic?: boolean | undefined;
  readonly bypassValidation?: boolean | undefined;
  /** How long the insert may wait for a transaction that has locked an _id or a unique key. */
  readonly maxTimeMs?: number | undefined;
  /**
   * If true, the result omits the ids, which saves decoding them and sending them between shards.
   */
  readonly omitsIds?: boolean | undefined;
  /** Whether running out of space after some documents returns `stoppedAt` instead of throwing. */
  readonly reportsStop?: boolean | undefined;
  /**
   * Whether a large atomic insert may pause. By default it does so only in a transaction. In
   * autocommit, the client's later calls must wait for its result, or at `gate`.
   */
  readonly mayPause?: boolean | undefined;
  /** It is held while the insert pauses. It cannot be sent to another shard. */
  readonly gate?: Pick<CallGate, "after"> | undefined;
}

export interface InsertResult {
  /**
   * The _id of each inserted document, whether the client supplied it or the server generated it.
   */
  readonly ids: readonly BsonValue[];
  readonly inserted: number;
  readonly failed: readonly FailedStatement[];
  /**
   * The positions of documents that an earlier attempt inserted. Their ids are returned only if the
   * client supplied them.
   */
  readonly repeated?: readonly number[] | undefined;
  /** The document at which the insert ran out of space. Neither it nor a later one is stored. */
  readonly stoppedAt?: FailedStatement | undefined;
}

export interface UpdateRequest extends DeleteRequest {
  /** Operators, a replacement, or a pipeline. */
  readonly update: BsonDocument | BsonArray;
  readonly isUpsert?: boolean | undefined;
  readonly arrayFilters?: BsonArray | undefined;
  readonly sort?: BsonDocument | undefined;
  readonly bypassValidation?: boolean | undefined;
}

interface ListedResult {
  /**
   * The requested ids for which this shard has no document. Set only if the request has `isListed`.
   */
  readonly missingIds?: readonly BsonValue[];
}

export interface UpdateResult extends ListedResult {
  readonly matched: number;
  readonly modified: number;
  /** The _id of the upserted document, or undefined if nothing was inserted. */
  readonly upsertedId: BsonValue | undefined;
  /** The _id of each document that was changed. */
  readonly changedIds: readonly BsonValue[];
  /** Whether this is the stored result of an earlier attempt. */
  readonly isRepeated?: boolean | undefined;
}

export interface DeleteRequest extends BaseBucketRequest {
  /**
   * Whether the caller found `ids` by running the filter. Such ids are compared without the
   * collation.
   */
  readonly isListed?: boolean | undefined;
  readonly filter: BsonDocument;
  readonly isMulti: boolean;
  /** Restricts the request to documents that the caller has found. `$rand` is not drawn again. */
  readonly ids?: readonly BsonValue[] | undefined;
  readonly once?: RetryableWriteAttempt | undefined;
}

export interface DeleteResult extends ListedResult {
  readonly deletedIds: readonly BsonValue[];
  /** Whether this is the stored result of an earlier attempt. */
  readonly isRepeated?: boolean | undefined;
}

/** An update or a delete. */
export interface UpdateOrDeleteRequest extends Omit<UpdateRequest, "update"> {
  /** The update to apply. If omitted, the documents are deleted. */
  readonly update?: UpdateRequest["update"] | undefined;
}

export interface FindAndModifyRequest extends Omit<UpdateOrDeleteRequest, "isMulti"> {
  readonly projection?: BsonDocument | undefined;
  /** Whether to return the document as it is after the change instead of before. */
  readonly returnsNew?: boolean | undefined;
}

export interface FindAndModifyResult {
  readonly document: Buffer | undefined;
  readonly matched: number;
  readonly upsertedId: BsonValue | undefined;
  /** Whether this is the stored result of an earlier attempt. */
  readonly isRepeated?: boolean | undefined;
}

export interface VectorSearchRequest extends BaseBucketRequest {
  /** The field, which must have a vector index. */
  readonly field: string;
  /** The name of the vector index, as given in $vectorSearch. */
  readonly index?: string | undefined;
  readonly vector: Float32Array;
  /** The maximum number of results. */
  readonly count: number;
  /** The minimum score of a result; see vector/distance.ts. */
  readonly scoreMin?: number | undefined;
  readonly filter?: BsonDocument | undefined;
  readonly projection?: BsonDocument | undefined;
  /** Limits a filtered search to this many of the most similar vectors. */
  readonly candidatesMax?: number | undefined;
}

export type ChangeKind = StoredChangeKind | "invalidate";

/** A change that was committed. */
export interface DocumentChange extends Omit<
  NumberedChange,
  "number" | "kind" | "after" | "was" | "is"
> {
  /** The resume token, which identifies the change's position in the change log. */
  readonly token: string;
  readonly kind: ChangeKind;
  /** The document after the change. */
  readonly document: Buffer | undefined;
  /**
   * If a definition changed, `was` is the old definition and `is` the new one, where each exists.
   */
  readonly was?: BucketDefinitionChange | undefined;
  readonly is?: BucketDefinitionChange | undefined;
}

export interface BucketDefinitionChange {
  readonly options: BucketOptions;
  /** The index that changed, if any. */
  readonly index: IndexRequest | undefined;
}

export interface WatchRequest {
  /**
   * If true, a feed without a start position also includes changes that are not durable yet, which
   * reads do not show.
   */
  readonly includesPending?: boolean | undefined;
  /** The bucket to watch. If omitted, all buckets of the namespace are watched. */
  readonly bucket?: string | undefined;
  /** Whether to watch all namespaces. */
  readonly isEverywhere?: boolean | undefined;
  /** The token to resume after. An expired token causes ChangeStreamHistoryLost. */
  readonly after?: string | undefined;
  /** The time to start at, in Unix milliseconds. */
  readonly from?: number | undefined;
  /** Whether to also report the creation and modification of buckets and indexes. */
  readonly showsDefinitions?: boolean | undefined;
}

export interface ChangeFeed {
  /** The newest token: all changes up to it were returned. */
  readonly token: string;
  /** Whether the feed has ended because its bucket or namespace was dropped or renamed. */
  readonly isEnded: boolean;
  /** Returns up to `count` changes. Waits up to `waitMs` if none are available. */
  next(count: number, waitMs: number): Promise<readonly DocumentChange[]>;
  close(): void;
}

export type ExplainRequest = (FindRequest | AggregateRequest) & {
  readonly isRun?: boolean | undefined;
  /** Whether to explain count() instead of find(). */
  readonly isCount?: boolean | undefined;
  /** If set, distinct() of this path is explained. */
  readonly distinctPath?: string | undefined;
};

export interface ExplainResult {
  /** The chosen plan, in the format of MongoDB's explain command. */
  readonly winningPlan: BsonDocument;
  readonly rejectedPlans: BsonArray;
  /** This and the following statistics are set only if the request has `isRun`. */
  readonly keysExamined?: number | undefined;
  readonly documentsExamined?: number | undefined;
  /** The number of documents returned, or the result of a count. */
  readonly documentsReturned?: number | undefined;
  readonly durationMs?: number | undefined;
}
