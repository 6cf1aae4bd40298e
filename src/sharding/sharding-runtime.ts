/**
 * Connects this process's engine to the other shards. Each shard has the keys, ordered maps and
 * points of some hash slots, and some topics and buckets; the meta shard also has everything else.
 * See docs/design/shards.md.
 */
import type { CronosError } from "../base/errors.ts";
import { pushToMapList } from "../base/maps.ts";
import { ShardLinkManager } from "../cluster/shard-link-manager.ts";
import type {
  ShardLinkManagerDependencies,
  ShardRpcClient,
} from "../cluster/shard-link-manager.ts";
import { shardNumbers, META_SHARD } from "../cluster/slot-map.ts";
import { topicRef } from "../models/events/messages/topic-ref.ts";
import { countAllKeys } from "../models/keys/keys.ts";
import type { Random } from "../ports/random.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { allKeysReadWriteSet } from "../shard/retry-priorities.ts";
import { ShardedDocumentService } from "./documents/sharded-documents.ts";
import { ShardedTopicService } from "./topics/sharded-topics.ts";
import type { LocalEventDependencies } from "./topics/routing/topic-dependencies.ts";
import type { CallGate } from "../engine/common/call-gate.ts";
import type { DocumentService } from "../engine/documents/document-service.ts";
import { abortableWait } from "../engine/keys/key-waits.ts";
import type { KeyWaitProvider } from "../engine/keys/key-waits.ts";
import type { KeysApi } from "../engine/keys/keys-api.ts";
import type { KeyspaceEventPublisher } from "../engine/keys/keyspace-events.ts";
import type { PubSub } from "../engine/keys/pubsub.ts";
import type { ZMapApi } from "../engine/keys/zmap-api.ts";
import type { StatsSource } from "../engine/common/metrics.ts";
import type { CrossShardServices } from "../engine/parts/cross-shard-services.ts";
import type { ShardLocator } from "../engine/parts/shard-locations.ts";
import type { PointWriteForwarder } from "./points/point-write-forwarder.ts";
import { PointMover } from "./points/point-mover.ts";
import { connectSeriesServices } from "./points/connect-series.ts";
import type { SeriesLinkDependencies } from "./points/connect-series.ts";
import type { CrossShardSession } from "../engine/library/library-session.ts";
import type { Session } from "../engine/sessions/session.ts";
import { CrossShardKeyAdmin } from "./keys/cross-shard-key-admin.ts";
import { MovingKeyElementStager } from "./moves/incoming-elements.ts";
import { ShardPlanExecutor } from "./shard-plan-executor.ts";
import type { TransactionBranchServer } from "./transactions/branches.ts";
import { CrossShardCoordinator } from "./transactions/coordinator.ts";
import type { CoordinatorDependencies } from "./transactions/coordinator.ts";
import { RowLockTable } from "./locks/row-locks.ts";
import { KeyLockTable } from "./locks/key-locks.ts";
import { ShardRollbackDetector } from "./links/shard-rollback-detector.ts";
import { OrderedMapMover } from "./moves/map-mover.ts";
import { MetaRowReplicator } from "./links/meta-row-replicator.ts";
import type { MetaRowReplicatorDependencies } from "./links/meta-row-replicator.ts";
import { KeyMover } from "./moves/key-mover.ts";
import type { LocalShardServices, LocalShardDependencies } from "./links/local-shard.ts";
import { requiredShardProcessCount, withShardCount } from "./placement/plan.ts";
import { createTransactionsHost } from "./transactions/transactions-host.ts";
import { AuditForwarder } from "./links/audit-forwarder.ts";
import { CatalogFeed } from "./links/catalog-feed.ts";
import { ShardVerifier } from "./links/shard-verifier.ts";
import { createRoutedKeysApi } from "./keys/routed-keys.ts";
import type { CoordinatorRunner } from "./keys/routed-keys.ts";
import { createRoutedZMap } from "./keys/routed-zmap.ts";
import { CrossShardBlockingCommands } from "./keys/cross-shard-waits.ts";
import type { LoadBalancer } from "./placement/load-balancer.ts";
import { createPlacementServices } from "./placement/placement-services.ts";
import type { Placer } from "./placement/placer.ts";
import { PlacementMap } from "./placement-map.ts";
import { createShardLocator } from "./locator.ts";
import { repeatCall } from "./routing/repeat-call.ts";
import { isOutdatedSlotMapError, SlotRoutingTable } from "./routing/routes.ts";
import { slotMapKey, decodePlacement } from "../engine/layout/rows.ts";
import { ShardHealthMonitor } from "./links/shard-health.ts";
import { KeyNotificationDelayer } from "./links/notification-delays.ts";
import { RetryingTaskRunner } from "./links/retrying-task-runner.ts";
import { CrossProcessKeyTracking } from "./keys/cross-process-key-tracking.ts";
import { CrossProcessPubSub } from "./links/cross-process-pub-sub.ts";
import { CrossProcessLimitSync } from "./links/cross-process-limit-sync.ts";
import { shareScriptsAcrossProcesses } from "./links/shared-scripts.ts";
import type { LuaScriptService } from "../engine/scripts/scripts.ts";
import { enterSlicedWriteRoute } from "./keys/sliced-write-route.ts";
import type { AdminService } from "../engine/admin/admin-service.ts";
import type { CompactionRequest, CompactionStatus } from "../engine/common/compaction.ts";
import { ShardedBindings } from "./sharded-bindings.ts";

/** How long report() waits for another process's statistics. */
const REPORT_MS_MAX = 2_000;
const LEAVE_MS_MAX = 2_000;

/** The parts of the engine that `ShardingRuntime` depends on. */
export interface ShardEngine extends MetaRowReplicatorDependencies, StatsSource {
  readonly shardParts: LocalShardDependencies & {
    readonly random: Random;
    readonly series: SeriesLinkDependencies;
    readonly topics: LocalEventDependencies;
  };
  readonly admin: Pick<AdminService, "ownCompaction" | "flushOwnForBackup">;
  readonly documents: DocumentService;
  readonly pubsub: PubSub;
  readonly scripts: LuaScriptService;
  readonly keyspaceEvents: KeyspaceEventPublisher;
  shards: CrossShardServices | undefined;
}

export interface ShardingRuntimeOptions extends Omit<
  ShardLinkManagerDependencies,
  "clock" | "time"
> {
  /**
   * Whether the process belongs to a cluster node, whose logs are not in the shards' directories.
   */
  readonly isNode?: boolean;
  /** The address at which clients reach this node's gRPC port, in a cluster. */
  readonly grpcAddress?: string | undefined;
}

export interface ShardStatistics {
  readonly keys: number;
  readonly diskBytes: number;
  /**
   * The number of transactions that this shard has prepared in a two-phase commit, and whose
   * outcome it is waiting for.
   */
  readonly prepared: number;
  /** The reason why the shard refuses writes, if it does. */
  readonly notWritable: string | undefined;
  /** The errors of background tasks that are failing. Nodes of 0.2.0 do not report them. */
  readonly problems?: readonly string[];
}

export interface ShardReport {
  readonly shard: number;
  readonly slots: number;
  readonly topics: number;
  /** The shard's statistics, or undefined if its process does not reply. */
  readonly figures: ShardStatistics | undefined;
}

export interface TopicMove {
  readonly shard: number;
  readonly namespace: string;
  readonly topic: string;
  /** The partitions to move. If it is omitted, the whole topic moves. */
  readonly partitions?: readonly number[] | undefined;
}

interface Calls {
  figures(): ShardStatistics;
  leaving(): void;
  compaction(request: CompactionRequest): CompactionStatus;
  flush(): void;
}

export class ShardingRuntime implements CrossShardServices {
  readonly links: ShardLinkManager;
  readonly map: PlacementMap;
  readonly routes: SlotRoutingTable;
  readonly branches: TransactionBranchServer;
  readonly changes: CrossProcessKeyTracking;
  readonly holds: KeyNotificationDelayer;
  readonly allKeys: CrossShardKeyAdmin;
  readonly waits: CrossShardBlockingCommands;
  readonly topics: ShardedTopicService;
  readonly documents: ShardedDocumentService;
  /** Forwards the line protocol writes of this process's clients to the meta shard. */
  readonly writes: PointWriteForwarder;
  readonly health: ShardHealthMonitor;
  /** Moves data to the shards that the shard plan assigns. It is active only on the meta shard. */
  readonly balancer: ShardPlanExecutor;
  readonly loadBalancer: LoadBalancer;
  readonly placer: Placer;
  readonly locator: ShardLocator;
  readonly verifier: ShardVerifier;
  /**
   * Called before another shard changes its leader. It resolves when the calls that this process's
   * protocol servers have forwarded to that shard are finished.
   */
  onLeaving = async (_shard: number): Promise<void> => {};
  readonly #own: LocalShardServices;
  readonly #host: CoordinatorDependencies;
  readonly #meta: MetaRowReplicator;
  readonly #ends: ShardRollbackDetector | undefined;
  readonly #service: ShardRpcClient<Calls>;

  /**
   * The links to the other shards are not opened until start(), so callers can still register
   * services on them.
   */
  constructor(engine: ShardEngine, options: ShardingRuntimeOptions) {
    const { shard, clock, random, series } = engine.shardParts;
    const links = new ShardLinkManager({ ...options, clock, time: shard });
    const routes = new SlotRoutingTable(decodePlacement(shard.tip.get(slotMapKey)), clock);
    const locks = new KeyLockTable();
    const held = new RowLockTable(clock);
    const tasks = new RetryingTaskRunner({ ...engine.shardParts, links, onFault: options.onFault });
    const feed = new CatalogFeed({ links, clock, shard });
    const own = {
      ...engine.shardParts,
      links,
      feed,
      gate: routes.gate,
      routes,
      locks,
      held,
      tasks,
    };
    const { documents } = engine;
    const buckets = documents.shardParts.parts.buckets.catalog;
    const maps = new OrderedMapMover(own);
    const run = Buffer.from(random.bytes(9)).toString("base64");
    const { prepared, branches, snapshots, outcomes } = (this.#host = createTransactionsHost(own, {
      run,
      maps,
      storeAhead: (branch, elements) => arriving.add(branch, elements),
      fetch: (namespaceId, keys) => mover.fetch(namespaceId, keys),
      finishers: documents.finishers,
      onRecovered: () => documents.rowsChanged(),
      documentShardsOf: (namespaceId) => this.documents.layouts.shardsOf(namespaceId),
    }));
    const arriving: MovingKeyElementStager = new MovingKeyElementStager(own);
    const mover: KeyMover = new KeyMover(this.#host, arriving);
    this.#own = own;
    this.links = links;
    this.routes = routes;
    this.branches = branches;
    this.writes = connectSeriesServices({ ...own, ...series });
    const placing = createPlacementServices(own, () => this.balancer);
    const checkCurrent = (): void => {
      if (this.outdatedError !== undefined) throw this.outdatedError;
    };
    const loadBalancer = (this.loadBalancer = placing.loadBalancer);
    const topicDeps = { ...engine.shardParts.topics, ...placing, random, checkCurrent };
    const changeDeps = { host: this.#host, prepared, maps, audit: engine.users.changes };
    const topics = (this.topics = new ShardedTopicService({ ...own, ...topicDeps, ...changeDeps }));
    const bindings = new ShardedBindings({ ...engine.shardParts.topics, ...this.#host, topics });
    const points = new PointMover(shard, series.models);
    this.documents = new ShardedDocumentService({ ...this.#host, ...placing, documents });
    const placers = {
      placer: (this.placer = placing.itemPlacer),
      outboxes: [topics.outboxes, new AuditForwarder(own, engine.users.changes)],
      pauser: this.#host.transactionPauser,
    };
    this.balancer = new ShardPlanExecutor(own, { keys: mover, maps, points, outcomes, ...placers });
    const self = { token: run, address: options.grpcAddress };
    const map = (this.map = new PlacementMap({
      ...own,
      buckets,
      topics: topics.places,
      loadBalancer,
    }));
    this.locator = createShardLocator({ ...own, self, map, checkCurrent });
    const meta = (this.#meta = new MetaRowReplicator(own, engine));
    this.#ends = options.isNode === true ? undefined : new ShardRollbackDetector(own);
    this.changes = new CrossProcessKeyTracking(links, engine.keyspaceEvents.tracking, branches);
    this.holds = new KeyNotificationDelayer(own);
    shareServices(own, engine);
    this.health = new ShardHealthMonitor(own);
    this.verifier = new ShardVerifier(own);
    this.allKeys = new CrossShardKeyAdmin(this.#withCoordinator);
    this.waits = new CrossShardBlockingCommands(this.#host);
    this.#service = links.offer<Calls>("report", {
      leaving: async (from) => {
        await routes.whileDrained(() => links.awaitNext(from));
        // Calls under the lease would overtake the calls that now wait for the next leader.
        if (from === META_SHARD) feed.endLease();
        const writes = [series.models.spread.directWritesDone(), this.writes.done()];
        await Promise.all([...writes, own.gate.drained(), this.onLeaving(from)]);
      },
      compaction: (_from, request) => engine.admin.ownCompaction(request),
      flush: () => engine.admin.flushOwnForBackup(),
      figures: async () => {
        const { logBytes, storeBytesOnDisk } = await engine.stats();
        const sizes = { keys: countAllKeys(shard.tip), diskBytes: logBytes + storeBytesOnDisk };
        const notWritable = (meta.outdatedError ?? shard.cause)?.message;
        return { ...sizes, prepared: prepared.ids.length, notWritable, problems: tasks.problems };
      },
    });
    shard.crossShard = {
      check: (operation) => {
        locks.check(operation);
        held.check(operation);
      },
      requireDocuments: () => held.require(allKeysReadWriteSet),
      copying: (operation) => {
        const copies = both(meta.copying(operation), this.documents.copying(operation));
        return both(feed.copying(both(copies, bindings.copying(operation))), snapshots.delay);
      },
      takeConfirmation: () => feed.takeConfirmation(),
    };
    engine.shardParts.keys.slicedWriter.enterRoute = () => enterSlicedWriteRoute(own);
    engine.shards = this;
  }

  /** The error with which this process must refuse commands while its data is outdated. */
  get outdatedError(): CronosError | undefined {
    return this.#ends?.refusal ?? this.#meta.outdatedError;
  }

  /**
   * Resolves when this process can serve clients. Rejects if its directory is outdated or belongs
   * to another shard.
   */
  async start(): Promise<void> {
    const { links } = this;
    await this.#ends?.sync();
    await this.documents.loaded;
    if (links.own !== META_SHARD) links.dial(META_SHARD);
    await Promise.race([this.#meta.ready, this.#ends?.failed ?? this.#meta.ready]);
    await links.listen();
    for (let shard = META_SHARD + 1; shard < links.own; shard++) links.dial(shard);
  }

  /**
   * Divides the hash slots among `count` shards, and waits until the data has moved. Runs on the
   * meta shard.
   */
  async spreadOver(count: number): Promise<void> {
    await this.#own.tasks.retryUntilDone("Storing the plan", () =>
      this.balancer.change((plan) => withShardCount(plan, count)),
    );
    await this.balancer.whenReached();
  }

  /** Returns the shard that has a namespace's topics and buckets, unless they were moved. */
  homeOf(namespaceId: number): number {
    return this.loadBalancer.homeOf(namespaceId);
  }

  /** Returns the paths of the namespaces, by their home shards. */
  async namespacesByHome(): Promise<Map<number, string[]>> {
    const homes = new Map<number, string[]>();
    await this.#own.namespaces.forEach((id, path) => pushToMapList(homes, this.homeOf(id), path));
    return homes;
  }

  /** Starts moving a topic. Runs on the meta shard; see MovableTopics.place(). */
  moveTopic(wanted: TopicMove): void {
    const { id } = this.#own.namespaces.find(this.#own.shard.tip, wanted.namespace);
    this.topics.place(topicRef(id, wanted.topic), wanted.shard, wanted.partitions);
  }

  /** Creates a transaction coordinator for the session. The caller must close it. */
  coordinate(session: Session): CrossShardCoordinator {
    return new CrossShardCoordinator(this.#host, session);
  }

  /** Returns the library's key API for use outside of transactions. */
  keysOf(namespace: string, gate?: () => CallGate | undefined): KeysApi {
    const waits = { clock: this.#own.clock, until: this.#waitForKey };
    return createRoutedKeysApi(this.#withCoordinator, namespace, { waits, gate });
  }

  readonly #waitForKey: KeyWaitProvider["until"] = async ({
    namespace,
    key,
    type,
    timeoutMs,
    signal,
  }) => {
    const session = this.#own.openSession();
    session.enterNamespace(namespace);
    const awaited = { space: () => session.keys().space, keys: [key], type, timeoutMs };
    const caller = { session, otherKeys: [], isWrite: false, hasTriedHere: false };
    const wait = this.waits.wait({ ...awaited, attempt: () => true }, caller);
    if ((await abortableWait(wait, signal)) === undefined) return;
    await this.holds.released({ namespaceId: session.namespace.id, keys: [key] });
  };

  zmapOf(namespace: string, run = this.#withCoordinator): ZMapApi {
    const apart = () => this.routes.runRouted(async () => this.coordinate(this.#own.openSession()));
    return createRoutedZMap({ run, apart, namespace });
  }

  /** Wraps a library session, so that its transactions can use all shards. */
  spread(session: Session): CrossShardSession {
    const coordinator = this.coordinate(session);
    return {
      transactions: coordinator,
      isOnMetaShard: this.links.own === META_SHARD,
      begin: (isExclusive, namespace) =>
        coordinator.begin(isExclusive, { namespace, router: this.links.own }),
      validateReads: () => coordinator.validateReads(),
      keysOf: (namespace) => createRoutedKeysApi((work) => work(coordinator), namespace),
      zmapOf: (namespace) => this.zmapOf(namespace, (work) => work(coordinator)),
      prolongCommit: () => coordinator.branch.prolongEverywhere(),
      useOwn: () => coordinator.use(this.links.own, false),
      changeEvents: (namespaceId, change) => {
        const changes = this.topics.changesOf(coordinator);
        if ("batch" in change) changes.addBatch(namespaceId, change.batch);
        else changes.add({ ...change, namespaceId });
      },
      reservations: this.topics.reservations,
      close: () => coordinator.close(),
    };
  }

  mayHaveOtherBucket(namespaceId: number, workflowTopic: string): boolean {
    const { workflowBuckets } = this.documents;
    return this.links.own !== META_SHARD && !workflowBuckets.lacks(namespaceId, workflowTopic);
  }

  otherCompactions(request: CompactionRequest): Promise<CompactionStatus[]> {
    const all = shardNumbers(requiredShardProcessCount(this.#own.shard.tip));
    const others = all.filter((shard) => shard !== this.links.own);
    return Promise.all(others.map((shard) => this.#service.call(shard, "compaction", request)));
  }

  flushOthersForBackup(): Promise<unknown> {
    return Promise.allSettled(this.links.others.map((shard) => this.#service.call(shard, "flush")));
  }

  /** Collects the statistics of all shards. Runs on the meta shard. */
  report(): Promise<ShardReport[]> {
    const { map } = this.routes;
    return Promise.all(
      shardNumbers(requiredShardProcessCount(this.#own.shard.tip)).map(async (shard) => {
        const request = this.#service.call(shard, "figures").catch(() => undefined);
        const statistics = await awaitWithTimeout(this.#own.clock, REPORT_MS_MAX, request);
        const topics = this.topics.countOn(shard);
        return { shard, slots: map.slotCountOf(shard), topics, figures: statistics };
      }),
    );
  }

  /**
   * Prepares this shard for a change of leader: the other shards finish their calls to it, and
   * delay new calls until the next leader is up.
   */
  async prepareHandover(): Promise<void> {
    const calls = this.links.others.map((other) => this.#service.call(other, "leaving"));
    await awaitWithTimeout(this.#own.clock, LEAVE_MS_MAX, Promise.allSettled(calls));
  }

  /**
   * Reports the end of the log at a clean shutdown, while the other shards are still open. See
   * shard-rollback-detector.ts.
   */
  async reportLogEnd(): Promise<void> {
    await this.#ends?.reportEnd();
  }

  close(): void {
    this.health.close();
    this.#own.held.close();
    this.loadBalancer.close();
    this.topics.close();
    this.links.close();
    this.#own.tasks.resume();
  }

  /** Runs a library call, and routes it again if it was refused because its keys have moved. */
  readonly #withCoordinator: CoordinatorRunner = (work) => {
    const { routes } = this;
    let { version } = routes.map;
    const attempt = async () => {
      ({ version } = routes.map);
      const coordinator = this.coordinate(this.#own.openSession());
      try {
        return await work(coordinator);
      } finally {
        coordinator.close();
      }
    };
    const afterMove = (error: unknown) =>
      isOutdatedSlotMapError(error) && routes.map.version !== version;
    return repeatCall(this.#own, () => routes.runRouted(attempt), { afterMove });
  };
}

type Copying = (() => Promise<void>) | undefined;

/**
 * Combines two functions that send changes to other shards. They start in order, because a
 * namespace must arrive before its buckets.
 */
function both(first: Copying, second: Copying): Copying {
  if (first === undefined || second === undefined) return first ?? second;
  return async () => void (await Promise.all([first(), second()]));
}

/** Makes channels, limits and scripts common to all processes. */
function shareServices(own: LocalShardServices, engine: ShardEngine): void {
  void new CrossProcessPubSub(own.links, engine.pubsub);
  void new CrossProcessLimitSync(own, engine.limits);
  shareScriptsAcrossProcesses(own.links, engine.scripts);
}
