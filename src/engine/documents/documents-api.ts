/** The requests and results of the operations in documents.ts. */
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { CronosError } from "../../base/errors.ts";
import type { NumberedChange, StoredKind } from "../../models/documents/changes.ts";
import type { IndexDefinition } from "../../models/documents/define-index.ts";
import type { Layout } from "../../models/documents/placement.ts";
import type { WriteName } from "../../models/documents/receipts.ts";

export type MaybePromise<T> = T | Promise<T>;

export interface BucketOptions {
  readonly collation?: BsonDocument | undefined;
  /** A filter that documents must match, as of $jsonSchema. */
  readonly validator?: BsonDocument | undefined;
  readonly validationLevel?: "off" | "strict" | "moderate" | undefined;
  readonly validationAction?: "error" | "warn" | undefined;
  /** What clients gave and is only returned; and what makes it a view: see view-definition.ts. */
  readonly others?: BsonDocument | undefined;
}

export interface BucketInfo {
  readonly name: string;
  /** 16 bytes. */
  readonly uuid: Buffer;
  readonly options: BucketOptions;
  /** It was removed, and is not purged yet. */
  readonly isRemoved: boolean;
  readonly layout: Layout;
}

export interface BucketStats {
  readonly documents: number;
  /** Bytes of the documents. */
  readonly bytes: number;
  readonly indexes: readonly { readonly name: string; readonly bytes: number }[];
}

export type IndexRequest = IndexDefinition;

export interface IndexChange extends Pick<
  IndexRequest,
  "expireAfterSeconds" | "isHidden" | "preparesUnique"
> {
  /** Its name, or its key. */
  readonly index: string | BsonDocument;
  /** True needs `preparesUnique` from before. Throws CannotConvertIndexToUnique for duplicates. */
  readonly isUnique?: boolean | undefined;
  /** Only throws what the change would throw. */
  readonly isDryRun?: boolean | undefined;
}

export interface IndexInfo extends IndexRequest {
  readonly id: number;
  readonly name: string;
  readonly state: "building" | "ready" | "failed";
  /** How much of the documents a build has read, from 0 to 1. */
  readonly progress: number;
  readonly isMultikey: boolean;
  /** Why the build failed; of a unique index that is ready, a duplicate that it has. */
  readonly error?: string | undefined;
}

/** Keeps _id unique over the parts of a bucket that is divided by another key. */
export interface NewIds {
  /** Asks the other shards about many documents at once, so that check() rarely has to wait. */
  expect(documents: readonly Buffer[]): MaybePromise<void>;
  /**
   * Must be called in the operation that inserts the document. Throws DuplicateKey, or Locked if
   * the other shards must be asked first. `isGenerated` means that this call has made the _id.
   */
  check(document: Buffer, isGenerated: boolean): void;
}

/** Allows an update of one document to change the shard key, and receives the new document. */
export interface KeyChange {
  document?: Buffer | undefined;
}

/** What all requests have. */
export interface BucketRequest {
  readonly bucket: string;
  readonly collation?: BsonDocument | undefined;
  /** Values of `$$name` in expressions. */
  readonly let?: BsonDocument | undefined;
  /** The name of an index, or its key; {$natural: 1} for none. */
  readonly hint?: string | BsonDocument | undefined;
  /** Ends with MaxTimeMSExpired after so long. */
  readonly maxTimeMs?: number | undefined;
  /** False: a sort or group that does not fit into memory fails instead of using the disk. */
  readonly allowDiskUse?: boolean | undefined;
  /** Another shard is to open the cursor without reading its first documents. */
  readonly isLazy?: boolean | undefined;
  /** The shard of a part sets this for upserts and $merge. */
  readonly newIds?: NewIds | undefined;
  readonly keyChange?: KeyChange | undefined;
}

export interface FindRequest extends BucketRequest {
  readonly filter?: BsonDocument | undefined;
  readonly sort?: BsonDocument | undefined;
  readonly projection?: BsonDocument | undefined;
  readonly skip?: number | undefined;
  readonly limit?: number | undefined;
}

export interface AggregateRequest extends BucketRequest {
  /** Of a pipeline that reads no collection it is "". */
  readonly bucket: string;
  readonly pipeline: BsonArray;
  /** For $out and $merge: documents need not match the validator. */
  readonly bypassValidation?: boolean | undefined;
}

/** A result that is read in batches, from one state of the database. */
export interface DocumentCursor {
  /** Nothing is left. True as soon as that is known. */
  readonly isExhausted: boolean;
  /** At most so many documents and, but for the first, so many bytes. */
  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]>;
  /** Frees what it holds. Must be called, also when it is exhausted. */
  close(): void;
}

export interface FailedStatement {
  /** Place of the statement in the request. */
  readonly index: number;
  readonly error: CronosError;
}

/**
 * Names a write that its client may send again when it has no answer: it is done once, and has the
 * same result for half an hour, unless it has failed. Only for writes of single documents.
 */
export interface Once extends WriteName {
  /** False: the number is new, so there is nothing to look for. */
  readonly mayBeDone: boolean;
}

export interface InsertRequest extends Pick<BucketRequest, "bucket" | "newIds"> {
  readonly documents: readonly Buffer[];
  /** Each document counts as a statement. */
  readonly once?: Once | undefined;
  /** For a part of a divided bucket: the places of its documents in the whole insert. */
  readonly positions?: readonly number[] | undefined;
  /** Stop at the first that fails. Default: true. */
  readonly isOrdered?: boolean | undefined;
  /** All or none: the first error is thrown. */
  readonly isAtomic?: boolean | undefined;
  readonly bypassValidation?: boolean | undefined;
  /** How long it may wait for a transaction that has locked an _id or a unique key. */
  readonly maxTimeMs?: number | undefined;
  /** The result has no ids, which saves decoding them and sending them between shards. */
  readonly omitsIds?: boolean | undefined;
}

export interface InsertResult {
  /** The _id of every document, as the client or the server made it. */
  readonly ids: readonly BsonValue[];
  readonly inserted: number;
  readonly failed: readonly FailedStatement[];
  /** Places of those that were inserted before; their ids are those that the client made. */
  readonly repeated?: readonly number[] | undefined;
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
  /** With `isListed`: the ids for which this shard has no document. */
  readonly missingIds?: readonly BsonValue[];
}

export interface UpdateResult extends ListedResult {
  readonly matched: number;
  readonly modified: number;
  /** Undefined: nothing was inserted. */
  readonly upsertedId: BsonValue | undefined;
  /** The _id of each document that was changed. */
  readonly changedIds: readonly BsonValue[];
  /** It was done before. */
  readonly isRepeated?: boolean | undefined;
}

export interface DeleteRequest extends BucketRequest {
  /** The caller has found `ids` with the filter. They are compared without the collation. */
  readonly isListed?: boolean | undefined;
  readonly filter: BsonDocument;
  readonly isMulti: boolean;
  /** Only documents with these ids. */
  readonly ids?: readonly BsonValue[] | undefined;
  readonly once?: Once | undefined;
}

export interface DeleteResult extends ListedResult {
  readonly deletedIds: readonly BsonValue[];
  /** It was done before. */
  readonly isRepeated?: boolean | undefined;
}

/** An update or a delete. */
export interface ModifyRequest extends Omit<UpdateRequest, "update"> {
  /** Undefined: the documents are deleted. */
  readonly update?: UpdateRequest["update"] | undefined;
}

export interface FindAndModifyRequest extends Omit<ModifyRequest, "isMulti"> {
  readonly projection?: BsonDocument | undefined;
  /** The document as it is afterwards, not before. */
  readonly returnsNew?: boolean | undefined;
}

export interface FindAndModifyResult {
  readonly document: Buffer | undefined;
  readonly matched: number;
  readonly upsertedId: BsonValue | undefined;
  /** It was done before. */
  readonly isRepeated?: boolean | undefined;
}

export interface VectorRequest extends BucketRequest {
  /** The field, which must have a vector index. */
  readonly field: string;
  /** For $vectorSearch: the name of that index. */
  readonly index?: string | undefined;
  readonly vector: Float32Array;
  /** Results, at most. */
  readonly count: number;
  /** Lowest score; see vector/distance.ts. */
  readonly scoreMin?: number | undefined;
  readonly filter?: BsonDocument | undefined;
  readonly projection?: BsonDocument | undefined;
  /** With a filter: only so many of the most similar vectors are looked at. */
  readonly candidatesMax?: number | undefined;
}

export type ChangeKind = StoredKind | "invalidate";

/** A change that was committed. */
export interface DocumentChange extends Omit<
  NumberedChange,
  "number" | "kind" | "after" | "was" | "is"
> {
  /** Its position among all changes: a watcher can resume after it. */
  readonly token: string;
  readonly kind: ChangeKind;
  /** As it was after the change. */
  readonly document: Buffer | undefined;
  /** For a change of the definition: that before and after it, as far as there is one. */
  readonly was?: ChangedDefinition | undefined;
  readonly is?: ChangedDefinition | undefined;
}

export interface ChangedDefinition {
  readonly options: BucketOptions;
  /** The one that the change is about. */
  readonly index: IndexRequest | undefined;
}

export interface WatchRequest {
  /** Without a start: also the changes that reads do not show yet, as they are not durable. */
  readonly includesPending?: boolean | undefined;
  /** Undefined: all buckets of the namespace. */
  readonly bucket?: string | undefined;
  /** All namespaces. */
  readonly isEverywhere?: boolean | undefined;
  /** Goes on behind this token. Throws ChangeStreamHistoryLost if that is too long ago. */
  readonly after?: string | undefined;
  /** Begins at this time, Unix ms. */
  readonly from?: number | undefined;
  /** Also tells of buckets that are created or modified, and of their indexes. */
  readonly showsDefinitions?: boolean | undefined;
}

export interface ChangeFeed {
  /** The newest token: all changes up to it were returned. */
  readonly token: string;
  /** The bucket or namespace was dropped: nothing comes any more. */
  readonly isEnded: boolean;
  /** Changes that are there, at most so many; waits up to `waitMs` if there are none. */
  next(count: number, waitMs: number): Promise<readonly DocumentChange[]>;
  close(): void;
}

export type ExplainRequest = (FindRequest | AggregateRequest) & {
  readonly isRun?: boolean | undefined;
  /** It is about count(), not find(). */
  readonly isCount?: boolean | undefined;
  /** It is about distinct() of this path. */
  readonly distinctPath?: string | undefined;
};

export interface Explanation {
  /** As MongoDB's explain has it: queryPlanner and executionStats. */
  readonly winningPlan: BsonDocument;
  readonly rejectedPlans: BsonArray;
  /** With `isRun` only. */
  readonly keysExamined?: number | undefined;
  readonly documentsExamined?: number | undefined;
  /** Of a count: its result. */
  readonly documentsReturned?: number | undefined;
  readonly durationMs?: number | undefined;
}
