/**
 * Declares the calls that access a bucket's documents, and so must run on the shards that store
 * them.
 */
import type { Key } from "../../base/key.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { BucketCheckResult } from "../../models/documents/check-bucket.ts";
import type { VectorMatch } from "../../models/documents/vector/search-vectors.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { Session, TransactionControl } from "../sessions/session.ts";
import type {
  AggregateRequest,
  BaseBucketRequest,
  BucketStats,
  ChangeFeed,
  DeleteRequest,
  DeleteResult,
  DocumentCursor,
  ExplainRequest,
  ExplainResult,
  FindAndModifyRequest,
  FindAndModifyResult,
  FindRequest,
  IndexOptionsUpdate,
  InsertRequest,
  InsertResult,
  MaybePromise,
  UpdateRequest,
  UpdateResult,
  VectorSearchRequest,
  WatchRequest,
} from "./documents-api.ts";

export type DistinctRequest = FindRequest & { readonly path: string };
export type ScanRequest = BaseBucketRequest & { readonly node: FilterNode };
export type BackfillIndexesRequest = BaseBucketRequest & { readonly definition: Buffer };

type Call<Request, Result> = (
  context: SessionCallContext,
  request: Request,
) => MaybePromise<Result>;

export interface RoutableDocumentOperations {
  readonly stats: Call<BaseBucketRequest, BucketStats>;
  readonly check: Call<BaseBucketRequest, BucketCheckResult>;
  readonly insert: Call<InsertRequest, InsertResult>;
  readonly find: Call<FindRequest, DocumentCursor>;
  readonly scan: Call<ScanRequest, DocumentCursor>;
  readonly aggregate: Call<AggregateRequest, DocumentCursor>;
  readonly count: Call<FindRequest, number>;
  readonly distinct: Call<DistinctRequest, BsonArray>;
  readonly distinctResults: Call<AggregateRequest & DistinctRequest, BsonArray>;
  readonly update: Call<UpdateRequest, UpdateResult>;
  readonly delete: Call<DeleteRequest, DeleteResult>;
  readonly findAndModify: Call<FindAndModifyRequest, FindAndModifyResult>;
  readonly explain: Call<ExplainRequest, ExplainResult>;
  readonly searchVectors: Call<VectorSearchRequest, readonly VectorMatch[]>;
  readonly changeIndex: Call<BaseBucketRequest & IndexOptionsUpdate, void>;
  /** Builds the indexes of an encoded bucket definition within the caller's transaction. */
  readonly fillIndexes: Call<BackfillIndexesRequest, void>;
}

/**
 * The body of an atomic operation, which makes document calls in `context`. It may run more than
 * once.
 */
export type AtomicCallback<T> = (context: SessionCallContext) => MaybePromise<T>;

/** Like `AtomicCallback`. Without `mayPause`, it must wait for nothing but its calls. */
export type SlicedAtomicCallback<T> = (
  context: SessionCallContext,
  mayPause: boolean,
) => MaybePromise<T>;

export interface WriteBatchTask<T> {
  readonly run: () => MaybePromise<T>;
  /** Whether the client waits for the result. */
  readonly isAcknowledged: boolean;
}

/** Identifies a transaction on any of its shards. */
export interface TransactionAddress {
  readonly process: number;
  readonly client: number;
  readonly id: string;
}

export interface DocumentTransactionControl extends TransactionControl {
  /** Must follow each statement. Rejects with CONFLICT if the reads do not fit one snapshot. */
  validateReads?(): Promise<void> | undefined;
  /** Lets the meta shard change definitions in the transaction. See joinTransaction(). */
  joinMetaShard?(): Promise<TransactionAddress>;
}

/** The engine's interface to documents on other shards, implemented in sharding/documents/. */
export interface DocumentRouter {
  readonly calls: RoutableDocumentOperations;
  /** Methods without a comment are described in document-service.ts. */
  whenDefined(acceptsLease: boolean): Promise<void> | undefined;
  batching<T>(context: SessionCallContext, work: WriteBatchTask<T>): MaybePromise<T>;
  atomically<T>(
    context: SessionCallContext,
    bucket: string,
    work: AtomicCallback<T>,
  ): MaybePromise<T>;
  /** Returns undefined, and has written nothing, if the work must run without pauses. */
  tryInSlices<T>(
    context: SessionCallContext,
    bucket: string,
    work: AtomicCallback<T>,
  ): MaybePromise<{ readonly value: T } | undefined>;
  transactionsOf(session: Session, namespace?: string): DocumentTransactionControl;
  outcomeOf: TransactionControl["outcomeOf"];
  joinTransaction(context: SessionCallContext, address: TransactionAddress): SessionCallContext;
  creating<T>(context: SessionCallContext, bucket: string, create: () => T): T;
  /** Called when the creation of a bucket has been applied. */
  created(bucket: Bucket): void;
  /** Called in the operation that commits the drop of all buckets of a namespace. */
  droppingAll(operation: Transaction, namespaceId: number): void;
  divide(bucket: Bucket, key: BsonDocument): Promise<void>;
  openFeed(context: SessionCallContext, request: WatchRequest): Promise<ChangeFeed>;
  /** Resolves when the other shards have built their parts of an index. */
  build(bucket: Bucket, indexId: number): Promise<void>;
  /** Returns the sum of the other shards' progress in building an index, each from 0 to 1. */
  progressOf(indexId: number): number;
  /** Called with the rows that were deleted from a bucket whose shard key is not _id. */
  noteDeleted(rows: readonly Key[]): void;
  countRemoteCursors(): Promise<number>;
}
