/**
 * Creates the services of an open database, connects them to each other, and starts and closes them
 * in dependency order. Engine exposes them to protocols and the library.
 */
import type { EventsModel } from "../../models/events/events-model.ts";
import { FollowerShard } from "../../shard/follower-shard.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { DocumentService } from "../documents/document-service.ts";
import type { NamespaceEventsApi } from "../events/events-service.ts";
import type { NamespaceKeysOptions } from "../library/namespace-keys.ts";
import { createSyncTransactionApi } from "../library/transaction-scope.ts";
import {
  bindingAccessRequests,
  backgroundWorkDenialReason,
} from "../operations/binding-permissions.ts";
import { isDocumentWriteCall } from "../operations/document-operations.ts";
import { SeriesAccessControl } from "../operations/series-access.ts";
import { SeriesApiKeyStore } from "../series/access/series-keys.ts";
import { SeriesUserManager } from "../series/access/series-users.ts";
import { UserStore } from "../auth/user-store.ts";
import { SeriesTaskAuthorizer } from "../operations/series-task-authorizer.ts";
import { AdminService } from "../admin/admin-service.ts";
import type { EngineDependencies } from "./engine-dependencies.ts";
import { TopicToBucketBindingManager } from "../documents/bindings/binding-manager.ts";
import { BucketApiFactory } from "../documents/library/bucket-api-factory.ts";
import type { SyncTransactionWithoutJobs } from "../library/database-api.ts";
import { EventsService } from "../events/events-service.ts";
import { SharedKeyspaceServices } from "../keys/shared-keyspace-services.ts";
import { KeyspaceEventPublisher } from "../keys/keyspace-events.ts";
import { NamespacesService } from "../keys/namespaces-service.ts";
import type { PurgeBudget } from "../keys/namespaces-service.ts";
import { purgeTopics } from "../../models/events/results/topic-purge.ts";
import { PubSub } from "../keys/pubsub.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";
import { LuaScriptService } from "../scripts/scripts.ts";
import { Session } from "../sessions/session.ts";
import { QueryMemoryBudget } from "../series/results/query-memory-budget.ts";
import type { QueryService } from "../series/statements/query-service.ts";
import { RetentionEnforcer } from "../series/statements/retention-enforcer.ts";
import type { SeriesApi } from "../series/statements/series-api.ts";
import { SeriesTaskManager } from "../series/standing/series-task-manager.ts";
import type { SeriesModels } from "../series/state/series-models.ts";
import { SeriesWriteService } from "../series/results/write-service.ts";
import type { MemoryUse } from "../common/memory-use.ts";
import { queryLimits, seriesCardinalityLimits, topicDefaults } from "../common/settings.ts";
import type { EngineSettings } from "../common/settings.ts";
import { SyncTransactionRunner } from "../library/transact.ts";
import type { ResultDelay } from "../library/transact.ts";
import { ZMapWatchRegistry } from "../keys/zmap-watch-registry.ts";
import { MonitorService } from "../monitor/monitor-service.ts";
import { LimitEnforcer } from "../limits/limits.ts";
import { closeEngineDependencies, storeClosingTime } from "./open-parts.ts";
import { blockDocumentWritesForRecovery } from "../layout/protect-prepared.ts";
import type { MonitorServiceDependencies } from "../monitor/monitor-service.ts";
import { WebhookManager } from "../webhooks/webhook-manager.ts";
import type { WebhookManagerDependencies } from "../webhooks/webhook-manager.ts";
import { ReadSpooler } from "../common/read-spooler.ts";
import { createQueryService } from "./create-query-service.ts";
import { createSeriesModels } from "./create-series-models.ts";
import { encodeDocument } from "../../bson/write.ts";
import { documentRowKey } from "../../models/documents/bucket-writer.ts";
import type { CrossShardServices } from "./cross-shard-services.ts";
import type { PreloadedState } from "./preloaded-state.ts";
import type { StartedShard } from "./start-shard.ts";
import { RESULT_CHUNK_ROWS } from "../series/statements/local-series.ts";

/** The Engine members that background work uses. They must not be called during construction. */
interface EngineMembers {
  readonly shards: CrossShardServices | undefined;
  series(database: string): SeriesApi;
  eventsOf(namespace: string): NamespaceEventsApi;
}

export class EngineServices {
  readonly admin: AdminService;
  readonly users: UserStore;
  readonly scripts: LuaScriptService;
  readonly pubsub = new PubSub();
  readonly keyspaceEvents = new KeyspaceEventPublisher(this.pubsub);
  readonly seriesModels: SeriesModels;
  readonly seriesWrites: SeriesWriteService;
  readonly seriesUsers: SeriesUserManager;
  readonly seriesKeys: SeriesApiKeyStore;
  readonly seriesAccess: SeriesAccessControl;
  readonly queries: QueryService;
  readonly seriesWork: SeriesTaskManager;
  readonly documents: DocumentService;
  readonly buckets: BucketApiFactory;
  readonly documentBindings: TopicToBucketBindingManager;
  readonly monitors: MonitorService;
  readonly webhooks: WebhookManager;
  readonly limits: LimitEnforcer;
  #retention: RetentionEnforcer | undefined;
  readonly namespaces: NamespacesService;
  readonly zmapWatches: ZMapWatchRegistry;
  readonly events: EventsService;
  readonly #keys: SharedKeyspaceServices;
  readonly transactor: SyncTransactionRunner;
  readonly #deps: EngineDependencies;
  readonly #shard: Shard;
  /**
   * The shard view for reading keys. On a leader it is #shard; on a follower it is a separate view
   * that is refreshed more often.
   */
  readonly keysShard: Shard;
  /** Absent in a database without files. */
  readonly spooler: ReadSpooler | undefined;
  readonly #model: EventsModel;
  readonly #warnings: WarningThrottle;
  /** One check of the consumers' paths covers all changes until it runs. */
  readonly queryMemory: QueryMemoryBudget;

  constructor(deps: EngineDependencies, running: StartedShard, host: EngineMembers) {
    this.#deps = deps;
    this.#warnings = new WarningThrottle(deps);
    this.#shard = running.shard;
    this.keysShard = running.keysShard ?? running.shard;
    this.#model = running.model;
    this.namespaces = this.#openNamespaces();
    this.#model.schedules.isDisabled = (topicId) =>
      this.namespaces.pathOf(this.#model.catalog.namespaceOf(topicId)) === undefined;
    this.queryMemory = new QueryMemoryBudget(deps.settings.queryMemoryBytes, deps.pressure);
    const { spillFiles } = deps;
    this.spooler = spillFiles && new ReadSpooler({ ...deps, spillFiles, shard: running.shard });
    this.documents = new DocumentService({
      ...deps,
      spooler: this.spooler,
      memory: this.queryMemory,
      shard: this.keysShard,
      namespaceName: (id) => this.namespaces.pathOf(id),
      namespaceId: (path) => this.namespaces.findNewest(path)?.id,
      storageQuotas: {
        exist: () => this.limits.hasStorageQuotas,
        bytesOf: (namespace) => this.limits.storageQuotaOf(namespace),
      },
      capabilities: deps.leading?.capabilities,
    });
    this.zmapWatches = new ZMapWatchRegistry(this.keysShard);
    this.users = new UserStore(this.keysShard, deps.random, {
      clock: deps.queryClock ?? deps.clock,
      // A follower has preloaded nothing.
      preloaded: this.keysShard === running.shard ? running.preloaded.takeUsers() : undefined,
    });
    this.scripts = new LuaScriptService(this.keysShard, deps);
    this.#keys = new SharedKeyspaceServices({
      ...deps,
      shard: this.keysShard,
      events: this.keyspaceEvents,
      capabilities: deps.leading?.capabilities,
      current: (namespace) => this.namespaces.current(namespace),
    });
    this.events = EventsService.start({
      ...deps,
      ...running,
      namespaceName: (id) => this.namespaces.pathOf(id),
      namespaceWaits: this.namespaces.waits,
      mayHaveRunDocument: (view, namespaceId, { topic, id }) => {
        const bucket = this.documents.shardParts.parts.buckets.catalog.find(
          view,
          namespaceId,
          topic,
        );
        if (host.shards !== undefined)
          return (
            bucket !== undefined || host.shards.mayHaveOtherBucket?.(namespaceId, topic) !== false
          );
        const document = encodeDocument(new Map([["_id", id]]));
        return bucket !== undefined && view.get(documentRowKey(bucket, document)) !== undefined;
      },
      bindings: {
        isOfSeries: (id, name) => this.seriesModels.bindings.get(id, name) !== undefined,
        isOfDocuments: (id, name) => this.documentBindings.has(id, name),
      },
    });
    const scopeOf = (tx: Transaction, delayResult: ResultDelay): SyncTransactionWithoutJobs => {
      const model = this.#model;
      const buckets = this.buckets;
      const series = this.seriesWrites;
      return createSyncTransactionApi(tx, {
        keys: this.keyParts,
        model,
        buckets,
        series,
        delayResult,
      });
    };
    this.transactor = new SyncTransactionRunner({ ...deps, shard: running.shard, scopeOf });
    this.buckets = new BucketApiFactory({
      documents: this.documents,
      openSession: () => this.openSession(),
      checkOutside: () => this.transactor.checkOutside(),
      writes: isDocumentWriteCall,
    });
    const { clock } = deps;
    this.seriesModels = createSeriesModels(running, deps);
    const models = this.seriesModels;
    const max = seriesCardinalityLimits(deps.settings);
    this.seriesWrites = new SeriesWriteService({ shard: running.shard, clock, models, max });
    const { catalog: series } = this.seriesModels;
    this.seriesUsers = new SeriesUserManager(this.users, series);
    this.seriesKeys = new SeriesApiKeyStore({
      ...deps,
      shard: this.#shard,
      models: this.seriesModels,
    });
    const { users, seriesKeys: keys } = this;
    this.seriesAccess = new SeriesAccessControl({ users, keys, catalog: series, clock });
    this.seriesWork = this.#openSeriesTasks(running, this.queryMemory);
    const { shard } = running;
    const onPolicies = (): void => this.#retention?.changed();
    this.queries = createQueryService(this, {
      ...deps,
      shard,
      memory: this.queryMemory,
      spooler: this.spooler,
      onPolicies,
    });
    this.documentBindings = this.#openBindings(running);
    this.monitors = new MonitorService(this.#eventDependencies(running, host));
    this.webhooks = new WebhookManager(this.#eventDependencies(running, host));
    this.limits = this.#openLimits(running);
    this.limits.onChange(() => this.documents.quotasChanged());
    this.admin = new AdminService({
      ...deps,
      shard: this.keysShard,
      flush: () => shard.compactLog(),
      otherCompactions: (request) => host.shards?.otherCompactions?.(request),
      flushOthers: () => host.shards?.flushOthersForBackup?.(),
    });
  }

  /** Starts the services. From now on they may call back into the Engine. */
  start({ preloaded }: StartedShard): void {
    const { clock, warn } = this.#deps;
    const shard = this.#shard;
    if (!(shard instanceof FollowerShard)) this.#startBackgroundWork(preloaded);
    this.#retention = new RetentionEnforcer({ shard, clock, models: this.seriesModels, warn });
  }

  /** Starts the background work, which runs only on the leader. */
  #startBackgroundWork(preloaded: PreloadedState): void {
    // Limits start first, so that quotas apply to work that became due while the database was
    // closed.
    this.limits.start({ hasQuotas: this.#deps.ignoresQuotas !== true });
    this.seriesWork.start();
    blockDocumentWritesForRecovery(this.keysShard);
    this.documents.start(preloaded.takeBuckets());
    this.documentBindings.start();
    this.monitors.start();
  }

  #eventDependencies(
    running: StartedShard,
    host: EngineMembers,
  ): MonitorServiceDependencies & WebhookManagerDependencies {
    return {
      ...this.#deps,
      ...running,
      users: this.users,
      warnings: this.#warnings,
      series: (database) => host.series(database),
      eventsOf: (namespace) => host.eventsOf(namespace),
      namespaceName: (id) => this.namespaces.pathOf(id),
      namespaceId: (name) => this.namespaces.find(this.keysShard.tip, name).id,
      namespaceWaits: this.namespaces.waits,
      allKeys: () => host.shards?.allKeys,
      keysOf: (id) => {
        const name = this.namespaces.pathOf(id);
        if (name === undefined) return undefined;
        const space = this.#keys.spaceOf({ id, name });
        return { space, now: this.#deps.clock.now(), watcher: this.#keys };
      },
    };
  }

  #openLimits({ shard, preloaded }: StartedShard): LimitEnforcer {
    const { users, seriesModels: series, seriesWrites } = this;
    const { queryClock: clock = this.#deps.clock } = this.#deps;
    const own = { shard: this.keysShard, model: this.#model, namespaces: this.namespaces };
    const deps = {
      ...own,
      clock,
      users,
      series,
      seriesWrites,
      keys: this.#keys,
      capabilities: this.#deps.leading?.capabilities,
      warnings: this.#warnings,
    };
    // A follower has preloaded nothing.
    return new LimitEnforcer(deps, this.keysShard === shard ? preloaded.takeLimits() : undefined);
  }

  #openNamespaces(): NamespacesService {
    const purge = (tx: Transaction, id: number, budget: PurgeBudget): boolean => {
      if (!this.documents.purgeNamespace(tx, id)) return false;
      // An earlier release would let joins run if it became the leader between two steps.
      if (this.#deps.leading?.capabilities?.supports("largeBatches") === false)
        budget.topics = Number.POSITIVE_INFINITY;
      if (!purgeTopics(tx, this.#model.catalog, { namespaceId: id, budget })) return false;
      this.limits.caches.purge(tx, id);
      return true;
    };
    const { tracking } = this.keyspaceEvents;
    return new NamespacesService(this.keysShard, {
      clock: this.#deps.clock,
      onPurge: purge,
      onVacate: (tx, path) => this.documents.endFeeds(tx, path),
      onMoved: () => tracking.allChanged(),
      onPathsChanged: () => {
        this.webhooks.followNamespaces();
        this.documentBindings.reconcileSoon();
      },
    });
  }

  #openSeriesTasks(
    { shard, model }: StartedShard,
    queryMemory: QueryMemoryBudget,
  ): SeriesTaskManager {
    const { seriesModels: models, users } = this;
    return new SeriesTaskManager({
      ...this.#deps,
      queryMemory,
      shard,
      models,
      writes: this.seriesWrites,
      checkRoom: (database) => this.limits.checkStorageQuota(database),
      events: model,
      sendPoints: this.#deps.sendPoints,
      rights: new SeriesTaskAuthorizer(users, models.catalog),
      promql: (request) => this.queries.promql.evaluate(request),
      select: (statement, request) =>
        this.queries.run({
          ...request,
          statements: [statement],
          policy: "",
          isReadOnly: true,
          chunkRows: RESULT_CHUNK_ROWS,
        }),
    });
  }

  #openBindings(running: StartedShard): TopicToBucketBindingManager {
    return new TopicToBucketBindingManager({
      ...this.#deps,
      ...running,
      users: this.users,
      refusal: (user, resources) =>
        user === undefined
          ? undefined
          : backgroundWorkDenialReason(this.users, user, bindingAccessRequests(resources)),
      documents: this.documents,
      openSession: () => this.openSession(),
      namespaceName: (id) => this.namespaces.pathOf(id),
    });
  }

  openSession(): Session {
    const { clock, metrics } = this.#deps;
    return new Session({
      shard: this.keysShard,
      clock,
      metrics,
      keys: this.#keys,
      namespaces: this.namespaces,
      zmapWatches: this.zmapWatches,
      warnings: this.#warnings,
    });
  }

  get keyParts(): NamespaceKeysOptions {
    const keys = this.#keys;
    const namespaces = this.namespaces;
    return { keys, namespaces, clock: this.#deps.clock };
  }

  memoryUse(): MemoryUse {
    return {
      memtables: this.#shard.stats.memtableBytes,
      caches: this.#deps.base.cacheBytes ?? 0,
      seriesHeads: this.seriesModels.storage.headBytes,
      eventIds: this.#model.dedup.index.memoryBytes,
      queries: Math.ceil(this.queryMemory.held),
    };
  }

  changeSettings(settings: EngineSettings): void {
    this.queryMemory.limitTo(settings.queryMemoryBytes);
    this.documents.changeSettings(settings);
    this.scripts.changeSettings(settings);
    this.queries.changeLimits(queryLimits(settings));
    this.seriesWrites.changeMaxima(seriesCardinalityLimits(settings));
    this.#model.catalog.defaults = topicDefaults(settings);
    this.#model.consumers.creditsMax = settings.maxCredits;
  }

  /** Closes the services, then the shard, the log and the base tree. */
  async close(timeoutMs: number): Promise<void> {
    // Close cross-shard series access and the bucket API first, so that reads fail promptly even if
    // the remaining steps are slow.
    this.seriesModels.spread.close();
    this.buckets.close();
    this.limits.close();
    await this.admin.close();
    await this.webhooks.close();
    await this.monitors.close();
    await this.documentBindings.close();
    await this.seriesWork.close();
    await this.documents.close();
    await this.#shard.finishWrites();
    await this.events.close(timeoutMs);
    this.#keys.close();
    this.#model.close();
    await this.#model.reads.close();
    this.queries.close();
    await this.#retention?.close();
    await this.seriesModels.storage.close();
    if (this.keysShard !== this.#shard) await this.keysShard.close();
    await this.#shard.close();
    if (this.#deps.storesClosingTime === true)
      await storeClosingTime(this.#deps, this.seriesModels.pointClock);
    await closeEngineDependencies(this.#deps);
  }
}
