/**
 * The lifecycle of a shard process, which the supervisor starts. The meta shard's process runs a
 * full Server. The other processes serve RESP and run a gateway (gateway.ts); in a cluster, they do
 * so only while they lead their shard.
 */
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../base/assert.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { toCronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { BufferedMetrics } from "../../sharding/links/metrics-collector.ts";
import type { RunningClusterNode } from "../../engine/open/open-node.ts";
import { open } from "../../engine/open/open.ts";
import type { ShardOpenOptions } from "../../engine/open/open.ts";
import { shardDirectory } from "../../engine/layout/directories.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { ShardAdminService } from "../../sharding/shard-admin-service.ts";
import { onBusy } from "../../ports/busy-signal.ts";
import { removeDirectory } from "../../ports/real-directories.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealNetwork } from "../../ports/real-network.ts";
import { ClientRegistry } from "../../protocols/clients.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { listenResp } from "../../protocols/resp/listen.ts";
import type { SettingValues } from "../config/declaration.ts";
import { listenerNames, parseListenAddress } from "../config/listen-address.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import type { ClusterConfig, ServerConfig } from "../config/server-config.ts";
import { exitCodes } from "../exit-codes.ts";
import { respServerOptions } from "../listeners.ts";
import { createWebhookSender } from "../post-webhooks.ts";
import { reachableAddress, reachableHost } from "../reachable-address.ts";
import { sendPoints } from "../send-points.ts";
import { Server } from "../server.ts";
import type {
  MultiShardServices,
  ListenerDependencies,
  ServerReadyAnnouncement,
  ServerDependencies,
} from "../server.ts";
import { startClusterReconcilers } from "./cluster-reconcilers.ts";
import { ProcessFigureRecorder } from "../metrics/process-figures.ts";
import { startGateway } from "./gateway.ts";
import { preloadProtocolModules } from "./load-protocols.ts";
import { isSharedPort, sendToSupervisor } from "./messages.ts";
import type { SupervisorCommand, ShardProcessInfo } from "./messages.ts";
import { ProcessPlanner } from "./planner.ts";
import { serveShard } from "./serve-shard.ts";
import type { RunningShardServices, ServeShardOptions } from "./serve-shard.ts";
import { createStaleReadServerFactory } from "./served-replica.ts";
import type { StaleReadServerFactory } from "./served-replica.ts";
import { SharedPortAcceptor } from "./shared-port-acceptor.ts";
import { watchStalls } from "../recent-stalls.ts";

const UPGRADE_POLL_MS = 200;

type Stop = () => Promise<void>;

interface ShardProcessDependencies extends ServerDependencies {
  /** Called just before the shard reports that it is ready. */
  readonly onStarted: () => void;
  /** Called when the number of processes that share the memory budget has changed. */
  readonly shareMemory?: (processCount: number) => void;
}

/** Returns the settings with the listen addresses that the shard's previous process had bound. */
export function withPreviousAddresses(
  values: SettingValues,
  { before, ports }: ShardProcessInfo,
): SettingValues {
  const addresses = listenerNames.flatMap((name) => {
    const isOwn = name === "mongo" ? ports.mongo === undefined : !isSharedPort(name);
    const address = isOwn ? parseListenAddress(before?.line?.[name] ?? "") : undefined;
    return address === undefined ? [] : [[`${name}-addr`, address] as const];
  });
  return { ...values, ...Object.fromEntries(addresses) };
}

export class ShardProcess {
  readonly #processInfo: ShardProcessInfo;
  readonly #config: ServerConfig;
  readonly #deps: ShardProcessDependencies;
  readonly #planner: ProcessPlanner;
  readonly #commands = new Map<SupervisorCommand, Deferred>();
  readonly #ports: SharedPortAcceptor;
  readonly #serveReplica: StaleReadServerFactory;
  /** The bound Redis Cluster port, kept so that an automatically chosen port does not change. */
  #shardPort: number | undefined;
  /**
   * Gives up leadership on a cluster node, and resolves with whether another node has taken over.
   */
  #retire: (() => Promise<boolean>) | undefined;

  constructor(processInfo: ShardProcessInfo, config: ServerConfig, deps: ShardProcessDependencies) {
    this.#processInfo = processInfo;
    this.#config = config;
    this.#deps = { ...deps, isTakeover: processInfo.isServerStarting !== true };
    this.#ports = new SharedPortAcceptor(processInfo, deps.clock);
    this.#serveReplica = createStaleReadServerFactory(processInfo, config, deps);
    this.#shardPort = processInfo.before?.shardPort;
    const isNode = config.cluster !== undefined;
    // A restarted process must not reapply --processes, because the plan may have changed since.
    const processes = processInfo.before === undefined || isNode ? config.processes : "last";
    const nodeOptions = {
      isNode,
      nodeId: config.engine.nodeId,
      replicas: config.cluster?.replicas,
    };
    this.#planner = new ProcessPlanner({
      ...deps,
      ...nodeOptions,
      processes,
      tell: (it) => void sendToSupervisor(it),
    });
  }

  /** Starts the shard, executes the supervisor's commands, and resolves with the exit status. */
  async run(reload: (values?: SettingValues) => void): Promise<number> {
    process.on("disconnect", () => {
      removeDirectory(this.#processInfo.linksDir);
      process.exit(exitCodes.fault);
    });
    process.on("message", (order: SupervisorCommand, socket?: Socket) => {
      if (typeof order === "object") {
        if ("kind" in order) this.#ports.accept(order.port, socket, order);
        else if ("processCount" in order) this.#deps.shareMemory?.(order.processCount);
        else reload(order);
      } else if (order === "reload") reload();
      else if (order === "ping") void sendToSupervisor({ kind: "pong" });
      else if (isSharedPort(order)) this.#ports.accept(order, socket);
      else if (order === "followed") this.#planner.acknowledged();
      else this.#awaitedCommand(order).resolve();
    });
    onBusy(() => void sendToSupervisor({ kind: "busy" }));
    if (!process.connected) return exitCodes.fault;
    let stop: Stop;
    try {
      stop = await this.#start();
    } catch (error) {
      const { code, message } = toCronosError(error);
      await sendToSupervisor({ kind: "failed", code, message });
      return exitCodes.fault;
    }
    if (this.#retire !== undefined) {
      await this.#awaitedCommand("retire").promise;
      await sendToSupervisor({ kind: "retired", hasHandedOver: await this.#retire() });
    }
    await this.#awaitedCommand("drain").promise;
    await stop();
    return exitCodes.ok;
  }

  async #start(): Promise<Stop> {
    const { cluster } = this.#config;
    const isMeta = this.#processInfo.shard === META_SHARD;
    if (isMeta) await this.#ports.listen();
    if (cluster === undefined) return isMeta ? this.#startMeta() : this.#startOther();
    return isMeta ? this.#startMetaOfNode(cluster) : this.#startOtherOfNode(cluster);
  }

  async #startMeta(): Promise<Stop> {
    let engine: Engine | undefined;
    const server = await Server.start(this.#config, {
      ...this.#deps,
      openEngine: async (_, reports) => (engine = await this.#open({ ...reports, sendPoints })),
      join: (context) => this.#join(must(engine), context),
    });
    await this.#ready(server.readyLine);
    return () => server.stop();
  }

  async #startOther(): Promise<Stop> {
    const { log } = this.#deps;
    const warn = (message: string): void => log.warn({}, message);
    const info = (message: string): void => log.info({}, message);
    const engine = await this.#open({ warn, info, metrics: new BufferedMetrics() });
    const stop = await this.#serveClients(engine);
    await this.#ready();
    return () => stop().then(() => engine.close());
  }

  async #startMetaOfNode(cluster: ClusterConfig): Promise<Stop> {
    const { ClusterServer } = await import("../cluster-server.ts");
    // Errors are ignored here, because opening the directory reports them.
    const ownLog = await findLogDirectory(new RealDisk(), this.#config.dataDir).catch(() => {});
    this.#planner.isJoiningCluster = ownLog !== undefined;
    const server = await ClusterServer.start({
      config: this.#config,
      cluster,
      parts: this.#deps,
      onReady: (line) => void this.#ready(line),
      shards: {
        sharedPort: this.#ports.opener,
        join: (engine, context, node) => this.#join(engine, context, node),
        follow: (engine, announced) => this.#planner.follow(engine, announced),
        serveCopy: this.#serveReplica,
      },
    });
    this.#retire = () => server.retire();
    this.#watchUpgrade(server, false);
    return () => server.stop();
  }

  #watchUpgrade(server: Pick<ClusterCapabilities, "supports">, wasOn: boolean): void {
    const isOn = !server.supports("mongoRelay");
    if (isOn !== wasOn) void sendToSupervisor({ kind: "upgrading", isOn });
    this.#deps.clock.after(UPGRADE_POLL_MS, () => this.#watchUpgrade(server, isOn));
  }

  async #startOtherOfNode(cluster: ClusterConfig): Promise<Stop> {
    const { openShardNode } = await import("./shard-node.ts");
    await preloadProtocolModules(this.#config);
    const { shard } = this.#processInfo;
    const config = this.#config;
    const serve = (engine: Engine, node: RunningClusterNode) => this.#serveClients(engine, node);
    const serveCopy = this.#serveReplica;
    const node = await openShardNode({ ...this.#deps, shard, config, cluster, serve, serveCopy });
    this.#ports.keepsClients = () => node.mayResumeClients;
    this.#retire = async () => {
      this.#ports.keepsClients = () => false;
      return (await node.retire()) && node.leader !== undefined;
    };
    await this.#ready();
    return () => node.close();
  }

  async #open(reports: ShardOpenOptions): Promise<Engine> {
    const { dataDir, engine: settings, continuousBackup, processCount } = this.#config;
    const { shard } = this.#processInfo;
    const backedUp = continuousBackup && { dataDir, shard };
    const options = { ...reports, settings, isShard: true, shardsOnDisk: processCount, backedUp };
    const engine = await open(shardDirectory(dataDir, shard), options);
    if (this.#processInfo.isServerStarting === true) {
      // Workers cannot reconnect until the slowest shard has started.
      const resume = engine.shardParts.topics.model.leases.suspendTimeouts();
      void this.#awaitedCommand("opened").promise.then(resume);
    }
    return engine;
  }

  /** Connects the meta shard to the other shards. Its Server starts the listeners afterwards. */
  async #join(
    engine: Engine,
    context: ListenerDependencies,
    node?: RunningClusterNode,
  ): Promise<MultiShardServices> {
    const { tls, clients } = context;
    const served = await this.#serve(engine, { ...respServerOptions(context), tls, clients }, node);
    const { shards, reports } = served;
    reports.sendTo(context);
    context.metrics.observeOtherProcesses(() => reports.collectFigures());
    context.metrics.observeShards(() => shards.report());
    shards.loadBalancer.mode = () => context.configNow().balancer;
    if (this.#config.changeHistory === "home") shards.documents.enableHomeHistories();
    shards.topics.onMoved = (moved) => context.log.info(moved, "Topic has moved");
    await this.#planner.lead(engine, shards);
    const control = new ShardAdminService({
      shards,
      ...(node && startClusterReconcilers(shards, node, context)),
      change: (change) => this.#planner.change(shards, change),
    });
    await sendToSupervisor({ kind: "serving", isOn: true });
    const drain = (listeners: Promise<void>) => this.#drain(served, listeners);
    const readOthers = (shouldContinue: () => boolean) =>
      shards.verifier.verifyOthers(shouldContinue);
    const readOtherRows = node === undefined ? readOthers : undefined;
    const others = { others: () => reports.collect(), otherMemory: () => reports.collectMemory() };
    return { ...served, control, sharedPort: this.#ports.opener, drain, readOtherRows, ...others };
  }

  /** Starts the links and listeners of a shard other than the meta shard. */
  async #serveClients(engine: Engine, node?: RunningClusterNode): Promise<Stop> {
    const { clock, log, tls, settings } = this.#deps;
    const config = this.#config;
    const configNow = () => settings?.config ?? this.#config;
    engine.changeSettings(configNow().engine);
    const ignoreReloads = settings?.onChange((now) => engine.changeSettings(now.engine));
    engine.limits.start();
    const clients = new ClientRegistry(clock, engine.users, engine.limits);
    clients.allowance.onDisconnect = (message) => log.warn({}, message);
    const metrics = new ProcessFigureRecorder(clients);
    const context = { engine, clock, log, clients, config, configNow, tls, metrics };
    const resp = { ...respServerOptions(context), tls };
    const served = await this.#serve(engine, resp, node);
    served.shards.loadBalancer.mode = () => configNow().balancer;
    const { resp: address } = this.#processInfo.ports;
    const openPort = this.#ports.opener("resp");
    const shared = {
      routing: served.routing,
      staleReads: served.staleReads,
      table: commandTable,
      openPort,
    };
    const listener = address && (await listenResp({ ...resp, ...shared, ...address }));
    const cluster = node && (() => must(node.process).metaView);
    const closeGateway = await startGateway({ ...context, ...served, cluster, ports: this.#ports });
    const ignoreStalls = watchStalls(context, (stall) => served.reports.stalled(stall));
    const stopWatchingHosts = this.#startWebhooks(engine);
    await sendToSupervisor({ kind: "serving", isOn: true });
    return () => {
      stopWatchingHosts?.();
      ignoreStalls();
      ignoreReloads?.();
      return this.#drain(served, Promise.all([listener?.close(), closeGateway()]));
    };
  }

  /**
   * Starts webhooks. They apply reloads of the allowed hosts until the returned function is called.
   */
  #startWebhooks({ webhooks }: Engine): (() => void) | undefined {
    const { clock, settings } = this.#deps;
    let hosts = (settings?.config ?? this.#config).webhookHosts;
    webhooks.start(createWebhookSender(hosts, clock));
    return settings?.onChange(({ webhookHosts }) => {
      if (isDeepStrictEqual(webhookHosts, hosts)) return;
      hosts = webhookHosts;
      webhooks.start(createWebhookSender(hosts, clock));
    });
  }

  async #serve(
    engine: Engine,
    resp: ServeShardOptions["resp"],
    node?: RunningClusterNode,
  ): Promise<RunningShardServices> {
    const { shard: own, linksDir } = this.#processInfo;
    const { cluster } = this.#config;
    const onFault = (err: unknown): void => this.#deps.log.error({ err }, "A link failed");
    const addressOf = (shard: number): string => `${linksDir}/${shard}`;
    const transport = node?.process?.linkParts ?? { network: new RealNetwork(), addressOf };
    const address = this.#shardAddress;
    const host = cluster && address && reachableHost(address.host, cluster.advertise);
    const { grpc } = this.#processInfo.ports;
    const grpcAddress = cluster && grpc && reachableAddress(grpc, cluster.advertise);
    const links = { own, ...transport, onFault, grpcAddress, isNode: cluster !== undefined };
    const served = await serveShard(engine, { links, resp, address, host });
    this.#shardPort = served.port;
    if (cluster === undefined) return served;
    const { staleReads, close } = this.#serveReplica(engine, resp.clients);
    return { ...served, staleReads, drain: () => served.drain().finally(close) };
  }

  get #shardAddress(): ListenAddress | undefined {
    const { resp, shardPorts } = this.#config;
    if (resp === undefined || shardPorts === "off") return undefined;
    const first = shardPorts === "auto" ? resp.port && resp.port + 1 : shardPorts;
    return { host: resp.host, port: this.#shardPort ?? (first && first + this.#processInfo.shard) };
  }

  /**
   * Stops serving clients. Resolves when the shard may close: when no other process needs it any
   * more or, in a cluster, when all processes wait for its next leader.
   */
  async #drain(served: RunningShardServices, listeners: Promise<unknown>): Promise<void> {
    void sendToSupervisor({ kind: "serving", isOn: false });
    await Promise.all([listeners, served.drain()]);
    if (this.#config.cluster !== undefined) return served.shards.prepareHandover();
    // If no drain was requested, the process is stopping because its start failed.
    if (!this.#commands.has("drain")) return;
    await served.shards.reportLogEnd();
    await sendToSupervisor({ kind: "drained" });
    await this.#awaitedCommand("close").promise;
  }

  #ready(line?: ServerReadyAnnouncement): Promise<void> {
    this.#deps.onStarted();
    return sendToSupervisor({ kind: "ready", line, shardPort: this.#shardPort });
  }

  #awaitedCommand(order: SupervisorCommand): Deferred {
    const known = this.#commands.get(order);
    if (known !== undefined) return known;
    let resolve = (): void => {};
    const promise = new Promise<void>((own) => (resolve = own));
    this.#commands.set(order, { promise, resolve });
    return { promise, resolve };
  }
}

interface Deferred {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
}
