/**
 * Runs a server as a node of a cluster. The node's ports stay open across role changes. On the
 * leader, a full Server with the database is behind them. On a follower, the Server forwards the
 * requests that it may not serve itself.
 */
import { must } from "../base/assert.ts";
import type { Capability } from "../base/capabilities.ts";
import { CronosError } from "../base/errors.ts";
import type { ReplicaAssignment } from "../cluster/assignment.ts";
import type { ClientAddresses, ClusterView, NodeView, NodeRole } from "../cluster/cluster-view.ts";
import { HANDOVER_GRACE_MS, leaderWaitTimeoutMs } from "../cluster/deadlines.ts";
import { findShardMissingOnNode, shardCountOf } from "../cluster/roster.ts";
import type { Engine } from "../engine/engine.ts";
import { openNode } from "../engine/open/open-node.ts";
import type { RunningClusterNode, OpenNodeOptions } from "../engine/open/open-node.ts";
import { sleep, awaitWithTimeout } from "../ports/sleep.ts";
import { requiredShardProcessCount } from "../sharding/placement/plan.ts";
import { clusterJoinOptions } from "./cluster-join-options.ts";
import type { LeaderConnector } from "../protocols/leader-connector.ts";
import { standaloneClusterView } from "../protocols/http/route.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";
import { LeaderConnectionProxy } from "./leader-connection-proxy.ts";
import { ClusterNodePorts } from "./node-ports.ts";
import type { StaleReadServerFactory, StaleReadServer } from "./processes/served-replica.ts";
import { reachableAddress } from "./reachable-address.ts";
import { sendPoints } from "./send-points.ts";
import { ServerBackupService } from "./server-backups.ts";
import { Server } from "./server.ts";
import type {
  MultiShardServices,
  ListenerDependencies,
  ServerReadyAnnouncement,
  ServerDependencies,
} from "./server.ts";

type Follow = NonNullable<OpenNodeOptions["follow"]>;

const pausedText =
  "Node has stopped serving: its lease was not renewed in time. The NATS servers are unreachable " +
  "or slow";
const cutOffText = "This node is cut off from the cluster: use another node";

export interface ClusterServerOptions {
  readonly config: ServerConfig;
  readonly cluster: ClusterConfig;
  readonly parts: ServerDependencies;
  /** The timeout for reaching the NATS servers at startup. */
  readonly patienceMs?: number;
  /** Called once, when the node starts to serve clients. */
  readonly onReady: (line: ServerReadyAnnouncement) => void;
  /**
   * The sharding hooks. They are set in the meta shard's process if the node has a process per
   * shard.
   */
  readonly shards?: NodeShardHooks;
}

export interface NodeShardHooks {
  readonly sharedPort: MultiShardServices["sharedPort"];
  /** Connects the engine to the other shards when this node becomes the leader. */
  join(
    engine: Engine,
    context: ListenerDependencies,
    node: RunningClusterNode,
  ): Promise<MultiShardServices>;
  /** Called when this node becomes a follower. Returns a function that stops following. */
  follow(engine: Engine, announced: () => ReplicaAssignment | undefined): () => void;
  readonly serveCopy: StaleReadServerFactory;
}

export class ClusterServer {
  readonly #options: ClusterServerOptions;
  readonly #ports: ClusterNodePorts;
  readonly #routes: LeaderConnectionProxy;
  readonly #node: Promise<RunningClusterNode>;
  readonly #backups: ServerBackupService;
  #opened: RunningClusterNode | undefined;
  /** The engine that was opened most recently. */
  #engine: Engine | undefined;
  /** The number of shards, as last read from the local copy of the database. */
  #storedShardCount = 1;
  #isReady = false;
  #isStopping = false;
  #isCutOff = false;
  #hasFollowedAll = false;
  #onFollowing: () => void = () => {};

  private constructor(options: ClusterServerOptions, ports: ClusterNodePorts) {
    this.#options = options;
    this.#ports = ports;
    this.#node = this.#open();
    this.#node.then(
      (node) => {
        this.#opened = node;
        ports.handover = () => ({ isOn: node.mayResumeClients, isStaying: !this.#isStopping });
      },
      () => undefined,
    );
    const toBackUp = this.#node.then(({ holdLog, holdLogOf, flush }) => {
      return { holdLog, holdLogOf, flush, countShards: () => this.#countShards() };
    });
    toBackUp.catch(() => undefined);
    this.#backups = new ServerBackupService(options.config.dataDir, options.parts, toBackUp);
    this.#routes = new LeaderConnectionProxy({
      clock: options.parts.clock,
      node: this.#node,
      cluster: this.#cluster,
      waitMs: leaderWaitTimeoutMs(options.cluster.deadlines),
      refusal: () => this.#refusal(),
    });
  }

  /** Opens the ports and joins the cluster as a follower. Rejects with a CronosError. */
  static async start(options: ClusterServerOptions): Promise<ClusterServer> {
    const { config, parts, shards } = options;
    const ports = await ClusterNodePorts.open(config, parts.clock, (name) => {
      return shards?.sharedPort(name) ?? (name === "http" ? parts.probes?.openPort : undefined);
    });
    const server = new ClusterServer(options, ports);
    try {
      await server.#node;
    } catch (error) {
      await ports.close();
      throw error;
    }
    return server;
  }

  supports(name: Capability): boolean {
    return this.#opened?.process?.linkParts.capabilities?.supports(name) !== false;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    const node = await this.#node;
    const backupsStopped = this.#backups.stop();
    if (await this.retire()) await sleep(this.#options.parts.clock, HANDOVER_GRACE_MS);
    const closed = this.#ports.close();
    await Promise.all([backupsStopped, node.close()]);
    // Drop the remaining connections, because a client that stays connected would keep the port
    // open.
    this.#ports.dropConnections();
    await closed;
  }

  /**
   * Gives up leadership, as the first step of stop(), and returns whether another node took over.
   * The ports stay open meanwhile: clients treat this node as the leader until another node leads,
   * and MongoDB's drivers do not retry an operation whose connection is refused.
   */
  async retire(): Promise<boolean> {
    // The role change would end the backup without its last increment.
    await this.#backups.continuous.stop();
    const hasHandedOver = await this.#handOver();
    await this.#backups.continuous.finish();
    return hasHandedOver;
  }

  async #handOver(): Promise<boolean> {
    this.#isStopping = true;
    const node = await this.#node;
    const { clock } = this.#options.parts;
    const following = new Promise<void>((resolve) => (this.#onFollowing = resolve));
    if (!(await node.retire()) || node.leader === undefined) return false;
    await awaitWithTimeout(clock, this.#options.cluster.deadlines.timeoutMs, following);
    return true;
  }

  #refusal(): string | undefined {
    if (this.#isCutOff) return cutOffText;
    return this.#isStopping ? "This node is stopping, and there is no leader" : undefined;
  }

  readonly #cluster = (): ClusterView => {
    const node = this.#options.config.engine.nodeId;
    const view = this.#opened?.view ?? { ...standaloneClusterView, node };
    const replicas = this.#opened?.process?.roster.replicas;
    if (replicas === undefined) return view;
    // Show a follower that lacks a shard as "joining": operators check the role before stopping a
    // node.
    const nodes = view.nodes.map((each): NodeView => {
      const lacks = findShardMissingOnNode(replicas, each.name, this.#assignment) !== undefined;
      return lacks && each.role === "following" ? { ...each, role: "joining" } : each;
    });
    return { ...view, nodes };
  };

  #open(): Promise<RunningClusterNode> {
    const {
      config,
      cluster,
      patienceMs,
      parts: { clock, log, leaseProgram },
    } = this.#options;
    const shardCount = (): number => this.#knownShards();
    return openNode(config.dataDir, {
      patienceMs,
      clock,
      settings: config.engine,
      place: { ...clusterJoinOptions(config, cluster), leaseProgram, shardCount },
      deadlines: cluster.deadlines,
      isShard: this.#options.shards !== undefined,
      shardsOnDisk: config.processCount,
      warn: (message) => log.warn({}, message),
      info: (message) => log.info({}, message),
      addresses: this.#addresses(),
      lead: (open) => this.#lead(open),
      follow: (open, rows) => this.#follow(open, rows),
      onStream: (port, stream) => this.#ports.acceptRelayed(port, stream),
      onRole: (role) => this.#onRoleChange(role),
      onPause: (isPaused) => log.warn({}, isPaused ? pausedText : "Node has resumed serving"),
      onCutOff: (isCutOff) => this.#onContactChange(!isCutOff),
      onError: ({ code, message }) => {
        log[code === "CORRUPTION" ? "error" : "warn"]({ code }, message);
      },
    });
  }

  #addresses(): ClientAddresses {
    const { advertise } = this.#options.cluster;
    const names = ["grpc", "http", "resp", "mongo"] as const;
    const entries = names.flatMap((name) => {
      const address = this.#ports.address(name);
      if (address === undefined) return [];
      const known = name === "mongo" ? this.#options.config.mongoPublicAddress : undefined;
      return [[name, known ?? reachableAddress(address, advertise)]];
    });
    return Object.fromEntries(entries) as ClientAddresses;
  }

  async #lead(open: Parameters<OpenNodeOptions["lead"]>[0]) {
    const { config, parts, shards } = this.#options;
    let engine: Engine | undefined;
    const server = await Server.start(config, {
      ...parts,
      isTakeover: parts.isTakeover === true || this.#opened?.hasHadLeader === true,
      join: shards && (async (context) => shards.join(must(engine), context, await this.#node)),
      node: {
        openPort: (name) => this.#ports.opener(name, true),
        isRoleChange: this.#isReady,
        closeReason: () =>
          this.#isStopping ? "The server is stopping" : "This node is no longer the leader",
        cluster: this.#cluster,
        transfer: async (to) => (await this.#node).transfer(to, false),
        brokers: async () => (await this.#node).report(),
        verify: async (after) => (await this.#node).verify(after),
        backups: this.#backups,
      },
      openEngine: async (_, reports) => {
        this.#engine = engine = await open({ ...reports, sendPoints });
        if (shards !== undefined || this.#shardCount === 1) return engine;
        await engine.close();
        throw this.#missingProcessesError();
      },
    });
    this.#ready(server);
    return { close: () => server.stop() };
  }

  async #follow(...[open, { isEmpty = false }]: Parameters<Follow>) {
    const { config, parts, shards } = this.#options;
    let engine: Engine | undefined;
    let copy: StaleReadServer | undefined;
    const refresh: LeaderConnector["refresh"] = (what) => must(engine).refresh(what);
    const isPartial = (): boolean => {
      refresh("keys");
      this.#storedShardCount = this.#shardCount;
      return this.#storedShardCount > 1;
    };
    const showAll = async (): Promise<boolean> => {
      try {
        await refresh("all");
        return !isEmpty && (!isPartial() || (await copy?.show()) === true);
      } catch {
        // The leader can answer what this node cannot read.
        return false;
      }
    };
    const server = await Server.start(config, {
      ...parts,
      node: {
        openPort: (name) => this.#ports.opener(name, false),
        isRoleChange: this.#isReady,
        cluster: this.#cluster,
        transfer: async (to) => (await this.#node).transfer(to),
        brokers: async () => (await this.#node).report(),
        verify: async (after) => (await this.#node).verify(after),
        backups: this.#backups,
        notReady: () => this.#unusableData() ?? this.#unfollowedShard(),
        leader: (name) =>
          this.#routes.to(
            name,
            { refresh, refreshAllShards: showAll, hasRows: !isEmpty },
            isPartial,
          ),
        staleReads: () => copy?.staleReads,
      },
      openEngine: async (_, reports) => {
        this.#engine = engine = open(reports);
        if (!isEmpty) copy = shards?.serveCopy(engine);
        return engine;
      },
    });
    const stopFollowing = shards?.follow(must(engine), () => this.#assignment);
    if (shards === undefined && isPartial())
      parts.log.warn({}, this.#missingProcessesError().message);
    this.#ready(server);
    this.#onFollowing();
    return {
      close: () => {
        stopFollowing?.();
        engine?.stopLongRefreshes();
        this.#routes.drain();
        return server.stop();
      },
    };
  }

  /**
   * Returns why the node is not ready if it has no usable copy of the data. It could forward clients,
   * but a rollout stops the next node once this one is ready, and that node may have the only copy.
   */
  #unusableData(): string | undefined {
    const role = this.#opened?.view.nodes.find(({ name }) => {
      return name === this.#options.config.engine.nodeId;
    })?.role;
    if (role === "diverged") return "This node has records that the NATS servers have lost";
    const lacksData = role === "joining" || this.#opened?.isCatchingUp === true;
    return lacksData ? "This node is joining, and does not have the data yet" : undefined;
  }

  get #assignment(): ReplicaAssignment | undefined {
    return this.#opened?.process?.assignment;
  }

  /**
   * Returns why the node is not ready if it lacks a replica. Once ready, a node stays ready while a
   * replica moves to it, because after a failure that may apply to every node.
   */
  #unfollowedShard(): string | undefined {
    const replicas = this.#opened?.process?.roster.replicas ?? [];
    if (this.#hasFollowedAll && this.#assignment?.replicas !== undefined) return undefined;
    const shard = findShardMissingOnNode(
      replicas,
      this.#options.config.engine.nodeId,
      this.#assignment,
    );
    this.#hasFollowedAll = shard === undefined && this.#assignment !== undefined;
    return shard === undefined ? undefined : `This node does not follow shard ${shard} yet`;
  }

  get #shardCount(): number {
    return this.#engine === undefined
      ? 1
      : requiredShardProcessCount(this.#engine.shardParts.shard.tip);
  }

  /**
   * Returns the number of shards. A node without shard processes knows it only from the database.
   */
  #knownShards(): number {
    const replicas = this.#opened?.process?.roster.replicas;
    return replicas === undefined ? this.#storedShardCount : shardCountOf(replicas);
  }

  /** Returns the current number of shards, after catching up with the leader if there is one. */
  async #countShards(): Promise<number> {
    await (await this.#node).catchUp().catch(() => undefined);
    this.#engine?.refresh("keys");
    if (this.#options.shards === undefined && this.#shardCount > 1)
      throw this.#missingProcessesError();
    return this.#shardCount;
  }

  #missingProcessesError(): CronosError {
    const count = this.#shardCount;
    const state = `The cluster has ${count} shards, so this node can only forward requests`;
    return new CronosError("INVALID_ARGUMENT", `${state}: start it with --processes ${count}`);
  }

  #ready({ readyLine }: Server): void {
    if (this.#isReady) return;
    this.#isReady = true;
    this.#options.onReady(readyLine);
  }

  #onContactChange(hasContact: boolean): void {
    this.#isCutOff = !hasContact;
    this.#ports.setWaitingAllowed(hasContact);
    // Break the streams from other nodes, or closing listeners would wait for their unreachable
    // ends.
    if (!hasContact) this.#opened?.streams.destroyMatching(() => true);
    const lost = "Node is cut off from the cluster: it refuses clients, so that they use another";
    this.#options.parts.log.warn({}, hasContact ? "Node is no longer cut off" : lost);
  }

  #onRoleChange(role: NodeRole): void {
    const {
      config,
      parts: { clock, log },
    } = this.#options;
    log.info({ node: config.engine.nodeId, role }, `Node is ${role}`);
    this.#opened?.process?.roster.sendHeartbeat();
    if (role !== "stopped" || this.#isStopping) return;
    // The local data is in an unknown state, so crash and let a new process recover it.
    clock.soon(() => {
      throw new Error("Node could not shut down its leader role");
    });
  }
}
