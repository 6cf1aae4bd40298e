/**
 * A running server, which consists of an open database and its listeners.
 *
 *   starting ── all listeners up ──> ready ── stop() ──> stopping ── drained ──> stopped
 *       └── a listener fails ──> everything is stopped again; the error names the listener
 *
 * At shutdown, the listeners finish their requests before the database closes, so that every
 * durable write still gets its response.
 */
import { isDeepStrictEqual } from "node:util";
import { CronosError } from "../base/errors.ts";
import type { BrokerReport } from "../cluster/broker-report.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { ReplicaVerification } from "../cluster/verify-replicas.ts";
import type { AdminApi } from "../engine/admin/admin-api.ts";
import type { ApiKeyOperations } from "../engine/operations/guarded-series-keys.ts";
import type { SeriesAccessControl } from "../engine/operations/series-access.ts";
import type { TopicToBucketBindingManager } from "../engine/documents/bindings/binding-manager.ts";
import type { SliceableDatabase } from "../engine/library/ordered-database.ts";
import type { BucketCallExecutor } from "../engine/documents/library/bucket-call-executor.ts";
import type { EventsApi } from "../engine/events/events-api.ts";
import type { LimitEnforcer } from "../engine/limits/limits.ts";
import type { EngineMetrics, StatsSource } from "../engine/common/metrics.ts";
import type { QueryService } from "../engine/series/statements/query-service.ts";
import type { SeriesWriteService } from "../engine/series/results/write-service.ts";
import type { EngineSettings } from "../engine/common/settings.ts";
import type { EventsModel } from "../models/events/events-model.ts";
import type { Clock } from "../ports/clock.ts";
import { ClientRegistry } from "../protocols/clients.ts";
import type { ServerControl } from "../protocols/http/server-control.ts";
import type { LeaderConnector } from "../protocols/leader-connector.ts";
import type { CommandRelayChannel } from "../protocols/mongo/command-relay-channel.ts";
import type { PortOpener } from "../protocols/open-port.ts";
import type { ListenerTlsSettings } from "../protocols/tls-detecting-port.ts";
import type { Shard } from "../shard/shard.ts";
import { formatListenAddress, listenerNames } from "./config/listen-address.ts";
import type { ListenAddress, ListenerName } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";
import type { ContinuousBackupStatus } from "../engine/common/backup-status.ts";
import type { BackupStatistics } from "./backup-scheduler.ts";
import { EventLoopDelayMonitor } from "./event-loop-delay.ts";
import { listenError } from "./listen-error.ts";
import type { ShardMemoryStatus } from "../protocols/memory-budget-status.ts";
import { describeMemoryBudget } from "./memory-status.ts";
import type { MemoryUseSource } from "./memory-status.ts";
import { RecentDurationHistogram } from "./metrics/recent-duration-histogram.ts";
import { ServerMetrics } from "./metrics/server-metrics.ts";
import type { HealthProbePort } from "./health-probe-port.ts";
import { applyPasswordSettings, applyFollowerPasswordSettings } from "./protection.ts";
import type { PasswordProtection } from "./protection.ts";
import { reportRefusedLogins } from "./refused-logins.ts";
import type { ReloadableSettings } from "./reloadable-settings.ts";
import { ServerBackupService } from "./server-backups.ts";
import { buildServerStatus } from "./server-status.ts";
import type { MonitorService } from "../engine/monitor/monitor-service.ts";
import type { WebhookManager } from "../engine/webhooks/webhook-manager.ts";
import { createWebhookSender } from "./post-webhooks.ts";
import type { AdminService } from "../engine/admin/admin-service.ts";
import type { ShardAdminService } from "../sharding/shard-admin-service.ts";
import { ClientRequestCounter } from "../protocols/http/influx/client-request-counter.ts";
import type {
  StaleReadHandler,
  RespEngine,
  RespRoutingServices,
} from "../protocols/resp/command.ts";
import { RecentStalls, watchStalls } from "./recent-stalls.ts";

interface DocumentsOfNamespaces {
  documentsIn(namespace: string): BucketCallExecutor;
}

/** The subset of an open database that the server uses. */
export interface ServerEngine extends StatsSource, RespEngine, MemoryUseSource {
  readonly events: EventsApi;
  readonly shardParts?: NonNullable<RespEngine["shardParts"]> & {
    readonly shard: Pick<Shard, "backpressure">;
    readonly topics: { readonly model: Pick<EventsModel, "leases"> };
  };
  /** The bindings through which a topic's events write documents. */
  readonly documentBindings?: TopicToBucketBindingManager;
  readonly admin?: AdminApi & Pick<AdminService, "databaseId" | "readAllRows" | "flushForBackup">;
  readonly monitors?: Pick<MonitorService, "of" | "recordRates">;
  readonly webhooks?: Pick<WebhookManager, "start" | "list" | "put" | "delete">;
  /**
   * The embedded database API, used for keys, ordered maps, namespaces, documents and workflows.
   */
  readonly data?: SliceableDatabase & DocumentsOfNamespaces;
  namespaceNames?(): Iterable<string>;
  /** The service that stores time-series points. */
  readonly seriesWrites?: Pick<SeriesWriteService, "write">;
  readonly seriesKeys?: ApiKeyOperations;
  readonly seriesAccess?: SeriesAccessControl;
  readonly queries?: Pick<QueryService, "run" | "registry" | "promql">;
  readonly limits?: LimitEnforcer;
  /** The status of the backup that the library's open() has started. */
  backupStatus?(): Promise<ContinuousBackupStatus | undefined>;
  /** Applies the settings that can change while the database is open. */
  changeSettings(settings: EngineSettings): void;
  /** Waits for writes in flight; everything acknowledged is durable when it resolves. */
  close(): Promise<void>;
}

/** The server's logger, with pino's signature. */
export interface ServerLog {
  info(details: object, text: string): void;
  warn(details: object, text: string): void;
  error(details: object, text: string): void;
}

/** A running listener. */
export interface RunningListener {
  readonly address: ListenAddress;
  /** Returns the number of open connections. A connectionless protocol omits it. */
  connections?(): number;
  /**
   * Accepts nothing new, ends streams, and resolves when all requests are answered. Clients that do
   * not read their responses are disconnected after some seconds.
   */
  close(): Promise<void>;
}

/** The dependencies that a listener is started with. */
export interface ListenerDependencies {
  readonly config: ServerConfig;
  /** Returns the current configuration, which unlike `config` reflects reloads. */
  readonly configNow: () => ServerConfig;
  readonly consoleFolder?: string | undefined;
  readonly control: ServerControl;
  readonly engine: ServerEngine;
  readonly metrics: ServerMetrics;
  readonly clock: Clock;
  readonly log: ServerLog;
  /** The client registry that all listeners share. */
  readonly clients: ClientRegistry;
  readonly requests: ClientRequestCounter;
  readonly stalls: RecentStalls;
  /** The TLS settings. If omitted, TLS is disabled. */
  readonly tls?: ListenerTlsSettings | undefined;
  /** Opens the listener's port. If omitted, the listener binds the port itself. */
  readonly openPort?: PortOpener | undefined;
  /** The route to the leader. It is set only on a follower. */
  readonly leader?: LeaderConnector | undefined;
  /** Returns the state of the cluster. It is set only on a cluster node. */
  readonly cluster?: (() => ClusterView) | undefined;
  readonly isRoleChange?: boolean | undefined;
  readonly closeReason?: (() => string) | undefined;
  readonly transfer?: ((to?: string) => Promise<string>) | undefined;
  readonly verify?: ((after?: string) => Promise<ReplicaVerification>) | undefined;
  readonly brokers?: (() => Promise<BrokerReport>) | undefined;
  /** The routing of RESP commands to shards. It is set only with several shards. */
  readonly routing?: RespRoutingServices | undefined;
  readonly staleReads?: StaleReadHandler | undefined;
  readonly relayLink?: CommandRelayChannel | undefined;
  readonly shards?: ShardAdminService | undefined;
  readonly others?: MultiShardServices["others"] | undefined;
  readonly backup: ServerBackupService["create"];
  notReady(): string | undefined;
}

export type ListenerStarter = (
  address: ListenAddress,
  context: ListenerDependencies,
) => Promise<RunningListener>;

/** The destinations of the engine's metrics and log messages. */
export interface EngineReporters {
  readonly metrics: EngineMetrics;
  /** Logs warnings for the operator. */
  warn(message: string): void;
  /** Logs a message about the database's startup. */
  info(message: string): void;
}

/** The dependencies of a Server. */
export interface ServerDependencies {
  readonly clock: Clock;
  readonly log: ServerLog;
  readonly listeners: Readonly<Record<ListenerName, ListenerStarter>>;
  /** The listeners' TLS settings, and the expiry of the certificate (Unix ms). */
  readonly tls?: (ListenerTlsSettings & { readonly validTo: number }) | undefined;
  openEngine(config: ServerConfig, reports: EngineReporters): Promise<ServerEngine>;
  /** The directory of the built web console. If omitted, the console is not served. */
  readonly consoleFolder?: string | undefined;
  readonly leaseProgram?: string | undefined;
  /** Whether the server runs inside an application's process. */
  readonly isEmbedded?: boolean;
  /** The reloadable settings. If omitted, reloading is not supported. */
  readonly settings?: ReloadableSettings | undefined;
  /**
   * Whether this Server succeeds a crashed process of shard 0 or an earlier leader, while the
   * server or cluster as a whole has kept running.
   */
  readonly isTakeover?: boolean | undefined;
  /** Answers health probes until the server is ready. */
  readonly probes?: HealthProbePort | undefined;
  /** The cluster node that this Server serves until its next role change (see node-ports.ts). */
  readonly node?: ClusterNodeServices | undefined;
  /** Connects the database, as the meta shard, to the other shards before the listeners start. */
  readonly join?: ((context: ListenerDependencies) => Promise<MultiShardServices>) | undefined;
}

export interface MultiShardServices {
  readonly routing: RespRoutingServices;
  readonly staleReads?: StaleReadHandler | undefined;
  readonly relayLink: CommandRelayChannel;
  readonly control: ShardAdminService;
  /**
   * Returns the function that opens a port that all processes share, or undefined for any other
   * port.
   */
  sharedPort(name: ListenerName): PortOpener | undefined;
  /** Collects the request metrics of the other processes, and returns their connection counts. */
  others(): Promise<readonly Readonly<Record<string, number>>[]>;
  otherMemory?(): Promise<readonly ShardMemoryStatus[]>;
  notReady(): string | undefined;
  /**
   * Runs AdminService.readAllRows() on the other shards. Omitted in a cluster, where they may be
   * remote.
   */
  readonly readOtherRows?: ((shouldContinue: () => boolean) => Promise<boolean>) | undefined;
  /** Resolves when the listeners have closed, and no other process needs this shard any more. */
  drain(listeners: Promise<void>): Promise<void>;
}

/** The ports and cluster services that a node provides to its current Server. */
export interface ClusterNodeServices {
  /** Whether the node has served in another role before, so that clients may be waiting. */
  readonly isRoleChange?: boolean;
  /** Returns why the server is closing, which it also does when the node's role changes. */
  readonly closeReason?: () => string;
  /** Returns the reason if this follower could not take over as the leader. */
  notReady?(): string | undefined;
  openPort(name: ListenerName): PortOpener | undefined;
  /** Returns the route to a port of the leader. It is set only on a follower. */
  leader?(name: ListenerName): LeaderConnector;
  /** Returns the service for stale reads on a follower with several shards. */
  staleReads?(): StaleReadHandler | undefined;
  readonly cluster: () => ClusterView;
  /** Transfers leadership, and resolves with the new leader's name. */
  transfer?(to?: string): Promise<string>;
  verify?(after?: string): Promise<ReplicaVerification>;
  brokers?(): Promise<BrokerReport>;
  /** The node's backups, which continue across role changes. */
  readonly backups?: ServerBackupService;
}

/**
 * The JSON line printed when the server is ready. An address is null if its listener is not
 * running.
 */
export interface ServerReadyAnnouncement extends Readonly<Record<ListenerName, string | null>> {
  readonly ready: true;
}

interface OpenedParts {
  readonly engine: ServerEngine;
  readonly metrics: ServerMetrics;
  readonly protection: PasswordProtection;
}

export class Server {
  readonly #deps: ServerDependencies;
  readonly #engine: ServerEngine;
  readonly #metrics: ServerMetrics;
  readonly #listeners = new Map<ListenerName, RunningListener>();
  #state: "starting" | "ready" | "stopping" = "starting";
  #stopped: Promise<void> | undefined;
  readonly #backups: ServerBackupService;
  readonly #protection: PasswordProtection;
  readonly #delay: EventLoopDelayMonitor;
  readonly #stalls: RecentStalls;
  #ignoreStalls: (() => void) | undefined;
  readonly #logSyncs: RecentDurationHistogram;
  #config: ServerConfig;
  #shards: MultiShardServices | undefined;
  #ignoreReloads: (() => void) | undefined;

  private constructor(config: ServerConfig, deps: ServerDependencies, opened: OpenedParts) {
    this.#config = config;
    this.#deps = deps;
    this.#engine = opened.engine;
    this.#metrics = opened.metrics;
    this.#protection = opened.protection;
    this.#delay = new EventLoopDelayMonitor(deps.clock);
    this.#stalls = new RecentStalls(deps.clock);
    this.#logSyncs = new RecentDurationHistogram(deps.clock);
    this.#metrics.onLogSync((durationMs) => this.#logSyncs.add(durationMs));
    this.#backups = deps.node?.backups ?? new ServerBackupService(config.dataDir, deps);
    this.#metrics.observeMemory(() => describeMemoryBudget(opened.engine, config.engine));
    this.#metrics.observeBackups(() => this.#backupStatistics());
  }

  /** Opens the database and all enabled listeners. Rejects with a CronosError. */
  static async start(given: ServerConfig, deps: ServerDependencies): Promise<Server> {
    const metrics = new ServerMetrics({ observesProcess: deps.isEmbedded !== true });
    const warn = (message: string): void => deps.log.warn({}, message);
    // Hold back startup messages, so that a failed start prints only its error.
    const started: string[] = [];
    const info = (message: string): void => void started.push(message);
    const engine = await deps.openEngine(given, { metrics, warn, info });
    // Workers cannot reclaim their running jobs until the listeners have started.
    const resumeLeases = engine.shardParts?.topics.model.leases.suspendTimeouts();
    // Prefer the reloaded settings, because a cluster node starts a new Server after each role
    // change.
    const config = deps.settings?.config ?? given;
    if (config !== given) engine.changeSettings(config.engine);
    const { isTakeover } = deps;
    let protection: PasswordProtection;
    try {
      if (deps.node?.leader === undefined)
        protection = await applyPasswordSettings(engine.users, { ...config, isTakeover }, warn);
      else protection = await applyFollowerPasswordSettings(engine.users, config);
    } catch (error) {
      await engine.close();
      throw error;
    }
    reportRefusedLogins(engine.users, { metrics, clock: deps.clock, warn });
    if (deps.node?.leader === undefined) engine.limits?.start();
    metrics.observeLimits(async () => {
      const { limits } = engine;
      return limits?.statistics(await limits.listInSlices()) ?? [];
    });
    if (config.requiresAuth) engine.seriesAccess?.requireCredentials();
    const server = new Server(config, deps, { engine, metrics, protection });
    try {
      await server.#listen(config);
    } catch (error) {
      await server.stop();
      throw error;
    }
    for (const message of started) deps.log.info({}, message);
    resumeLeases?.();
    server.#ignoreStalls = watchStalls(deps, server.#stalls.add);
    server.#becomeReady();
    return server;
  }

  get readyLine(): ServerReadyAnnouncement {
    const address = (name: ListenerName): string | null => {
      const listener = this.#listeners.get(name);
      return listener === undefined ? null : formatListenAddress(listener.address);
    };
    return {
      ready: true,
      grpc: address("grpc"),
      http: address("http"),
      resp: address("resp"),
      udp: address("udp"),
      admin: address("admin"),
      mongo: address("mongo"),
    };
  }

  /** Drains and closes; calling it again returns the same promise. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #listen(config: ServerConfig): Promise<void> {
    const { clock, log, listeners, tls } = this.#deps;
    const cluster = this.#deps.node?.cluster;
    if (cluster !== undefined) this.#metrics.observeCluster(cluster);
    if (tls !== undefined) this.#metrics.observeCertificate(() => tls.validTo);
    const clients = new ClientRegistry(clock, this.#engine.users, this.#engine.limits);
    clients.allowance.onDisconnect = (message) => log.warn({}, message);
    const context: ListenerDependencies = {
      config,
      configNow: () => this.#config,
      consoleFolder: this.#deps.consoleFolder,
      control: this.#control(),
      engine: this.#engine,
      metrics: this.#metrics,
      clock,
      log,
      clients,
      requests: new ClientRequestCounter(clock),
      stalls: this.#stalls,
      tls,
      backup: this.#backups.create,
      notReady: () => this.#notReady(),
    };
    const shards = (this.#shards = await this.#deps.join?.(context));
    for (const name of listenerNames) {
      const address = config[name];
      const { node } = this.#deps;
      // UDP cannot report errors to the sender, so only the leader listens.
      if (address === undefined || (name === "udp" && node?.leader !== undefined)) continue;
      const probes = name === "http" ? this.#deps.probes : undefined;
      const ports = {
        openPort: node?.openPort(name) ?? shards?.sharedPort(name) ?? (await probes?.handOver()),
        routing: shards?.routing,
        staleReads: shards?.staleReads ?? node?.staleReads?.(),
        relayLink: shards?.sharedPort("mongo") && shards.relayLink,
        shards: shards?.control,
        others: shards?.others,
        leader: node?.leader?.(name),
        cluster: node?.cluster,
        isRoleChange: node?.isRoleChange,
        closeReason: node?.closeReason,
        transfer: node?.transfer,
        verify: node?.verify,
        brokers: node?.brokers,
      };
      const start = listeners[name](address, { ...context, ...ports });
      this.#listeners.set(
        name,
        await start.catch((thrown: unknown) => {
          throw listenError(name, address, thrown);
        }),
      );
    }
  }

  #becomeReady(): void {
    const { settings } = this.#deps;
    this.#state = "ready";
    this.#startBackups();
    this.#recordRates();
    this.#startWebhooks();
    if (settings === undefined) return;
    if (settings.config !== this.#config) this.#reloaded(settings.config);
    this.#ignoreReloads = settings.onChange((config) => this.#reloaded(config));
  }

  #reloaded(config: ServerConfig): void {
    const before = this.#config;
    this.#config = config;
    this.#engine.changeSettings(config.engine);
    if (config.ratesIntervalMs !== before.ratesIntervalMs) this.#recordRates();
    if (!isDeepStrictEqual(config.webhookHosts, before.webhookHosts)) this.#startWebhooks();
    this.#startBackups();
    const { respPassword: password } = config;
    if (password !== undefined && password !== before.respPassword) {
      this.#protection.changePassword(password);
    }
  }

  #startWebhooks(): void {
    const { node, clock } = this.#deps;
    if (node?.leader !== undefined) return;
    this.#engine.webhooks?.start(createWebhookSender(this.#config.webhookHosts, clock));
  }

  #control(): ServerControl {
    const { clock, settings } = this.#deps;
    return {
      status: async () => {
        const config = this.#config;
        const listeners = this.#listeners;
        const shards = this.#shards;
        const [others = [], otherMemory = []] = await Promise.all([
          shards?.others(),
          shards?.otherMemory?.(),
        ]);
        const state = { eventLoopDelay: this.#delay.recent, settings: settings?.nonDefault ?? {} };
        const logSync = this.#logSyncs.percentiles;
        const backups = await this.#backupStatistics();
        const damagedReads = this.#metrics.countOf("damagedReads");
        const statistics = { logSync, backups, damagedReads, others, stalls: this.#stalls.longest };
        const memory = { engine: this.#engine, otherMemory };
        return buildServerStatus({ ...state, ...statistics, ...memory, config, clock, listeners });
      },
      reload: () => {
        if (settings !== undefined) return settings.reload();
        throw new CronosError("NOT_FOUND", "The settings of this server are not in a file");
      },
    };
  }

  #recordRates(): void {
    if (this.#deps.node?.leader !== undefined) return;
    this.#engine.monitors?.recordRates(this.#config.ratesIntervalMs);
  }

  #startBackups(): void {
    const { admin } = this.#engine;
    const { continuousBackup: config, cluster } = this.#config;
    const leader = this.#deps.node?.leader;
    const databaseId = config && leader === undefined ? admin?.databaseId() : undefined;
    const clusterName = this.#deps.node && cluster?.name;
    this.#backups.continuous.lead(
      config && databaseId ? { config, databaseId, clusterName } : undefined,
    );
    const isJoining = leader?.("http").hasRows === false;
    if (isJoining) return;
    const isReady = (): boolean => this.#state === "ready";
    this.#backups.setDatabase({
      databaseId: () => (isReady() ? admin?.databaseId() : undefined),
      flush: async () => (isReady() ? admin?.flushForBackup() : undefined),
      readAllRows: async (isWanted) => {
        const shouldContinue = (): boolean => isReady() && isWanted();
        if ((await admin?.readAllRows(shouldContinue)) !== true) return false;
        return this.#shards?.readOtherRows?.(shouldContinue) ?? true;
      },
    });
    this.#backups.setSchedule(this.#config.backups);
  }

  #notReady(): string | undefined {
    if (this.#state !== "ready") return `The server is ${this.#state}`;
    const { node } = this.#deps;
    if (node?.leader !== undefined) {
      return node.cluster().leader === undefined ? "The database has no leader" : node.notReady?.();
    }
    return this.#engine.notWritable() ?? this.#shards?.notReady();
  }

  async #stop(): Promise<void> {
    await this.stopListening();
    await this.#engine.close();
    if (this.#deps.node?.backups === undefined) await this.#backups.continuous.finish();
  }

  async #backupStatistics(): Promise<BackupStatistics> {
    const continuous =
      (await this.#backups.continuous.status()) ?? (await this.#engine.backupStatus?.());
    return { ...this.#backups.counts, continuous };
  }

  /** Like stop(), for a caller that closes the database itself. */
  async stopListening(): Promise<void> {
    this.#state = "stopping";
    this.#ignoreReloads?.();
    this.#delay.stop();
    this.#ignoreStalls?.();
    const isOwn = this.#deps.node?.backups === undefined;
    const closed = this.#closeListeners();
    await Promise.all([this.#shards?.drain(closed) ?? closed, isOwn && this.#backups.stop()]);
  }

  async #closeListeners(): Promise<void> {
    const closing = [...this.#listeners].map(async ([name, listener]) => {
      await listener.close().catch((error: unknown) => {
        this.#deps.log.error({ err: error, listener: name }, "Closing a listener failed");
      });
    });
    await Promise.all(closing);
  }
}
