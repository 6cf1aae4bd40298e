/**
 * One open database, as protocols and the library see it.
 *
 * open.ts chooses its dependencies (files or memory, real or simulated time), and
 * parts/engine-services.ts creates and connects its services.
 */
import type { EventsModel } from "../models/events/events-model.ts";
import { topicRef } from "../models/events/messages/topic-ref.ts";
import { namespaceIdTable } from "../models/namespaces/paths-by-id.ts";
import { FollowerShard } from "../shard/follower-shard.ts";
import type { Shard } from "../shard/shard.ts";
import type { InteractiveTransaction } from "../shard/interactive.ts";
import type { Transaction } from "../shard/transaction.ts";
import type { DocumentService } from "./documents/document-service.ts";
import type { TopicName } from "../models/events/topic-holds.ts";
import { DeferredCommands } from "./library/deferred-commands.ts";
import { SlicedCalls } from "./library/sliced-calls.ts";
import type { SlicedCall } from "./library/sliced-calls.ts";
import { AtomicEventChange } from "./events/atomic-event-change.ts";
import type { AtomicEventChangeRequest } from "./events/atomic-event-change.ts";
import type { NamespaceEventsApi } from "./events/events-service.ts";
import type { AsyncTransact, AtomicTransact } from "./library/async-transaction.ts";
import type { SliceableDatabase } from "./library/ordered-database.ts";
import type { CallGate } from "./common/call-gate.ts";
import { LibraryCallGate } from "./library/library-call-gate.ts";
import { AsyncTransactionRunner } from "./library/async-transaction-runner.ts";
import type { SeriesAccessControl } from "./operations/series-access.ts";
import type { SeriesApiKeyStore } from "./series/access/series-keys.ts";
import type { SeriesUserManager } from "./series/access/series-users.ts";
import type { UserStore } from "./auth/user-store.ts";
import type { AdminService } from "./admin/admin-service.ts";
import { runCompaction } from "./common/compaction.ts";
import type { CompactionResult, CompactOptions } from "./common/compaction.ts";
import type {
  EngineDependencies,
  FollowerEngineDependencies,
} from "./parts/engine-dependencies.ts";
import type { TopicToBucketBindingManager } from "./documents/bindings/binding-manager.ts";
import type { BucketApi } from "./documents/library/bucket-api.ts";
import type { AnyDocument } from "./documents/library/document-types.ts";
import type { BucketCallExecutor } from "./documents/library/bucket-call-executor.ts";
import { AutocommitKeyCallRunner } from "./library/key-call-runner.ts";
import { LibrarySession } from "./library/library-session.ts";
import { parseCloseTimeoutMs } from "./library/close-options.ts";
import type {
  CloseOptions,
  NamespaceWithoutJobs,
  SyncTransactionWithoutJobs,
  DatabaseClock,
} from "./library/database-api.ts";
import type { EventsScope } from "./events/events-scope-api.ts";
import { SystemDatabaseClock } from "./library/database-clock.ts";
import type { AnyEventInput } from "./events/events-api.ts";
import { encodeAndCheckEvent, createTransactionEventsApi } from "./events/events-scope.ts";
import type { ContinuousBackup } from "./backup/continuous/continuous-backup.ts";
import type { ContinuousBackupStatus } from "./common/backup-status.ts";
import type { MemoryUse } from "./common/memory-use.ts";
import type { EngineStats, StatsSource } from "./common/metrics.ts";
import { createLocalKeyWaitProvider, createNamespaceKeysApi } from "./library/namespace-keys.ts";
import type { KeysApi } from "./keys/keys-api.ts";
import type { KeyspaceEventPublisher } from "./keys/keyspace-events.ts";
import type { NamespacesService } from "./keys/namespaces-service.ts";
import type { PubSub } from "./keys/pubsub.ts";
import { globalNamespace } from "./common/session-namespace.ts";
import type { LuaScriptService } from "./scripts/scripts.ts";
import type { Session } from "./sessions/session.ts";
import type { QueryService } from "./series/statements/query-service.ts";
import { createLocalSeriesBackend } from "./series/statements/local-series.ts";
import { createSeriesApi } from "./series/statements/series-api.ts";
import type { SeriesApi } from "./series/statements/series-api.ts";
import type { SeriesTaskManager } from "./series/standing/series-task-manager.ts";
import type { SeriesModels } from "./series/state/series-models.ts";
import type { SeriesWriteService } from "./series/results/write-service.ts";
import type { EngineSettings } from "./common/settings.ts";
import type { NamespacesApi } from "./keys/namespaces-api.ts";
import type { SyncTransactionRunner } from "./library/transact.ts";
import type { ZMapApi } from "./keys/zmap-api.ts";
import { createNamespaceZMapApi } from "./library/namespace-zmap.ts";
import type { MonitorService } from "./monitor/monitor-service.ts";
import type { LimitEnforcer } from "./limits/limits.ts";
import type { WebhookManager } from "./webhooks/webhook-manager.ts";
import { collectShardStatistics } from "./parts/shard-statistics.ts";
import type { CrossShardServices } from "./parts/cross-shard-services.ts";
import { EngineServices } from "./parts/engine-services.ts";
import { followShard, startShard } from "./parts/start-shard.ts";
import type { StartedShard } from "./parts/start-shard.ts";

export type {
  EngineDependencies,
  FollowerEngineDependencies,
} from "./parts/engine-dependencies.ts";
import { nextSlice } from "../ports/scheduler.ts";
import { delayDueWorkFor } from "./events/timely-changes.ts";
import type { EventCall } from "./events/timely-changes.ts";

/** The state to refresh on a follower. "logins" is like "keys", but bypasses the rate limit. */
export type FollowerRefreshScope = "keys" | "logins" | "all";

export class Engine implements SliceableDatabase, StatsSource {
  readonly clock: DatabaseClock;
  readonly admin: AdminService;
  /** The user accounts and their permissions. */
  readonly users: UserStore;
  readonly scripts: LuaScriptService;
  readonly pubsub: PubSub;
  /** Frees the snapshots of idle cursors and queries. Absent in a database without files. */
  readonly spooler: EngineServices["spooler"];
  /** Publishes notifications when the keys model reports a change. */
  readonly keyspaceEvents: KeyspaceEventPublisher;
  /** The state shared by the time-series services. */
  readonly seriesModels: SeriesModels;
  readonly seriesWrites: SeriesWriteService;
  readonly seriesUsers: SeriesUserManager;
  readonly seriesKeys: SeriesApiKeyStore;
  /** Checks permissions on time series. */
  readonly seriesAccess: SeriesAccessControl;
  readonly queries: QueryService;
  /** Runs the continuous queries, streams, subscriptions and bindings of time series. */
  readonly seriesWork: SeriesTaskManager;
  /** The document service, which callers use through a session. */
  readonly documents: DocumentService;
  /** Runs the bindings that turn a topic's events into document writes. */
  readonly documentBindings: TopicToBucketBindingManager;
  /** Provides backlogs, event searches and bulk tasks for operators. */
  readonly monitors: MonitorService;
  /** Posts the events of webhook groups to their URLs, once a server has started it. */
  readonly webhooks: WebhookManager;
  /** Enforces the rate limits and quotas of users, API keys, namespaces and databases. */
  readonly limits: LimitEnforcer;
  commandItemsMax: number;
  /** False if a write can be acknowledged before it is on disk. */
  readonly syncsEachWrite: boolean;
  /** Routes calls to other shards. It is set only while this engine is one of several shards. */
  shards: CrossShardServices | undefined;
  /**
   * Closes the network listeners that open() started for its `listen` option. It runs after event
   * handlers have finished, because they may depend on remote clients.
   */
  closeListeners: (() => Promise<void>) | undefined;
  /** Ends the reports of the option `info`. */
  stopReports: (() => void) | undefined;
  /** The backup of the option `backupUrl`. A server runs its own. */
  backup: ContinuousBackup | undefined;
  readonly #services: EngineServices;
  readonly #transactor: SyncTransactionRunner;
  readonly #transactions: AsyncTransactionRunner;
  readonly #deps: EngineDependencies;
  readonly #shard: Shard;
  readonly #model: EventsModel;
  /** The keys API of the global namespace, cached because every call asks for it. */
  #globalKeys: KeysApi | undefined;
  #closing: Promise<void> | undefined;

  private constructor(deps: EngineDependencies, running: StartedShard) {
    this.#deps = deps;
    this.#shard = running.shard;
    this.#model = running.model;
    this.commandItemsMax = deps.settings.commandItemsMax;
    this.syncsEachWrite = deps.settings.fsyncMode !== "periodic";
    this.clock = new SystemDatabaseClock(deps.clock, this.#shard.pauses);
    this.#transactions = new AsyncTransactionRunner(deps.clock, this);
    const services = new EngineServices(deps, running, this);
    this.#services = services;
    this.#transactor = services.transactor;
    this.admin = services.admin;
    this.users = services.users;
    this.scripts = services.scripts;
    this.pubsub = services.pubsub;
    this.spooler = services.spooler;
    this.keyspaceEvents = services.keyspaceEvents;
    this.seriesModels = services.seriesModels;
    this.seriesWrites = services.seriesWrites;
    this.seriesUsers = services.seriesUsers;
    this.seriesKeys = services.seriesKeys;
    this.seriesAccess = services.seriesAccess;
    this.queries = services.queries;
    this.seriesWork = services.seriesWork;
    this.documents = services.documents;
    this.documentBindings = services.documentBindings;
    this.monitors = services.monitors;
    this.webhooks = services.webhooks;
    this.limits = services.limits;
    // Start the services last, because their background work calls back into the engine.
    services.start(running);
  }

  /** Opens the shard and everything built on it. If that fails, `parts` are closed. */
  static start(deps: EngineDependencies): Promise<Engine> {
    return startShard(deps, (running) => new Engine(deps, running));
  }

  /** Opens a follower's data read-only. Await refresh() before reading events or time series. */
  static follow(given: FollowerEngineDependencies): Engine {
    return followShard(given, (parts, running) => new Engine(parts, running));
  }

  /**
   * Advances a follower's view to its newest replicated state. For keys and users, that is done at
   * once. "all" includes events and time series, and returns a promise if they need several slices.
   */
  refresh(what: FollowerRefreshScope = "all"): Promise<void> | undefined {
    const { keysShard } = this.#services;
    if (keysShard instanceof FollowerShard) void keysShard.refresh(what === "logins");
    if (what !== "all" || !(this.#shard instanceof FollowerShard)) return undefined;
    const refreshed = this.#shard.refresh();
    // Reads of events look up namespaces by id, which would load the rest of the index in one step.
    const ids = keysShard.idIndexes.of(namespaceIdTable);
    return ids.isLoaded ? refreshed : Promise.all([refreshed, ids.load()]).then(() => {});
  }

  /** Call this when a follower's server drains, because a refresh can take longer than that. */
  stopLongRefreshes(): void {
    if (this.#shard instanceof FollowerShard) this.#shard.stopLongRefreshes();
  }

  /** True if this engine is a read-only follower opened by follow(). */
  get follows(): boolean {
    return this.#shard instanceof FollowerShard;
  }

  /**
   * Applies the settings that can change at run time: limits, and topic and subscription defaults.
   */
  changeSettings(settings: EngineSettings): void {
    this.commandItemsMax = settings.commandItemsMax;
    this.#services.changeSettings(settings);
  }

  get events(): NamespaceEventsApi {
    this.#transactor.checkOutside();
    return this.shards?.topics.events ?? this.#services.events;
  }

  /** The events service, under the name that protocols use for its protobuf interface. */
  get encoded(): NamespaceEventsApi {
    return this.events;
  }

  /** The engine itself, as the provider of keys, ordered maps, namespaces and workflow storage. */
  get data(): Engine {
    return this;
  }

  /**
   * Returns the namespaces API restricted to a user's permissions. See NamespacesService.apiFor().
   */
  namespacesFor(...args: Parameters<NamespacesService["apiFor"]>): NamespacesApi {
    return this.#services.namespaces.apiFor(...args);
  }

  /** Opens a client session, which has its own read view, transaction and current namespace. */
  openSession(): Session {
    return this.#services.openSession();
  }

  /** Opens a session that is driven through the library's operations. */
  converse(): LibrarySession {
    const { keysShard: shard, namespaces, zmapWatches: watches } = this.#services;
    const session = this.openSession();
    return new LibrarySession({
      session,
      spread: this.shards?.spread(session),
      keys: this.#services.keyParts,
      zmap: { shard, namespaces, watches },
      documents: this.documents,
      series: this.seriesWrites,
      checkEvent: (event) => this.checkEvent(event),
      runsIn: (namespace) => this.eventsOf(namespace),
      model: this.#model,
      capabilities: this.#deps.leading?.capabilities,
      now: () => this.#deps.clock.now(),
    });
  }

  /** Pauses long work of the library between two of its time slices. */
  nextSlice(): Promise<void> {
    return nextSlice(this.#deps.clock);
  }

  get namespaces(): NamespacesApi {
    this.#transactor.checkOutside();
    return this.#services.namespaces.api;
  }

  /** Lazily yields the full names of all namespaces. */
  namespaceNames(): Iterable<string> {
    return this.#services.namespaces.names();
  }

  createGate(): LibraryCallGate {
    return new LibraryCallGate(this.#deps.clock, this.#shard);
  }

  /** Long writes run in time slices only if the caller's later calls wait at `gate`. */
  namespace(name: string, gate?: CallGate): NamespaceWithoutJobs {
    const { buckets } = this.#services;
    return {
      name,
      events: this.eventsOf(name),
      keys: this.#keysOf(name, gate),
      zmap: this.zmap(name, gate),
      bucket: <T extends object>(bucket: string) => buckets.bucket<T>(name, bucket, gate),
    };
  }

  /** Returns a handle to a bucket of documents, which need not exist yet. */
  bucket<T extends object = AnyDocument>(name: string, gate?: CallGate): BucketApi<T> {
    return this.#services.buckets.bucket<T>(globalNamespace.name, name, gate);
  }

  /** Returns access to a namespace's documents for one remote library client. */
  documentsIn(namespace: string, gate?: CallGate): BucketCallExecutor {
    return this.#services.buckets.sourceIn(namespace, gate);
  }

  get lastStorageWait(): Promise<void> | undefined {
    return this.#shard.lastStorageWait;
  }

  /** Announces a call that waits before it reaches the events service. See aheadOfDueWork(). */
  announceEventCall(namespace: string, call: EventCall, result: Promise<unknown>): void {
    if (this.#model.areWritersDelayed) this.delayDueWorkFor(namespace, call, result);
  }

  /** Works like announceEventCall(), for a call that is known to wait. */
  delayDueWorkFor(namespace: string, call: EventCall, result: Promise<unknown>): void {
    const { namespaces, keysShard } = this.#services;
    const namespaceId = () => namespaces.find(keysShard.tip, namespace).id;
    delayDueWorkFor({ model: this.#model, namespaceId }, call, result);
  }

  /** Returns the events service of a namespace. */
  eventsOf(name: string): NamespaceEventsApi {
    if (name === globalNamespace.name) return this.events;
    const { namespaces, keysShard } = this.#services;
    return this.events.inNamespace(() => namespaces.find(keysShard.tip, name).id, name);
  }

  get keys(): KeysApi {
    this.#transactor.checkOutside();
    this.#globalKeys ??= this.#keysOf(globalNamespace.name);
    return this.#globalKeys;
  }

  zmap(name: string = globalNamespace.name, gate?: CallGate): ZMapApi {
    this.#transactor.checkOutside();
    const { keysShard: shard, namespaces, zmapWatches: watches } = this.#services;
    const own = { shard, namespaces, watches, namespace: name, runner: this.#keyCallsIn(name) };
    return (
      this.shards?.zmapOf(name) ??
      createNamespaceZMapApi({ ...own, gate: () => (this.#mayHoldGate ? gate : undefined) })
    );
  }

  /** Returns the event operations bound to a running transaction. */
  eventsIn(tx: Transaction, namespaceId: number): EventsScope {
    return createTransactionEventsApi(this.#model, tx, namespaceId);
  }

  atomicEventChange(request: AtomicEventChangeRequest): AtomicEventChange {
    return new AtomicEventChange(this.#model, request, () => this.#deps.clock.now());
  }

  /** Returns an operation that may throw LongCommitError, for a command outside of a transaction. */
  slicedEventCall<T>(topic: TopicName, call: SlicedCall<T>): (tx: Transaction) => T {
    const sliced = new SlicedCalls<T>({
      model: this.#model,
      clock: this.#deps.clock,
      topics: () => [topic],
      // This waits for exclusive transactions and the disk. A "request" would wait for itself.
      beforeCommit: () => this.#shard.backpressure("due"),
    });
    sliced.add(call);
    return (tx) => sliced.apply(tx, 0);
  }

  deferredCommands(transaction: InteractiveTransaction): DeferredCommands {
    // With several shards, BEGIN uses the coordinator. What remains is EXEC, which must not pause.
    const deps = { model: this.#model, clock: this.#deps.clock, mayPause: !this.shards };
    return DeferredCommands.of(deps, transaction);
  }

  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void {
    encodeAndCheckEvent(this.#model, event, this.#deps.clock.now());
  }

  /** Returns true if publishing this id now would be a duplicate. */
  isKnownEvent(topic: string, id: string, namespaceId: number): boolean {
    return this.#model.changes.isKnown(topicRef(namespaceId, topic), Buffer.from(id));
  }

  /**
   * Returns true if the delivery is in progress on this shard, so that it can be acknowledged or
   * rejected through eventsIn().
   */
  isOpenDelivery(deliveryId: string): boolean {
    const delivery = this.#model.dispatcher.open.find(deliveryId);
    if (delivery?.isOpen !== true || delivery.isSettling) return false;
    const { topic } = delivery.group;
    return topic.isWhole && this.shards?.topics.isAway(topic.ref) !== true;
  }

  /** Returns a handle to a time-series database, which need not exist yet. */
  series(database: string): SeriesApi {
    this.#transactor.checkOutside();
    const { seriesWrites: writes, queries, seriesWork } = this;
    return createSeriesApi(
      createLocalSeriesBackend({ writes, queries, streams: seriesWork.streams }),
      database,
    );
  }

  /** Writes the deduplication index and flushes the memtable, so that the next start is fast. */
  async prepareStart(): Promise<void> {
    const { reads, dedup } = this.#model;
    await reads.run((_, pause) => dedup.writeAdded(pause));
    await this.#shard.flush();
  }

  /** The rows as of the newest durable record. The view is valid only during the current tick. */
  get durableRows(): { readonly index: number; readonly view: Shard["durable"] } {
    return { index: this.#shard.durableIndex, view: this.#shard.durable };
  }

  compact(options?: CompactOptions): Promise<CompactionResult> {
    this.#transactor.checkOutside();
    return runCompaction(this.admin.compaction, options);
  }

  /** Flushes the memtable to the base tree. */
  flush(): Promise<void> {
    return this.#shard.flush();
  }

  /** Returns the reason writes are being rejected, or undefined if the database is writable. */
  notWritable(): string | undefined {
    if (!this.#shard.isCurrent) return "Another node may be the leader";
    return this.#shard.cause?.message;
  }

  transact<T>(operation: (tx: SyncTransactionWithoutJobs) => T, gate?: CallGate): Promise<T> {
    this.#transactor.checkOutside();
    const { responses } = this.#model;
    return this.#transactor.run((scope) => responses.strictly(() => operation(scope)), gate);
  }

  readonly transactAsync: AsyncTransact = (operation, options) => {
    this.#transactor.checkOutside();
    return this.#transactions.forms.async(operation, options);
  };

  readonly transactAtomic: AtomicTransact = (bind, options) => {
    this.#transactor.checkOutside();
    return this.#transactions.forms.atomic(bind, options);
  };

  /** The internals that sharding/ needs to run this engine as one of several shards. */
  get shardParts() {
    const { random, warn, log, metrics, clock, queryClock = clock } = this.#deps;
    const own = { zmapWatches: this.#services.zmapWatches, openSession: () => this.openSession() };
    const { seriesModels: models, seriesWrites: writes, seriesWork, monitors, spooler } = this;
    const rights = { users: this.users, access: this.seriesAccess };
    const shard = this.#shard;
    const memory = this.#services.queryMemory;
    const series = { shard, models, writes, rights, bypass: seriesWork.bypass, memory, spooler };
    const model = this.#model;
    const events = this.#services.events;
    const { webhooks, documentBindings: bindings } = this;
    const topics = { shard, model, events, monitors, webhooks, bindings, metrics };
    const more = { random, warn, log, queryClock, series, topics };
    return { ...this.#services.keyParts, ...own, shard: this.#services.keysShard, ...more };
  }

  #keysOf(namespace: string, gate?: CallGate): KeysApi {
    this.#transactor.checkOutside();
    const findGate = gate && (() => (this.#mayHoldGate ? gate : undefined));
    if (this.shards !== undefined) return this.shards.keysOf(namespace, findGate);
    const parts = this.#services.keyParts;
    return createNamespaceKeysApi({
      namespace,
      runner: this.#keyCallsIn(namespace),
      gate: findGate,
      waits: createLocalKeyWaitProvider(this.#shard, parts),
      ...parts,
    });
  }

  /**
   * A call inside a transaction function never ends. An exclusive transaction blocks all writes,
   * and its function may be waiting for a call behind the gate.
   */
  get #mayHoldGate(): boolean {
    return !this.#transactor.isRunning && this.#shard.retryPriorities.exclusive === undefined;
  }

  #keyCallsIn(namespace: string): AutocommitKeyCallRunner {
    const { keysShard } = this.#services;
    return new AutocommitKeyCallRunner(keysShard, () => this.openSession(), namespace);
  }

  async stats(): Promise<EngineStats> {
    const own = await this.localStats();
    const events =
      (await this.shards?.topics.counts()) ?? (await this.#services.events.countsInSlices());
    return { ...events, ...own, ...(await this.documents.countsOfAllShards()) };
  }

  async backupStatus(): Promise<ContinuousBackupStatus | undefined> {
    return this.backup?.currentStatus();
  }

  /** The statistics that need no other shard. */
  async localStats() {
    const own = await collectShardStatistics(this.#shard, this.#deps);
    return { ...this.documents.counts(), ...own, ...(await this.seriesWork.statistics()) };
  }

  memoryUse(): MemoryUse {
    return this.#services.memoryUse();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  close(options?: CloseOptions, waitingCalls?: Promise<unknown>): Promise<void> {
    return (this.#closing ??= this.#close(parseCloseTimeoutMs(options), waitingCalls));
  }

  async #close(timeoutMs: number, waitingCalls: Promise<unknown> | undefined): Promise<void> {
    // Without its pauses, the transaction would have ended before this call, whatever the timeout.
    const paused = this.#shard.pauses.turn();
    if (paused !== undefined) await paused;
    // Running handlers and transactions may use any service, so they must finish first.
    const busy = [
      this.#services.events.stopWorkers(timeoutMs),
      this.#transactions.finished(timeoutMs),
      this.#services.buckets.drained(timeoutMs),
      waitingCalls,
    ];
    if (busy.some((each) => each !== undefined)) await Promise.all(busy);
    this.stopReports?.();
    if (this.closeListeners !== undefined) await this.closeListeners();
    if (this.backup !== undefined) {
      await this.backup.catchUp();
      await this.backup.stop();
    }
    // Routing closes first, so that reads fail promptly even if the remaining steps are slow.
    this.shards?.close();
    await this.#services.close(timeoutMs);
    if (this.backup !== undefined) await this.backup.finish();
  }
}
