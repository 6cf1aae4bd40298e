/**
 * One open database: a shard, the models on top of it, and the services that protocols call.
 *
 * open.ts creates the engine and chooses its dependencies (files or memory, real or simulated
 * time).
 */
import type { EventsModel } from "../models/events/events-model.ts";
import { topicRef } from "../models/events/messages/topic-ref.ts";
import { StillClock } from "../ports/still-clock.ts";
import { FollowedLog, FollowingShard } from "../shard/following-shard.ts";
import { Shard } from "../shard/shard.ts";
import type { Transaction } from "../shard/transaction.ts";
import { Documents } from "./documents/documents.ts";
import type { ScopedEvents } from "./events/events-service.ts";
import type { AsyncTransact } from "./library/async-transaction.ts";
import type { EmbeddedDatabase } from "./library/checked-database.ts";
import type { NamespaceKeysOptions } from "./library/namespace-keys.ts";
import { RunningTransactions } from "./library/running-transactions.ts";
import { transactionScope } from "./library/transaction-scope.ts";
import { bindingRequests, workRefusal } from "./operations/binding-rights.ts";
import { callWrites } from "./operations/document-operations.ts";
import { SeriesAccess } from "./operations/series-access.ts";
import { SeriesKeys } from "./series/access/series-keys.ts";
import { SeriesUsers } from "./series/access/series-users.ts";
import { Users } from "./auth/users.ts";
import { WorkRights } from "./operations/work-rights.ts";
import { AdminService } from "./admin/admin-service.ts";
import type { EngineParts, FollowingParts } from "./parts/engine-parts.ts";
import { DocumentBindings } from "./documents/bindings/document-bindings.ts";
import type { BucketApi } from "./documents/library/bucket-api.ts";
import type { AnyDocument } from "./documents/library/document-types.ts";
import { BucketsLibrary } from "./documents/library/buckets-library.ts";
import type { DocumentSource } from "./documents/library/document-source.ts";
import { Conversation } from "./library/conversation.ts";
import { closeTimeoutMs } from "./library/close-options.ts";
import type {
  CloseOptions,
  CoreNamespace,
  CoreScope,
  DatabaseClock,
} from "./library/database-api.ts";
import type { EventsScope } from "./events/events-scope-api.ts";
import { MachineClock } from "./library/database-clock.ts";
import type { AnyEventInput } from "./events/events-api.ts";
import { checkEvent, eventsScope } from "./events/events-scope.ts";
import { EventsService } from "./events/events-service.ts";
import { FireLag } from "./events/fire-lag.ts";
import type { EngineStats, StatsSource } from "./common/metrics.ts";
import { localWaits, namespaceKeys } from "./library/namespace-keys.ts";
import type { KeysApi } from "./keys/keys-api.ts";
import { KeysShared } from "./keys/keys-shared.ts";
import { KeyspaceEvents } from "./keys/keyspace-events.ts";
import { NamespacesService } from "./keys/namespaces-service.ts";
import { PubSub } from "./keys/pubsub.ts";
import { globalNamespace } from "./common/session-namespace.ts";
import { tellIfBehind } from "./parts/tell-if-behind.ts";
import { RareWarnings } from "./common/rare-warnings.ts";
import { Scripts } from "./scripts/scripts.ts";
import { Session } from "./sessions/session.ts";
import { QueryMemory } from "./series/results/query-memory.ts";
import type { QueryService } from "./series/statements/query-service.ts";
import { RetentionKeeper } from "./series/statements/retention-keeper.ts";
import { localSeries } from "./series/statements/local-series.ts";
import { seriesApi } from "./series/statements/series-api.ts";
import type { SeriesApi } from "./series/statements/series-api.ts";
import { SeriesWork } from "./series/standing/series-work.ts";
import type { SeriesModels } from "./series/state/series-models.ts";
import { SeriesWriteService } from "./series/results/write-service.ts";
import { queryLimits, seriesMaxima, topicDefaults } from "./common/settings.ts";
import type { EngineSettings } from "./common/settings.ts";
import type { NamespacesApi } from "./keys/namespaces-api.ts";
import { Transactor } from "./library/transact.ts";
import type { ZMapApi } from "./keys/zmap-api.ts";
import { namespaceZMap } from "./library/namespace-zmap.ts";
import { ZMapWatches } from "./keys/zmap-watches.ts";
import { Monitors } from "./monitor/monitors.ts";
import { Limits } from "./limits/limits.ts";
import { closeParts, openEvents, shardOptions } from "./parts/open-parts.ts";
import { protectPrepared } from "./layout/protect-prepared.ts";
import { StartingLease } from "./parts/starting-lease.ts";
import type { MonitorsParts } from "./monitor/monitors.ts";
import { Webhooks } from "./webhooks/webhooks.ts";
import type { WebhooksParts } from "./webhooks/webhooks.ts";
import { openQueries } from "./parts/open-queries.ts";
import { openSeries } from "./parts/open-series.ts";
import { shardFigures } from "./parts/shard-figures.ts";
import type { OtherShards } from "./parts/other-shards.ts";

export type { EngineParts, FollowingParts } from "./parts/engine-parts.ts";

/** The state to refresh on a follower. "logins" is like "keys", but bypasses the rate limit. */
export type RefreshedPart = "keys" | "logins" | "all";

interface RunningParts {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly fireLag: FireLag;
  /** A follower's separate view of the shard for keys, ordered maps, namespaces and users. */
  readonly keysShard?: Shard;
}

export class Engine implements EmbeddedDatabase, StatsSource {
  readonly clock: DatabaseClock;
  readonly admin: AdminService;
  /** The user accounts and their permissions. */
  readonly users: Users;
  readonly scripts: Scripts;
  readonly pubsub = new PubSub();
  /** Publishes notifications when the keys model reports a change. */
  readonly keyspaceEvents = new KeyspaceEvents(this.pubsub);
  /** The state shared by the time-series services. */
  readonly seriesModels: SeriesModels;
  readonly seriesWrites: SeriesWriteService;
  readonly seriesUsers: SeriesUsers;
  readonly seriesKeys: SeriesKeys;
  /** Checks permissions on time series. */
  readonly seriesAccess: SeriesAccess;
  readonly queries: QueryService;
  /** Runs the continuous queries, streams, subscriptions and bindings of time series. */
  readonly seriesWork: SeriesWork;
  /** The document service, which callers use through a session. */
  readonly documents: Documents;
  readonly #buckets: BucketsLibrary;
  /** Runs the bindings that turn a topic's events into document writes. */
  readonly documentBindings: DocumentBindings;
  /** Provides backlogs, event searches and bulk jobs for operators. */
  readonly monitors: Monitors;
  /** Posts the events of webhook groups to their URLs, once a server has started it. */
  readonly webhooks: Webhooks;
  /** Enforces the rate limits and quotas of users, API keys, namespaces and databases. */
  readonly limits: Limits;
  commandItemsMax: number;
  /** Routes calls to other shards. It is set only while this engine is one of several shards. */
  shards: OtherShards | undefined;
  /**
   * Closes the listeners of open() with `listen`. It runs after handlers have finished, because
   * they may depend on remote clients.
   */
  closeListeners: (() => Promise<void>) | undefined;
  readonly #retention: RetentionKeeper;
  readonly #namespaces: NamespacesService;
  readonly #zmapWatches: ZMapWatches;
  readonly #events: EventsService;
  readonly #keys: KeysShared;
  readonly #transactor: Transactor;
  readonly #transactions: RunningTransactions;
  readonly #parts: EngineParts;
  readonly #shard: Shard;
  /**
   * The same as #shard on a leader. On a follower it is a separate view that is refreshed more
   * often.
   */
  readonly #keysShard: Shard;
  readonly #model: EventsModel;
  readonly #warnings: RareWarnings;
  readonly #queryMemory: QueryMemory;
  /** The keys API of the global namespace, cached because every call asks for it. */
  #globalKeys: KeysApi | undefined;
  #closing: Promise<void> | undefined;

  private constructor(parts: EngineParts, running: RunningParts) {
    this.#parts = parts;
    this.commandItemsMax = parts.settings.commandItemsMax;
    this.#warnings = new RareWarnings(parts);
    this.clock = new MachineClock(parts.clock);
    this.#transactions = new RunningTransactions(parts.clock, this);
    this.#shard = running.shard;
    this.#keysShard = running.keysShard ?? running.shard;
    this.#model = running.model;
    this.#namespaces = this.#openNamespaces();
    this.#queryMemory = new QueryMemory(parts.settings.queryMemoryBytes);
    this.documents = new Documents({
      ...parts,
      memory: this.#queryMemory,
      shard: this.#keysShard,
      namespaceName: (id) => this.#namespaces.pathOf(id),
    });
    this.#zmapWatches = new ZMapWatches(this.#keysShard);
    this.users = new Users(this.#keysShard, parts.random, parts.queryClock ?? parts.clock);
    this.scripts = new Scripts(this.#keysShard, parts);
    this.#keys = new KeysShared({
      ...parts,
      shard: this.#keysShard,
      events: this.keyspaceEvents,
      current: (namespace) => this.#namespaces.current(namespace),
    });
    this.#events = EventsService.start({
      ...parts,
      ...running,
      namespaceName: (id) => this.#namespaces.pathOf(id),
      bindings: {
        isOfSeries: (id, name) => this.seriesModels.bindings.get(id, name) !== undefined,
        isOfDocuments: (id, name) => this.documentBindings.has(id, name),
      },
    });
    const scopeOf = (tx: Transaction): CoreScope => {
      const model = this.#model;
      const buckets = this.#buckets;
      const series = this.seriesWrites;
      return transactionScope(tx, { keys: this.#keyParts, model, buckets, series });
    };
    this.#transactor = new Transactor({ ...parts, shard: running.shard, scopeOf });
    this.#buckets = new BucketsLibrary({
      documents: this.documents,
      openSession: () => this.openSession(),
      checkOutside: () => this.#transactor.checkOutside(),
      writes: callWrites,
    });
    const { clock, warn } = parts;
    this.seriesModels = openSeries(running.shard, parts);
    const models = this.seriesModels;
    const max = seriesMaxima(parts.settings);
    this.seriesWrites = new SeriesWriteService({ shard: running.shard, clock, models, max });
    const { catalog: series } = this.seriesModels;
    this.seriesUsers = new SeriesUsers(this.users, series);
    this.seriesKeys = new SeriesKeys({ ...parts, shard: this.#shard, models: this.seriesModels });
    const { users, seriesKeys: keys } = this;
    this.seriesAccess = new SeriesAccess({ users, keys, catalog: series, clock });
    this.seriesWork = this.#openSeriesWork(running, this.#queryMemory);
    const { shard } = running;
    const onPolicies = (): void => this.#retention.changed();
    this.queries = openQueries(this, { ...parts, shard, memory: this.#queryMemory, onPolicies });
    this.documentBindings = this.#openBindings(running);
    this.monitors = new Monitors(this.#eventParts(running));
    this.webhooks = new Webhooks(this.#eventParts(running));
    this.limits = this.#openLimits();
    if (!(shard instanceof FollowingShard)) this.#startWork();
    this.#retention = new RetentionKeeper({ shard, clock, models: this.seriesModels, warn });
    this.admin = new AdminService({ ...parts, shard: this.#keysShard, flush: () => shard.flush() });
  }

  /** Starts the background work, which runs only on the leader. */
  #startWork(): void {
    // Limits start first, so that quotas apply to work that became due while the database was
    // closed.
    if (this.#parts.ignoresQuotas !== true) this.limits.start();
    this.seriesWork.start();
    protectPrepared(this.shardParts.shard);
    this.documents.start();
    this.documentBindings.start();
    this.monitors.start();
  }

  #eventParts(running: RunningParts): MonitorsParts & WebhooksParts {
    return {
      ...this.#parts,
      ...running,
      users: this.users,
      warnings: this.#warnings,
      series: (database) => this.series(database),
      eventsOf: (namespace) => this.eventsOf(namespace),
      namespaceName: (id) => this.#namespaces.pathOf(id),
      namespaceId: (name) => this.#namespaces.find(this.#keysShard.tip, name).id,
      allKeys: () => this.shards?.allKeys,
      keysOf: (id) => {
        const name = this.#namespaces.pathOf(id);
        if (name === undefined) return undefined;
        const space = this.#keys.spaceOf({ id, name });
        return { space, now: this.#parts.clock.now(), watcher: this.#keys };
      },
    };
  }

  #openLimits(): Limits {
    const { users, seriesModels: series, seriesWrites } = this;
    const { queryClock: clock = this.#parts.clock } = this.#parts;
    const own = { shard: this.#keysShard, model: this.#model, namespaces: this.#namespaces };
    return new Limits({ ...own, clock, users, series, seriesWrites, warnings: this.#warnings });
  }

  #openNamespaces(): NamespacesService {
    const purge = (tx: Transaction, id: number): void => {
      this.#model.catalog.removeNamespace(tx, id);
      this.documents.purgeNamespace(tx, id);
    };
    const { tracking } = this.keyspaceEvents;
    return new NamespacesService(this.#keysShard, purge, () => tracking.allChanged());
  }

  #openSeriesWork({ shard, model }: RunningParts, queryMemory: QueryMemory): SeriesWork {
    const { seriesModels: models, users } = this;
    return new SeriesWork({
      ...this.#parts,
      queryMemory,
      shard,
      models,
      writes: this.seriesWrites,
      checkRoom: (database) => this.limits.checkRoom(database),
      events: model,
      sendPoints: this.#parts.sendPoints,
      rights: new WorkRights(users, models.catalog),
    });
  }

  #openBindings(running: RunningParts): DocumentBindings {
    return new DocumentBindings({
      ...this.#parts,
      ...running,
      users: this.users,
      refusal: (user, places) => workRefusal(this.users, user, bindingRequests(places)),
      documents: this.documents,
      openSession: () => this.openSession(),
      namespaceName: (id) => this.#namespaces.pathOf(id),
    });
  }

  /** Opens the shard and everything built on it. If that fails, `parts` are closed. */
  static async start(parts: EngineParts): Promise<Engine> {
    try {
      return await startEngine(parts);
    } catch (error) {
      await closeParts(parts);
      throw error;
    }

    async function startEngine({ metrics, clock, leading }: EngineParts): Promise<Engine> {
      tellIfBehind(parts);
      const started = clock.monotonic();
      const leadership = leading && new StartingLease(leading.leadership);
      const shard = await Shard.open({ ...shardOptions(parts), leadership });
      metrics.observe("recovery", clock.monotonic() - started);
      try {
        return leadership?.during(() => startOn(shard, parts)) ?? startOn(shard, parts);
      } catch (error) {
        // The replica outlives this engine and goes on to follow another leader.
        if (leading !== undefined) await shard.close();
        throw error;
      }
    }

    function startOn(shard: Shard, { metrics }: EngineParts): Engine {
      parts.log.onSync((durationMs) => metrics.observe("logSync", durationMs));
      const fireLag = new FireLag();
      const model = openEvents(shard, parts, fireLag);
      model.start();
      return new Engine(parts, { shard, model, fireLag });
    }
  }

  /** Opens a follower's data read-only. Call refresh() to see records replicated since. */
  static follow({ rows, clock: queryClock, ...given }: FollowingParts): Engine {
    const clock = new StillClock(queryClock);
    const log = new FollowedLog(rows);
    const release = async (): Promise<void> => {};
    const none = { release, freeBytes: async () => 0 };
    const parts = { ...given, ...none, clock, queryClock, log, isBaseLent: true };
    const shard = FollowingShard.follow(rows, clock);
    const fireLag = new FireLag();
    const model = openEvents(shard, parts, fireLag);
    model.rebuild(shard.tip);
    const keysShard = FollowingShard.follow(rows, clock);
    return new Engine(parts, { shard, model, fireLag, keysShard });
  }

  /**
   * Advances a follower's view to its newest replicated state. This is cheap for keys and users.
   * The state of events and time series is rebuilt completely, so ask for "all" only when needed.
   */
  refresh(what: RefreshedPart = "all"): void {
    for (const shard of [this.#keysShard, what === "all" ? this.#shard : undefined]) {
      if (shard instanceof FollowingShard) shard.refresh(what === "logins");
    }
  }

  /** True if this engine is a read-only follower opened by follow(). */
  get follows(): boolean {
    return this.#shard instanceof FollowingShard;
  }

  /**
   * Applies the settings that can change at run time: limits, and topic and subscription defaults.
   */
  changeSettings(settings: EngineSettings): void {
    this.commandItemsMax = settings.commandItemsMax;
    this.#queryMemory.limitTo(settings.queryMemoryBytes);
    this.documents.changeSettings(settings);
    this.scripts.changeSettings(settings);
    this.queries.changeLimits(queryLimits(settings));
    this.seriesWrites.changeMaxima(seriesMaxima(settings));
    this.#model.catalog.defaults = topicDefaults(settings);
    this.#model.consumers.creditsMax = settings.maxCredits;
  }

  get events(): ScopedEvents {
    this.#transactor.checkOutside();
    return this.shards?.topics.events ?? this.#events;
  }

  /** The events service, under the name that protocols use for its protobuf interface. */
  get encoded(): ScopedEvents {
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
    return this.#namespaces.apiFor(...args);
  }

  /** Opens a client session, which has its own read view, transaction and current namespace. */
  openSession(): Session {
    const { clock, metrics } = this.#parts;
    return new Session({
      shard: this.#keysShard,
      clock,
      metrics,
      keys: this.#keys,
      namespaces: this.#namespaces,
      zmapWatches: this.#zmapWatches,
      warnings: this.#warnings,
    });
  }

  /** Opens a session that is driven through the library's operations. */
  converse(): Conversation {
    const shard = this.#keysShard;
    const namespaces = this.#namespaces;
    const watches = this.#zmapWatches;
    const session = this.openSession();
    return new Conversation({
      session,
      spread: this.shards?.spread(session),
      keys: this.#keyParts,
      zmap: { shard, namespaces, watches },
      documents: this.documents,
      series: this.seriesWrites,
      eventsIn: (tx, namespaceId) => this.eventsIn(tx, namespaceId),
      checkEvent: (event) => this.checkEvent(event),
    });
  }

  get namespaces(): NamespacesApi {
    this.#transactor.checkOutside();
    return this.#namespaces.api;
  }

  /** Lazily yields the full names of all namespaces. */
  namespaceNames(): Iterable<string> {
    return this.#namespaces.names();
  }

  namespace(name: string): CoreNamespace {
    return {
      name,
      events: this.eventsOf(name),
      keys: this.#keysOf(name),
      zmap: this.zmap(name),
      bucket: <T extends object>(bucket: string) => this.#buckets.bucket<T>(name, bucket),
    };
  }

  /** Returns a handle to a bucket of documents, which need not exist yet. */
  bucket<T extends object = AnyDocument>(name: string): BucketApi<T> {
    return this.#buckets.bucket<T>(globalNamespace.name, name);
  }

  /** Returns access to a namespace's documents for one remote library client. */
  documentsIn(namespace: string): DocumentSource {
    return this.#buckets.sourceIn(namespace);
  }

  /** Returns the events service of a namespace. */
  eventsOf(name: string): ScopedEvents {
    if (name === globalNamespace.name) return this.events;
    return this.events.inNamespace(() => this.#namespaces.find(this.#keysShard.tip, name).id);
  }

  get keys(): KeysApi {
    this.#transactor.checkOutside();
    this.#globalKeys ??= this.#keysOf(globalNamespace.name);
    return this.#globalKeys;
  }

  zmap(name: string = globalNamespace.name): ZMapApi {
    this.#transactor.checkOutside();
    const shard = this.#keysShard;
    const namespaces = this.#namespaces;
    const watches = this.#zmapWatches;
    const own = { shard, namespaces, watches, namespace: name };
    return this.shards?.zmapOf(name) ?? namespaceZMap(own);
  }

  /** Returns the event operations bound to a running transaction. */
  eventsIn(tx: Transaction, namespaceId: number): EventsScope {
    return eventsScope(this.#model, tx, namespaceId);
  }

  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void {
    checkEvent(this.#model, event, this.#parts.clock.now());
  }

  /** Returns true if publishing this id now would be a duplicate. */
  isKnownEvent(topic: string, id: string, namespaceId: number): boolean {
    return this.#model.changes.isKnown(topicRef(namespaceId, topic), Buffer.from(id));
  }

  /**
   * Returns true if the delivery is in progress on this shard, so that eventsIn() can settle it.
   */
  isOpenDelivery(deliveryId: string): boolean {
    const delivery = this.#model.dispatcher.open.find(deliveryId);
    if (delivery?.isOut !== true || delivery.isSettling) return false;
    const { topic } = delivery.group;
    return topic.isWhole && this.shards?.topics.isAway(topic.ref) !== true;
  }

  /** Returns a handle to a time-series database, which need not exist yet. */
  series(database: string): SeriesApi {
    this.#transactor.checkOutside();
    const { seriesWrites: writes, queries, seriesWork } = this;
    return seriesApi(localSeries({ writes, queries, streams: seriesWork.streams }), database);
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

  /** Flushes the memtable to the base tree. */
  flush(): Promise<void> {
    return this.#shard.flush();
  }

  /** Returns the reason writes are being rejected, or undefined if the database is writable. */
  notWritable(): string | undefined {
    if (!this.#shard.isCurrent) return "Another node may be the leader";
    return this.#shard.cause?.message;
  }

  transact<T>(operation: (tx: CoreScope) => T): Promise<T> {
    this.#transactor.checkOutside();
    const { consumers } = this.#model;
    return this.#transactor.run((scope) => consumers.strictly(() => operation(scope)));
  }

  readonly transactAsync: AsyncTransact = (operation, options) => {
    this.#transactor.checkOutside();
    return this.#transactions.run(operation, options);
  };

  /** The internals that sharding/ needs to run this engine as one of several shards. */
  get shardParts() {
    const { random, warn, log, metrics, clock, queryClock = clock } = this.#parts;
    const own = { zmapWatches: this.#zmapWatches, openSession: () => this.openSession() };
    const { seriesModels: models, seriesWrites: writes, seriesWork, monitors } = this;
    const rights = { users: this.users, access: this.seriesAccess };
    const shard = this.#shard;
    const memory = this.#queryMemory;
    const series = { shard, models, writes, rights, bypass: seriesWork.bypass, memory };
    const model = this.#model;
    const events = this.#events;
    const { webhooks } = this;
    const topics = { shard, model, events, monitors, webhooks, metrics };
    const more = { random, warn, log, queryClock, series, topics };
    return { ...this.#keyParts, ...own, shard: this.#keysShard, ...more };
  }

  get #keyParts(): NamespaceKeysOptions {
    const shard = this.#keysShard;
    const keys = this.#keys;
    const namespaces = this.#namespaces;
    return { shard, keys, namespaces, clock: this.#parts.clock };
  }

  #keysOf(namespace: string): KeysApi {
    this.#transactor.checkOutside();
    if (this.shards !== undefined) return this.shards.keysOf(namespace);
    const parts = this.#keyParts;
    return namespaceKeys({ namespace, waits: localWaits(this.#shard, parts), ...parts });
  }

  async stats(): Promise<EngineStats> {
    const own = await shardFigures(this.#shard, this.#parts);
    const events = (await this.shards?.topics.counts()) ?? this.#events.counts();
    const models = { ...events, ...(await this.documents.countsOfAll()) };
    return { ...models, ...own, ...this.seriesWork.figures() };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  close(options?: CloseOptions): Promise<void> {
    return (this.#closing ??= this.#close(closeTimeoutMs(options)));
  }

  async #close(timeoutMs: number): Promise<void> {
    // Running handlers and transactions may use any service, so they must finish first.
    const busy = [this.#events.stopWorkers(timeoutMs), this.#transactions.finished(timeoutMs)];
    if (busy.some((each) => each !== undefined)) await Promise.all(busy);
    if (this.closeListeners !== undefined) await this.closeListeners();
    // These close first, so that reads fail promptly even if the remaining steps are slow.
    this.shards?.close();
    this.seriesModels.spread.close();
    this.#buckets.close();
    this.limits.close();
    await this.webhooks.close();
    await this.monitors.close();
    await this.documentBindings.close();
    await this.seriesWork.close();
    await this.documents.close();
    await this.#shard.finishWrites();
    await this.#events.close(timeoutMs);
    this.#keys.close();
    this.#model.close();
    await this.#model.reads.close();
    this.queries.close();
    await this.#retention.close();
    await this.seriesModels.storage.close();
    if (this.#keysShard !== this.#shard) await this.#keysShard.close();
    await this.#shard.close();
    await closeParts(this.#parts);
  }
}
