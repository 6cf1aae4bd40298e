/**
 * Gives one process access to the documents of all shards, by connecting the components in this
 * folder. See docs/design/buckets.md.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type {
  AtomicCallback,
  WriteBatchTask,
  RoutableDocumentOperations,
  DocumentRouter,
  DocumentTransactionControl,
  TransactionAddress,
} from "../../engine/documents/document-calls.ts";
import type {
  ChangeFeed,
  MaybePromise,
  WatchRequest,
} from "../../engine/documents/documents-api.ts";
import { expectSync } from "../../engine/documents/maybe-promise.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { WatchedScope } from "../../models/documents/change-scope.ts";
import { canBucketChangeShards } from "../../models/documents/placement-rules.ts";
import { isOnlyOnShard } from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { BucketCopier } from "./bucket-copier.ts";
import type { PlacementServices } from "../placement/placement-services.ts";
import { MovableBuckets, reportLargeBuckets } from "./movable-buckets.ts";
import { BucketCallRouter } from "./bucket-call-router.ts";
import { BucketTrafficTracker } from "./bucket-traffic.ts";
import { CatalogReplicator } from "./catalog-replicator.ts";
import { ChangeStreamOutbox } from "./change-outbox.ts";
import { sumOf } from "./divided-bucket-reader.ts";
import {
  createCoordinatedTransaction,
  transactWithRetries,
  tryInCrossShardTransaction,
} from "./document-transactions.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { ChangeHistoryStarter } from "./change-history-starter.ts";
import { ChangeFeedRouter } from "./change-feed-router.ts";
import { HistoryCopier } from "./history-copier.ts";
import { HistoryOutboxes } from "./history-outboxes.ts";
import { HistoryPlacer } from "./history-placer.ts";
import { DuplicateIdLookupService } from "./id-lookups.ts";
import { NamespaceTransactions } from "./namespace-transactions.ts";
import { RemoteIndexBuilder } from "./remote-index-builder.ts";
import { currentBucketDefinition } from "./bucket-shard-server.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { BucketSnapshotRegistry } from "./bucket-snapshot-registry.ts";
import { createRoutedDocumentCalls } from "./routed-calls.ts";
import { UniqueIdEnforcer } from "./unique-ids.ts";
import { ShardWriteBatcher } from "./shard-write-batcher.ts";

/** A process that does not reply within this time is left out of the metrics. */
const REPLY_MS_MAX = 1_000;

/**
 * A request to divide a bucket over all shards by `key`, or to move the whole bucket to `shard`.
 */
export type BucketMoveRequest = {
  readonly kind: "move bucket";
  readonly namespace: string;
  readonly bucket: string;
} & ({ readonly shard: number } | { readonly key: BsonDocument });

interface Calls {
  cursors(): number;
}

export class ShardedDocumentService implements DocumentRouter {
  readonly calls: RoutableDocumentOperations;
  /**
   * Decides which shards store each bucket, and moves buckets. Undefined except on the meta shard.
   */
  readonly placer: MovableBuckets | undefined;
  readonly #host: BucketShardDependencies & PlacementServices;
  readonly #transactions: NamespaceTransactions;
  readonly #routes: BucketCallRouter;
  readonly #outbox: ChangeStreamOutbox;
  readonly #lookups: DuplicateIdLookupService;
  readonly #outboxes: HistoryOutboxes;
  readonly #historyCopier: HistoryCopier;
  readonly #historyPlacer: HistoryPlacer | undefined;
  readonly #feeds: ChangeFeedRouter;
  readonly #builds: RemoteIndexBuilder;
  readonly #service: ShardRpcClient<Calls>;

  constructor(given: Omit<DocumentShardDependencies, "parts" | "calls"> & PlacementServices) {
    const own = {
      ...given,
      ...given.documents.shardParts,
      traffic: new BucketTrafficTracker(given.loads, given.gate),
    };
    const host = {
      ...own,
      catalog: new CatalogReplicator(own),
      batches: new ShardWriteBatcher(own),
    };
    const { links, parts, documents } = (this.#host = host);
    parts.buckets.shard = links.own;
    this.#outbox = new ChangeStreamOutbox(host);
    const outboxes = (this.#outboxes = new HistoryOutboxes(host, this.#outbox));
    const partSnapshots = new BucketSnapshotRegistry(host);
    this.#lookups = new DuplicateIdLookupService({ ...host, partSnapshots }, outboxes);
    const uniqueIds = new UniqueIdEnforcer(host, this.#lookups);
    this.#routes = new BucketCallRouter({ ...host, partSnapshots, uniqueIds });
    const starter = new ChangeHistoryStarter(host, this.#outbox);
    this.#feeds = new ChangeFeedRouter({ ...host, starter });
    this.#historyCopier = new HistoryCopier({ ...host, starter, outboxes });
    this.#transactions = new NamespaceTransactions(host);
    this.#builds = new RemoteIndexBuilder(host);
    host.loads.slicedBeforeReport.push(() => reportLargeBuckets(host));
    this.calls = createRoutedDocumentCalls(this.#routes, (context, name) => {
      if (this.#shouldPlaceNewBucket(context, name)) documents.createBucket(context, name);
    });
    this.#service = links.offer<Calls>("bucket work", {
      cursors: () => documents.counts().documentCursors,
    });
    const copies = new BucketCopier(host, outboxes).service;
    documents.routeThrough(this);
    if (links.own !== META_SHARD) return;
    const historyCopies = this.#historyCopier.service;
    this.#historyPlacer = new HistoryPlacer({ ...host, starter, historyCopies });
    this.placer = new MovableBuckets({ ...host, copies, historyPlacer: this.#historyPlacer });
    parts.changes.isSharded = (scope) => this.#hasPlacedBucket(scope);
  }

  /** See HistoryPlacer.enable(). It has an effect only on the meta shard. */
  enableHomeHistories(): void {
    this.#historyPlacer?.enable();
  }

  get workflowBuckets(): CatalogReplicator["workflowBuckets"] {
    return this.#host.catalog.workflowBuckets;
  }

  /** See CatalogReplicator.loaded. */
  get loaded(): Promise<void> {
    return this.#host.catalog.loaded;
  }

  get layouts(): CatalogReplicator["layouts"] {
    return this.#host.catalog.layouts;
  }

  /** Whether commands on documents may need other shards than the meta shard. */
  get hasRemoteBuckets(): boolean {
    return this.#host.catalog.hasRemoteBuckets;
  }

  /**
   * Returns the number of buckets that are stored wholly or partly on the shard. Runs on the meta
   * shard.
   */
  countOn(shard: number): number {
    return [...this.layouts.select(({ shards }) => shards.includes(shard))].length;
  }

  /**
   * Starts a move in the background. A failure is reported in `Placer.problem`. Runs on the meta
   * shard.
   */
  move(wanted: BucketMoveRequest): void {
    const { namespaces, shard } = this.#host;
    const placer = must(this.placer);
    const { id: namespaceId } = namespaces.find(shard.tip, wanted.namespace);
    const name = { namespaceId, name: wanted.bucket };
    const moved =
      "key" in wanted ? placer.divide(name, wanted.key) : placer.place(name, wanted.shard);
    moved.catch(() => {});
  }

  /**
   * Returns a function that sends an operation's definitions or change events to other shards. See
   * CrossShardHooks.copying().
   */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    const shared = (this.placer === undefined ? this.#outbox : this.#host.catalog).copying(
      operation,
    );
    if (shared && this.#historyPlacer) operation.onDurable(this.#historyPlacer.checkSoon);
    const own = this.#historyCopier.onLogged ?? this.#outboxes.copying(operation);
    if (shared === undefined || own === undefined) return shared ?? own;
    return async () => void (await Promise.all([shared(), own()]));
  }

  atomically<T>(
    context: SessionCallContext,
    name: string,
    work: AtomicCallback<T>,
  ): MaybePromise<T> {
    const { locks } = this.#host.parts.buckets;
    const attempt = (): MaybePromise<T> => {
      const { bucket = {} } = this.#routes.find(context, name) ?? {};
      const { links, held, traffic } = this.#host;
      const isFree =
        links.own === META_SHARD || (context.transaction === undefined && held.isEmpty);
      const isHere = isFree && isOnlyOnShard(bucket, links.own);
      if (isHere)
        return traffic.asOneCommand(() =>
          locks.atomically(context, () => expectSync(work(context))),
        );
      if (context.transaction === undefined) return transactWithRetries(this.#host, context, work);
      return this.#routes.asOneStatement(context, work);
    };
    return this.#routes.retrying(context, name, () => locks.retrying(attempt));
  }

  tryInSlices<T>(
    context: SessionCallContext,
    name: string,
    work: AtomicCallback<T>,
  ): MaybePromise<{ readonly value: T } | undefined> {
    return this.#routes.retrying(context, name, async () => {
      const { bucket = {} } = this.#routes.find(context, name) ?? {};
      if (context.isAutocommit) return tryInCrossShardTransaction(this.#host, context, work);
      const isHere = this.#host.links.own === META_SHARD && isOnlyOnShard(bucket, META_SHARD);
      if (isHere) return { value: await context.asOneStatement(work) };
      return { value: await this.#routes.asOneStatement(context, work) };
    });
  }

  openFeed(context: SessionCallContext, request: WatchRequest): Promise<ChangeFeed> {
    return this.#feeds.open(context, request);
  }

  whenDefined(acceptsLease: boolean): Promise<void> | undefined {
    const { catalog, feed } = this.#host;
    return catalog.isCurrent || (acceptsLease && feed.isOnLease)
      ? undefined
      : catalog.whenCurrent();
  }

  batching<T>(context: SessionCallContext, work: WriteBatchTask<T>): MaybePromise<T> {
    return this.#host.batches.run(context, work);
  }

  transactionsOf(session: Session, namespace?: string): DocumentTransactionControl {
    if (this.#admitsLocally(session, namespace)) return session;
    if (namespace !== undefined) return this.#transactions.create(session, namespace);
    return createCoordinatedTransaction(this.#host, session);
  }

  outcomeOf(token: Key): Promise<CommitOutcome> {
    return this.#transactions.outcomeOf(token);
  }

  joinTransaction(context: SessionCallContext, address: TransactionAddress): SessionCallContext {
    return context.inTransaction(this.#host.branches.transactionAt(address));
  }

  creating<T>(context: SessionCallContext, name: string, create: () => T): T {
    if (!this.#shouldPlaceNewBucket(context, name)) return create();
    const result = create();
    const bucket = currentBucketDefinition(this.#host, context, name);
    if (bucket === undefined || !canBucketChangeShards(bucket)) return result;
    const placement = this.newLayout(bucket.namespaceId);
    if (placement !== undefined) {
      context.write((tx) => this.#host.parts.buckets.catalog.save(tx, { ...bucket, placement }));
    }
    return result;
  }

  /**
   * Returns a layout that puts a new bucket on its namespace's home. Returns undefined if that is
   * the meta shard, where buckets are stored by default.
   */
  newLayout(namespaceId: number): BucketShardLayout | undefined {
    const shard = this.#host.itemPlacer.shardForNew(namespaceId);
    return shard === META_SHARD ? undefined : { shards: [shard] };
  }

  droppingAll(operation: Transaction, namespaceId: number): void {
    if (this.placer !== undefined) this.#host.catalog.droppingAll(operation, namespaceId);
  }

  created(bucket: Bucket): void {
    // Wait for creating(), which may still assign the bucket to its home.
    void Promise.resolve().then(() => this.placer?.created(bucket));
  }

  divide(bucket: Bucket, key: BsonDocument): Promise<void> {
    return must(this.placer).divide(bucket, key);
  }

  build(bucket: Bucket, indexId: number): Promise<void> {
    return this.#builds.build(bucket, indexId);
  }

  progressOf(indexId: number): number {
    return this.#builds.progress.get(indexId) ?? 0;
  }

  noteDeleted(rows: readonly Key[]): void {
    this.#lookups.noteDeleted(rows);
  }

  async countRemoteCursors(): Promise<number> {
    const { links, catalog, clock } = this.#host;
    const requests = (catalog.wasSent ? links.others : []).map((other) => {
      return awaitWithTimeout(
        clock,
        REPLY_MS_MAX,
        this.#service.call(other, "cursors").catch(() => 0),
      );
    });
    return sumOf(await Promise.all(requests), (count) => count ?? 0);
  }

  /**
   * Returns whether the bucket is new and should be placed now. A bucket that a transaction
   * creates starts on the meta shard, because no other shard knows it before the commit.
   */
  #shouldPlaceNewBucket(context: SessionCallContext, name: string): boolean {
    if (!this.placer || !context.isAutocommit) return false;
    return (
      currentBucketDefinition(this.#host, context, name) === undefined &&
      !this.#host.loadBalancer.isOff
    );
  }

  /** Returns whether a transaction needs no coordinator. If so, pauses wait for it from now on. */
  #admitsLocally(session: Session, namespace: string | undefined): boolean {
    const { links, transactionPauser: pauser } = this.#host;
    if (links.own !== META_SHARD || this.hasRemoteBuckets || pauser.isPaused(namespace))
      return false;
    pauser.track(
      session,
      namespace,
      () => session.transaction !== undefined && session.transaction.endedBy === undefined,
    );
    return true;
  }

  #hasPlacedBucket(scope: WatchedScope): boolean {
    const { catalog, namespaces } = this.#host;
    if (scope !== "") return catalog.layoutsIn(scope).some(({ isPlaced }) => isPlaced);
    const isLive = (namespaceId: number): boolean => namespaces.pathOf(namespaceId) !== undefined;
    const [first] = this.layouts.select(({ isPlaced }) => isPlaced, isLive);
    return first !== undefined;
  }
}
