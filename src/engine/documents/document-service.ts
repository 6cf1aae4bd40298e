/**
 * The document operations that protocols call. Each operation runs in the namespace and the
 * transaction of its SessionCallContext. Documents must be valid BSON.
 *
 * An operation that finishes within one time slice returns its result synchronously; a longer one
 * returns a promise. Atomic calls (MULTI) are always synchronous. The protocol must wait for
 * context.settled() before it replies.
 *
 * With several shards, calls go through a router. An atomic call cannot wait for another shard, so
 * it fails with bucketMovedError() from placement.ts.
 *
 * Errors carry MongoDB's codes (see mql-error.ts). Failures of individual statements in an insert,
 * update or delete are reported in its result.
 */
import { must } from "../../base/assert.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { ChangeLog } from "../../models/documents/change-log.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { BucketFinder } from "../../models/documents/catalog.ts";
import type { BucketCheckResult } from "../../models/documents/check-bucket.ts";
import { checkBucketShardLayout } from "../../models/documents/placement-rules.ts";
import type { RetryableWriteId } from "../../models/documents/retryable-write-receipts.ts";
import { bucketDefinitionRange, parseBucketDefinitionKey } from "../../models/documents/rows.ts";
import type { VectorMatch } from "../../models/documents/vector/search-vectors.ts";
import { StoredFilters } from "../../models/documents/stored-filters.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { PreparedCommitHandlers } from "../../shard/cross-shard-hooks.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import type { EngineStats } from "../common/metrics.ts";
import { readShardIdentity } from "../layout/rows.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { Session, TransactionControl } from "../sessions/session.ts";
import { readInSlices } from "../sessions/sliced-read.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";
import { BucketDefinitionService } from "./bucket-definition-service.ts";
import { BucketManager } from "./bucket-manager.ts";
import { ChangeFeedNotifier } from "./change-feed-notifier.ts";
import { BucketChangeFeed } from "./change-feeds.ts";
import { ChangeScanner } from "./change-scanner.ts";
import type {
  AtomicCallback,
  SlicedAtomicCallback,
  WriteBatchTask,
  RoutableDocumentOperations,
  DocumentRouter,
  DocumentTransactionControl,
  TransactionAddress,
} from "./document-calls.ts";
import type {
  QueryMemorySettings,
  QueryResourceTrackerDependencies,
} from "./query-resource-tracker.ts";
import type {
  AggregateRequest,
  BucketOptions,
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
  IndexInfo,
  IndexRequest,
  InsertRequest,
  InsertResult,
  MaybePromise,
  UpdateRequest,
  UpdateResult,
  VectorSearchRequest,
  WatchRequest,
} from "./documents-api.ts";
import { QueryResourceTracker } from "./query-resource-tracker.ts";
import { DocumentMaintenance } from "./document-maintenance.ts";
import { DocumentSampler } from "./document-sampler.ts";
import type { DroppedHistoryDependencies } from "./dropped-history.ts";
import { IndexBuilder } from "./index-builder.ts";
import type { CreateIndexesRequest, CreateIndexesResult } from "./index-definitions.ts";
import { IndexRebuildScheduler } from "./index-rebuild-scheduler.ts";
import {
  defineWithPreparedFilters,
  indexWithPreparedFilters,
  routeWithPreparedFilters,
} from "./large-filters.ts";
import { createLocalDocumentOperations } from "./local-calls.ts";
import { tryInOwnTransaction } from "./own-transaction.ts";
import { runStatementsInSlices } from "./sliced-statements.ts";
import type { SlicedStatements } from "./sliced-statements.ts";
import { VectorIndexCache } from "./vector-index-cache.ts";
import { startIndexBuilds, createIndexes, dropIndexes, listIndexes } from "./index-definitions.ts";
import { andThen, expectSync } from "./maybe-promise.ts";
import { YieldingCursor } from "./yielding-cursor.ts";
import {
  findAsAggregation,
  readCountResult,
  countAsAggregation,
  isNotSupportedOnView,
} from "./views.ts";
import { CollationPreparer } from "./collation-preparer.ts";
import { RetryableWriteStore } from "./write-receipts.ts";
import type { ReadSpooler } from "../common/read-spooler.ts";
import { dropUnfinishedOutBuckets } from "./write-results.ts";

export interface DocumentServiceDependencies
  extends
    QueryResourceTrackerDependencies,
    Pick<DroppedHistoryDependencies, "storageQuotas" | "namespaceId"> {
  readonly shard: Shard;
  readonly log: { readonly headTime: number };
  readonly random: Random;
  readonly spooler?: ReadSpooler | undefined;
  readonly warn: (message: string) => void;
  /** Returns undefined if the namespace no longer exists. */
  readonly namespaceName: (id: number) => string | undefined;
  readonly capabilities?: ClusterCapabilities | undefined;
}

export class DocumentService extends BucketDefinitionService {
  readonly #parts;
  readonly #localCalls: RoutableDocumentOperations;
  #calls: RoutableDocumentOperations;
  readonly #rebuilds: IndexRebuildScheduler;
  readonly #maintenance: DocumentMaintenance;

  constructor(given: DocumentServiceDependencies) {
    const signal = new ChangeFeedNotifier(given.clock);
    const scanner = new ChangeScanner(given.shard, signal);
    const onStored = (log?: ChangeLogRows): void => {
      if (log === undefined) signal.wakeAll();
      else scanner.stored(log);
      this.#maintenance.changesStored();
    };
    const changes = new ChangeLog(
      onStored,
      () => given.capabilities?.supports("changeChunks") !== false,
    );
    const images = new VectorIndexCache(given);
    const sampler = new DocumentSampler(given);
    const use = new QueryResourceTracker(given);
    const isDiskFull = (): boolean => given.shard.cause?.code === "DISK_FULL";
    const collations = new CollationPreparer(given.clock);
    const buckets = new BucketManager({
      ...given,
      changes,
      images,
      sampler,
      use,
      isDiskFull,
      onChanged: (definitionKey, bucket) => {
        if (bucket !== undefined) collations.add(bucket);
        this.#maintenance.defined(definitionKey);
        this.#rebuilds.defined(definitionKey);
      },
      onRemoved: () => this.#maintenance.checkDroppedHistory(),
      onExcess: (bucket) => this.#maintenance.excessLeft(bucket),
      onWritten: (bucket, documents) => this.#maintenance.written(bucket, documents),
    });
    super(buckets, given);
    buckets.shard = readShardIdentity(given.shard.tip)?.shard ?? 0;
    const receipts = new RetryableWriteStore(given.shard, () => this.#maintenance.receiptStored());
    const parts = {
      ...given,
      signal,
      scanner,
      changes,
      buckets,
      images,
      sampler,
      receipts,
      collations,
      use,
      isDiskFull,
    };
    const builder = new IndexBuilder(parts);
    this.#parts = { ...parts, builder };
    this.#rebuilds = new IndexRebuildScheduler(parts, builder);
    this.#calls = this.#localCalls = createLocalDocumentOperations(this.#parts, this.#rebuilds);
    this.#maintenance = new DocumentMaintenance(parts);
    const rebuild = (tip: ReadView): void => {
      changes.rebuild(tip, given.log.headTime);
      receipts.rebuild(tip);
      images.clear();
      sampler.clear();
      this.#maintenance.checkAll();
    };
    rebuild(given.shard.tip);
    given.shard.attach({ rebuild, onReadOnly: () => this.#maintenance.becameReadOnly() });
  }

  /**
   * This shard's dependencies and local `RoutableDocumentOperations`, for use by a
   * `DocumentRouter`.
   */
  get shardParts() {
    return { parts: this.#parts, calls: this.#localCalls };
  }

  get shardNumber(): number {
    return this.#parts.buckets.shard;
  }

  /**
   * Returns a promise to wait for if this shard does not have the current bucket definitions yet.
   * With `acceptsLease`, the copies that it may use while the meta shard restarts are enough.
   */
  whenDefined(acceptsLease = false): Promise<void> | undefined {
    return this.#parts.buckets.router?.whenDefined(acceptsLease);
  }

  routeThrough(router: DocumentRouter): void {
    this.#parts.buckets.router = router;
    this.#calls = router.calls;
  }

  /** Sets the calls that a follower uses to serve reads. */
  readThrough(calls: RoutableDocumentOperations): void {
    this.#calls = calls;
  }

  quotasChanged(): void {
    this.#maintenance.checkDroppedHistory();
  }

  /** Starts the background work. `stored` has the buckets that needsStartupWork() selects. */
  start(stored: readonly Bucket[]): void {
    const { buckets, shard, collations } = this.#parts;
    this.#parts.images.start();
    this.#parts.sampler.start();
    // A bucket is read again, because an earlier line may have changed or dropped it.
    const current = ({ namespaceId, name }: Bucket): Bucket | [] =>
      buckets.catalog.find(shard.tip, namespaceId, name) ?? [];
    const find: BucketFinder = (test) => stored.filter(test).flatMap(current).filter(test);
    dropUnfinishedOutBuckets(this.#parts, find);
    for (const bucket of stored) collations.add(bucket);
    this.#rebuilds.start(find);
    this.#parts.builder.resume(find);
    this.#maintenance.start();
  }

  async close(): Promise<void> {
    this.#parts.signal.close();
    this.#rebuilds.close();
    this.#parts.collations.close();
    await this.#maintenance.close();
    await this.#parts.builder.close();
    await this.#parts.images.close();
  }

  changeSettings(settings: QueryMemorySettings): void {
    this.#parts.use.changeSettings(settings);
  }

  get finishers(): PreparedCommitHandlers {
    return this.#parts.changes.finishers;
  }

  /**
   * Invalidates cached state. Must be called when rows that were written without the document model
   * have become durable.
   */
  rowsChanged(): void {
    this.#parts.images.clear();
    this.#parts.sampler.clear();
    this.#maintenance.checkAll();
  }

  /** Returns this shard's gauges for /metrics. */
  counts(): Pick<EngineStats, "documentCursors" | "documentWatches" | "indexBuilds"> {
    const { use, builder } = this.#parts;
    use.flushExamined();
    const { openCursors: documentCursors, watches } = use;
    return { documentCursors, documentWatches: watches.size, indexBuilds: builder.count };
  }

  /** Like counts(), but includes the cursors on other shards. */
  async countsOfAllShards(): Promise<ReturnType<DocumentService["counts"]>> {
    const elsewhere = (await this.#parts.buckets.router?.countRemoteCursors()) ?? 0;
    const own = this.counts();
    return { ...own, documentCursors: own.documentCursors + elsewhere };
  }

  /** Returns the sorted names of the namespaces that have buckets. */
  listNamespaces(context: SessionCallContext): MaybePromise<readonly string[]> {
    return readInSlices(context, this.#parts.clock, (view) => this.#namespacesIn(view));
  }

  *#namespacesIn(view: ReadView): Steps<readonly string[]> {
    const meter = new StepMeter();
    const names: string[] = [];
    const { start, end } = bucketDefinitionRange();
    for (let from = start; ;) {
      const first = yield* new TombstoneLimitedScan(from, end).firstRow(view);
      if (first === undefined) return names.toSorted();
      const { namespaceId } = parseBucketDefinitionKey(first[0]);
      const name = this.#parts.namespaceName(namespaceId);
      if (name !== undefined) names.push(name);
      from = bucketDefinitionRange(namespaceId).end;
      if (meter.add(0)) yield;
    }
  }

  override createBucket(context: SessionCallContext, name: string, options?: BucketOptions): void {
    this.creating(context, name, () => super.createBucket(context, name, options));
  }

  /**
   * Runs `define`, which passes these options to createBucket() or changeBucket(). Those cannot
   * pause, so a large validator or view is prepared in slices first.
   */
  withPreparedDefinition<T>(
    context: SessionCallContext,
    options: BucketOptions,
    define: () => MaybePromise<T>,
  ): MaybePromise<T> {
    return defineWithPreparedFilters({ deps: this.#parts, context }, options, define);
  }

  /** Runs a read that compiles the request's filter itself. A large filter is prepared first. */
  withPreparedFilter<T>(
    context: SessionCallContext,
    request: FindRequest,
    read: () => MaybePromise<T>,
  ): MaybePromise<T> {
    return routeWithPreparedFilters({ deps: this.#parts, context }, request, read);
  }

  /** Whether the bucket's validator or partial filters can take long even for a small document. */
  hasLargeFilters(context: SessionCallContext, name: string): boolean {
    const { buckets, shard, clock } = this.#parts;
    const namespace = buckets.namespaceOf(context);
    const bucket = namespace && buckets.catalog.find(shard.tip, namespace.id, name);
    return StoredFilters.of(bucket, clock)?.isLarge === true;
  }

  /**
   * Runs `create`, which may create an empty bucket, and then chooses a shard for the new bucket.
   */
  creating<T>(context: SessionCallContext, bucket: string, create: () => T): T {
    const { router } = this.#parts.buckets;
    return router === undefined ? create() : router.creating(context, bucket, create);
  }

  /** Divides a bucket among all shards by the hash of a key. Creates the bucket if necessary. */
  async divide(context: SessionCallContext, name: string, key: BsonDocument): Promise<void> {
    if (!context.isAutocommit) {
      const text = `Bucket '${name}' cannot be divided in a transaction`;
      throw mqlError("OperationNotSupportedInTransaction", text);
    }
    const { buckets } = this.#parts;
    const namespace = buckets.namespaceToWrite(context);
    const placement = { shards: [0], key };
    const bucket = context.write((tx) => {
      const found = buckets.findOrCreate(tx, namespace, name);
      checkBucketShardLayout(found, placement);
      if (buckets.router === undefined) buckets.catalog.save(tx, { ...found, placement });
      return found;
    });
    await buckets.router?.divide(bucket, key);
  }

  /**
   * Like SessionCallContext.atomically(), for calls on one bucket that may be on other shards. `work`
   * is called again after a conflict, or after waiting for reserved rows.
   */
  atomically<T>(
    context: SessionCallContext,
    bucket: string,
    work: AtomicCallback<T>,
  ): MaybePromise<T> {
    const { router, locks } = this.#parts.buckets;
    if (router !== undefined) return router.atomically(context, bucket, work);
    return locks.retrying(() => locks.atomically(context, () => expectSync(work(context))));
  }

  /**
   * Works like atomically() for much work, which pauses if it can: in the caller's transaction, or in
   * one of its own. The client's later calls must wait for the result.
   */
  atomicallyInSlices<T>(
    context: SessionCallContext,
    bucket: string,
    work: SlicedAtomicCallback<T>,
  ): MaybePromise<T> {
    const { buckets } = this.#parts;
    const atOnce = () => this.atomically(context, bucket, (own) => work(own, false));
    const sliced: AtomicCallback<T> = (own) => work(own, true);
    if (context.isAtomic) return atOnce();
    if (!buckets.router && !context.isAutocommit) return context.asOneStatement(sliced);
    const tried = buckets.router
      ? buckets.router.tryInSlices(context, bucket, sliced)
      : tryInOwnTransaction(this.#parts, context, async (own) =>
          sliced(context.inTransaction(own)),
        );
    return andThen(tried, (result) => (result ? result.value : andThen(context.room(), atOnce)));
  }

  /**
   * Runs a sequence of writes in which no write waits for the previous write's fsync on any shard.
   */
  batching<T>(context: SessionCallContext, work: WriteBatchTask<T>): MaybePromise<T> {
    const { router } = this.#parts.buckets;
    if (router === undefined || context.transaction !== undefined) return work.run();
    return router.batching(context, work);
  }

  /** Runs the statements of a bulk request in order, and pauses between time slices. */
  inSlices(context: SessionCallContext, statements: SlicedStatements): MaybePromise<unknown> {
    return runStatementsInSlices(this.#parts, context, statements);
  }

  /**
   * Returns the object that begins and ends the session's transactions: the router's if there are
   * several shards, otherwise the session itself. The session must use no keys on other shards.
   * With a namespace, a transaction begins only on the shards of that namespace's buckets.
   */
  transactionsOf(session: Session, namespace?: string): DocumentTransactionControl {
    return this.#parts.buckets.router?.transactionsOf(session, namespace) ?? session;
  }

  /** Looks up the commit of a transaction that began with a namespace, in any process. */
  outcomeOf(session: Session, token: string): ReturnType<TransactionControl["outcomeOf"]> {
    return (this.#parts.buckets.router ?? session).outcomeOf(token);
  }

  /** Returns a context in this shard's part of a transaction that another process coordinates. */
  joinTransaction(context: SessionCallContext, address: TransactionAddress): SessionCallContext {
    return must(this.#parts.buckets.router).joinTransaction(context, address);
  }

  stats(context: SessionCallContext, bucket: string): MaybePromise<BucketStats> {
    return this.#calls.stats(context, { bucket });
  }

  /**
   * Verifies a bucket by reading all its documents and index entries. Throws NamespaceNotFound if
   * it does not exist.
   */
  check(
    context: SessionCallContext,
    bucket: string,
    maxTimeMs?: number,
  ): MaybePromise<BucketCheckResult> {
    return this.#calls.check(context, { bucket, maxTimeMs });
  }

  /** Creates indexes, and the bucket if necessary. Resolves when the indexes are ready. */
  createIndexes(
    context: SessionCallContext,
    bucket: string,
    indexes: readonly IndexRequest[],
  ): MaybePromise<CreateIndexesResult> {
    return this.createIndexesWithin(context, { bucket, indexes });
  }

  /**
   * Like createIndexes(), but drops the new indexes if they are not ready within the time limit.
   */
  createIndexesWithin(
    context: SessionCallContext,
    request: CreateIndexesRequest,
  ): MaybePromise<CreateIndexesResult> {
    const create = () => createIndexes(this.#parts, context, request);
    return indexWithPreparedFilters({ deps: this.#parts, context }, request, () =>
      this.creating(context, request.bucket, create),
    );
  }

  /** Like createIndexes(), but lets long builds continue in the background. */
  beginIndexes(
    context: SessionCallContext,
    bucket: string,
    indexes: readonly IndexRequest[],
  ): MaybePromise<void> {
    const begin = () => startIndexBuilds(this.#parts, context, { bucket, indexes });
    return indexWithPreparedFilters({ deps: this.#parts, context }, { bucket, indexes }, () =>
      this.creating(context, bucket, begin),
    );
  }

  /**
   * Lists the indexes except the index on _id. Throws NamespaceNotFound if the bucket does not
   * exist.
   */
  listIndexes(context: SessionCallContext, bucket: string): readonly IndexInfo[] {
    return listIndexes(this.#parts, context, bucket);
  }

  /**
   * Drops an index by name or key, or all indexes for "*". Returns the previous number of indexes,
   * including the index on _id.
   */
  dropIndexes(context: SessionCallContext, bucket: string, index: string | BsonDocument): number {
    return dropIndexes(this.#parts, context, { bucket, index });
  }

  changeIndex(
    context: SessionCallContext,
    bucket: string,
    change: IndexOptionsUpdate,
  ): MaybePromise<void> {
    return this.#calls.changeIndex(context, { ...change, bucket });
  }

  /** Creates the bucket if there is none. */
  insert(context: SessionCallContext, request: InsertRequest): MaybePromise<InsertResult> {
    return this.#calls.insert(context, request);
  }

  find(context: SessionCallContext, request: FindRequest): MaybePromise<DocumentCursor> {
    try {
      return this.#calls.find(context, request);
    } catch (error) {
      if (!isNotSupportedOnView(error)) throw error;
      return this.aggregate(context, findAsAggregation(request));
    }
  }

  aggregate(context: SessionCallContext, request: AggregateRequest): MaybePromise<DocumentCursor> {
    return this.#calls.aggregate(context, request);
  }

  /** Wraps a cursor so that a loop that drains it yields to the event loop between batches. */
  yieldingCursor(context: SessionCallContext, cursor: DocumentCursor): DocumentCursor {
    return context.isAtomic ? cursor : new YieldingCursor(cursor, this.#parts.clock);
  }

  count(context: SessionCallContext, request: FindRequest): MaybePromise<number> {
    try {
      return this.#calls.count(context, request);
    } catch (error) {
      if (!isNotSupportedOnView(error)) throw error;
      return andThen(this.aggregate(context, countAsAggregation(request)), readCountResult);
    }
  }

  distinct(
    context: SessionCallContext,
    request: FindRequest & { readonly path: string },
  ): MaybePromise<BsonArray> {
    try {
      return this.#calls.distinct(context, request);
    } catch (error) {
      if (!isNotSupportedOnView(error)) throw error;
      const onView = { ...findAsAggregation(request), path: request.path };
      return this.#calls.distinctResults(context, onView);
    }
  }

  update(context: SessionCallContext, request: UpdateRequest): MaybePromise<UpdateResult> {
    return this.#calls.update(context, request);
  }

  delete(context: SessionCallContext, request: DeleteRequest): MaybePromise<DeleteResult> {
    return this.#calls.delete(context, request);
  }

  findAndModify(
    context: SessionCallContext,
    request: FindAndModifyRequest,
  ): MaybePromise<FindAndModifyResult> {
    return this.#calls.findAndModify(context, request);
  }

  /** Gives the session's new transaction MongoDB's isolation: see document-locks.ts. */
  useSnapshotIsolation({ transaction }: SessionCallContext): void {
    if (transaction === undefined) return;
    const { locks, router } = this.#parts.buckets;
    locks.isolate(transaction);
    if (router !== undefined) transaction.recordUncheckedReads();
  }

  /** Deletes the write receipts of these client sessions. See `Once`. */
  dropReceipts(sessions: readonly RetryableWriteId["session"][]): Promise<void> {
    return this.#parts.receipts.drop(sessions);
  }

  explain(context: SessionCallContext, request: ExplainRequest): MaybePromise<ExplainResult> {
    try {
      return this.#calls.explain(context, request);
    } catch (error) {
      if (!isNotSupportedOnView(error) || "pipeline" in request) throw error;
      const { isRun, isCount = false } = request;
      const viewAggregation = isCount ? countAsAggregation(request) : findAsAggregation(request);
      return this.#calls.explain(context, { ...viewAggregation, isRun, isCount });
    }
  }

  /**
   * Returns the documents with the most similar vectors, best first. Throws IndexNotFound if the
   * field has no vector index.
   */
  searchVectors(
    context: SessionCallContext,
    request: VectorSearchRequest,
  ): MaybePromise<readonly VectorMatch[]> {
    return this.#calls.searchVectors(context, request);
  }

  /**
   * Returns a start time, in Unix milliseconds, from which a feed sees all future changes. For a
   * "read", the feed also sees the changes that reads do not show yet because they are not durable.
   */
  startTimeOf(operation: "read" | "write"): number {
    const { changes, shard } = this.#parts;
    return (operation === "read" ? changes.pendingSince : undefined) ?? shard.now;
  }

  /** Opens a change feed at the request's start position, which defaults to now. */
  openFeed(context: SessionCallContext, request: WatchRequest): MaybePromise<ChangeFeed> {
    return this.#parts.buckets.router?.openFeed(context, request) ?? this.watch(context, request);
  }

  /** Ends the feeds of a namespace that `tx` moves or removes, and those of its descendants. */
  endFeeds(tx: Transaction, path: string): void {
    this.#parts.changes.markVacated(tx, path, this.#parts.namespaceId);
  }

  /** Like openFeed(), for a history that is on this shard and stays there. */
  watch(context: SessionCallContext, request: WatchRequest): ChangeFeed {
    return new BucketChangeFeed(this.#parts, context, request);
  }
}
