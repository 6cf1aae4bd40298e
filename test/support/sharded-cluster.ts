/**
 * A sharded cluster in simulated time. Each node has a simulated process per replica, assembled
 * from the same components as in a server. Processes can be killed, paused and isolated.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { nodeStoresShard } from "../../src/cluster/assignment.ts";
import { ClusterNode } from "../../src/cluster/cluster-node.ts";
import type { RowCopyProgress } from "../../src/cluster/copy-rows.ts";
import type { ClusterNodeOptions } from "../../src/cluster/node-options.ts";
import { ReplicaPeerEndpoint } from "../../src/cluster/replica-peer-endpoint.ts";
import { replicaPeerName } from "../../src/cluster/roster.ts";
import { shardNumbers, META_SHARD } from "../../src/cluster/slot-map.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { LeaderReconciler } from "../../src/sharding/leader-reconciler.ts";
import { ReplicaReconciler } from "../../src/sharding/replica-reconciler.ts";
import { ShardAdminService } from "../../src/sharding/shard-admin-service.ts";
import type { RecordIdentity } from "../../src/log/jetstream/local-history.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import type { ConnectionAcceptor, PortOpener } from "../../src/protocols/open-port.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { listenResp } from "../../src/protocols/resp/listen.ts";
import { serveShard } from "../../src/server/processes/serve-shard.ts";
import { createShardLeaderHandle } from "../../src/server/processes/shard-node.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { memoryStateFile } from "./memory-state-file.ts";
import { NodeClock } from "./node-clock.ts";
import { PipeClient } from "./pipe-client.ts";
import { scatterGlobal } from "./scatter-global.ts";
import { SimulatedNetwork } from "./simulated-peers.ts";
import { noFaults, SimulatedStream } from "./simulated-stream.ts";
import type { SimulatedStreamConnection } from "./simulated-stream.ts";

const PORT = 5484;
const TIMEOUT_MS = 120_000;
export const REPLACE_AFTER_MS = 8_000;
const ordinary = { ...noFaults, delayMsMax: 4 };
const cutOff = { ...noFaults, lostMessage: 1, noAnswerToRead: 1 };

/** The streams and the network that all replicas of one shard share. */
interface ShardParts {
  readonly log: SimulatedStream;
  readonly leases: SimulatedStream;
  readonly peers: SimulatedNetwork;
}

interface Serving {
  readonly engine: Engine;
  readonly acceptor: ConnectionAcceptor;
  readonly control: ShardAdminService | undefined;
}

export interface ClusterShape {
  readonly shards?: number;
  readonly seed?: number;
  readonly nodes?: number;
  /** The number of replicas per shard. By default every node has one. */
  readonly replicas?: number;
  /** The zones, which are assigned to the nodes round-robin. */
  readonly zones?: readonly string[];
}

export class Replica {
  readonly shard: number;
  readonly name: string;
  clock: NodeClock;
  /** The cluster node, or undefined while the process is not running. */
  node: ClusterNode | undefined;
  process: ReplicaPeerEndpoint | undefined;
  serving: Serving | undefined;
  hasDirectory = false;
  readonly #world: ShardedCluster;
  #storage = new MemoryTreeStorage();
  readonly #clients: PipeClient[] = [];
  #place: RowCopyProgress | undefined;
  #history = memoryStateFile<RecordIdentity>();
  #connections: SimulatedStreamConnection[] = [];

  constructor(world: ShardedCluster, shard: number, name: string) {
    this.#world = world;
    this.shard = shard;
    this.name = name;
    this.clock = new NodeClock(world.time);
  }

  async start(): Promise<void> {
    const { time, random, parts, everybody } = this.#world;
    const { shard, name } = this;
    this.hasDirectory = true;
    const own = must(parts[shard]);
    const clock = (this.clock = new NodeClock(time));
    const log = own.log.connect({ clock, random, faults: ordinary });
    const leases = own.leases.connect({ clock, random, faults: ordinary });
    this.#connections = [log, leases];
    const copyPlace = {
      read: async () => this.#place,
      write: async (place: RowCopyProgress) => void (this.#place = place),
      remove: async () => void (this.#place = undefined),
    };
    const node = await ClusterNode.start({
      name,
      clock,
      random,
      log,
      leases,
      peers: own.peers.connect(name, clock),
      base: openMemoryTree(this.#storage),
      copyPlace,
      historyFile: this.#history,
      setAside: async () => assert.fail("No record was lost"),
      memtableBytesMax: 64_000,
      lead: (...opened) => this.#lead(clock, ...opened),
      onRole: (role) => {
        if (role === "joining") this.#world.counts.copies++;
        this.process?.roster.sendHeartbeat();
      },
    });
    const peers = everybody.connect(replicaPeerName({ shard, node: name }), clock);
    this.node = node;
    const onSurplus = (): void => void clock.after(50, () => this.#remove());
    const about = { shard, name, zone: this.#world.zoneOf(name), onSurplus };
    this.process = new ReplicaPeerEndpoint({ ...about, node, peers, clock, random });
  }

  /** Deletes this replica as the supervisor would. Records a fault if too few copies remain. */
  #remove(): void {
    const { faults, counts } = this.#world;
    const others = this.#world.replicas.filter((each) => {
      if (each === this || each.shard !== this.shard || !each.hasDirectory) return false;
      return each.#place?.next === undefined && each.node?.index !== 0;
    });
    if (others.length < (this.process?.assignment?.replicas ?? 0)) {
      faults.push(`${this.name} removed shard ${this.shard}, leaving ${others.length} replicas`);
    }
    this.kill();
    counts.removals++;
    this.hasDirectory = false;
    this.#storage = new MemoryTreeStorage();
    this.#history = memoryStateFile<RecordIdentity>();
    this.#place = undefined;
  }

  /** Isolates the process from NATS and from all other processes, or reconnects it. */
  set isCutOff(isCutOff: boolean) {
    const { parts, everybody } = this.#world;
    const change = isCutOff ? "add" : "delete";
    this.hasServers = !isCutOff;
    must(parts[this.shard]).peers.cutOff[change](this.name);
    everybody.cutOff[change](replicaPeerName({ shard: this.shard, node: this.name }));
  }

  kill(): void {
    this.clock.kill();
    for (const connection of this.#connections) connection.isGone = true;
    for (const client of this.#clients.splice(0)) client.close();
    this.node = this.process = this.serving = undefined;
    openMemoryTree(this.#storage);
  }

  /** Sets whether the process can reach NATS. Its links to other processes are not affected. */
  set hasServers(hasServers: boolean) {
    for (const connection of this.#connections) connection.faults = hasServers ? ordinary : cutOff;
  }

  /** Connects a client, which is closed immediately if this process is not serving. */
  connect(): PipeClient {
    const client = new PipeClient(PORT);
    if (this.serving === undefined) client.close();
    else this.serving.acceptor.acceptRelayed(client.socket);
    this.#clients.push(client);
    return client;
  }

  async #lead(clock: NodeClock, ...[log, leading]: Parameters<ClusterNodeOptions["lead"]>) {
    const { random, faults } = this.#world;
    const engine = await Engine.start({
      log,
      base: leading.replica.base,
      leading,
      clock,
      random,
      settings: resolveEngineSettings({ memtableBytes: 64_000 }),
      metrics: noMetrics,
      warn: () => {},
      release: async () => {},
      freeBytes: async () => 0,
    });
    const onFault = (fault: unknown): void => void (this.clock === clock && faults.push(fault));
    return createShardLeaderHandle(engine, this.#serve(engine, clock, onFault), onFault);
  }

  async #serve(engine: Engine, clock: NodeClock, onFault: (fault: unknown) => void) {
    const process = must(this.process);
    const { limits, users } = engine;
    const about = { nodeName: this.name, memoryBytes: () => 1024, onFault };
    const resp = {
      ...about,
      engine,
      clock,
      limits,
      clients: new ClientRegistry(clock, users, limits),
    };
    const links = { own: this.shard, ...process.linkParts, onFault };
    const served = await serveShard(engine, {
      links: { ...links, isNode: true },
      resp,
      address: undefined,
    });
    scatterGlobal(served.shards);
    const { shards, routing } = served;
    const leaders =
      this.shard === META_SHARD ? new LeaderReconciler(shards, process, clock) : undefined;
    if (leaders !== undefined) void shards.balancer.whenReached();
    const keeping = { shards, process, clock, replaceAfterMs: REPLACE_AFTER_MS, info: () => {} };
    const warn = (message: string): void => void this.#world.replicaWarnings.push(message);
    const replicas = leaders && new ReplicaReconciler({ ...keeping, leaders, warn });
    const openPort: PortOpener = async (address, acceptor) => {
      const control = leaders && new ShardAdminService({ shards, leaders, replicas });
      if (this.clock === clock) this.serving = { engine, acceptor, control };
      return { ...address, close: async () => void (this.serving = undefined) };
    };
    const place = { host: "127.0.0.1", port: PORT, openPort };
    const listener = await listenResp({ ...resp, ...place, routing, table: commandTable });
    return async () => {
      await Promise.all([listener.close(), served.drain()]);
      await shards.prepareHandover();
    };
  }
}

export class ShardedCluster {
  readonly time = new SimulatedClock();
  readonly random: SeededRandom;
  readonly parts: readonly ShardParts[];
  readonly everybody: SimulatedNetwork;
  readonly replicas: readonly Replica[];
  readonly faults: unknown[] = [];
  readonly replicaWarnings: string[] = [];
  readonly counts = { copies: 0, removals: 0 };
  /** The node names: n1, n2 and so on. */
  readonly names: readonly string[];
  readonly #zones: readonly string[];

  constructor({ shards = 3, seed = 1, nodes = 3, zones = [] }: ClusterShape) {
    this.names = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
    this.#zones = zones;
    const random = (this.random = new SeededRandom(seed));
    this.everybody = new SimulatedNetwork(random, 2);
    this.parts = shardNumbers(shards).map(() => {
      const log = new SimulatedStream();
      const leases = new SimulatedStream();
      return { log, leases, peers: new SimulatedNetwork(random) };
    });
    this.replicas = this.names.flatMap((name) => {
      return shardNumbers(shards).map((shard) => new Replica(this, shard, name));
    });
  }

  /** Starts a cluster for one test and waits until slots and replicas are distributed. */
  static async start(t: TestContext, shape: ClusterShape = {}): Promise<ShardedCluster> {
    const all = new ShardedCluster(shape);
    t.after(() => {
      for (const replica of all.replicas) replica.kill();
      assert.deepEqual(all.faults, []);
    });
    const count = shape.replicas;
    for (const replica of all.replicas) {
      if (count === undefined || replica.shard === META_SHARD) await replica.start();
    }
    if (count !== undefined) {
      await all.change({ kind: "set replicas", count });
      await all.time.advance(1_000);
    }
    all.#supervise();
    await all.change({ kind: "add shards", count: all.doors - 1 });
    return all;
  }

  /** Starts the replicas that are newly assigned to running nodes. */
  #supervise(): void {
    for (const { name, process, clock } of this.replicas.filter(
      ({ shard }) => shard === META_SHARD,
    )) {
      const assignment = clock.isPaused ? undefined : process?.assignment;
      for (const each of this.replicas) {
        if (assignment === undefined || each.name !== name || each.hasDirectory) continue;
        if (nodeStoresShard(assignment, each.shard, name)) void each.start();
      }
    }
    this.time.after(250, () => this.#supervise());
  }

  zoneOf(node: string): string | undefined {
    return this.#zones[this.names.indexOf(node) % this.#zones.length];
  }

  /** Returns the replicas that a node has on its disk. */
  storedOn(node: string): Replica[] {
    return this.replicas.filter(({ name, hasDirectory }) => name === node && hasDirectory);
  }

  /** Returns the names of the nodes that are running a replica of the shard. */
  nodesOf(shard: number): string[] {
    return this.replicas.flatMap((each) => (each.shard === shard && each.node ? each.name : []));
  }

  get doors(): number {
    return this.parts.length;
  }

  /** Returns the replica that serves the shard and holds its lease. */
  leaderOf(shard: number): Replica | undefined {
    return this.replicas.find((each) => {
      return (
        each.shard === shard && each.serving && each.node?.isServingLeader && !each.clock.isPaused
      );
    });
  }

  get leaders(): (string | undefined)[] {
    return shardNumbers(this.doors).map((shard) => this.leaderOf(shard)?.name);
  }

  /** Connects to a random replica that accepts clients, which may be a deposed leader. */
  connect(shard: number): PipeClient {
    const own = this.replicas.filter((each) => each.shard === shard && each.serving !== undefined);
    return (own[this.random.below(own.length || 1)] ?? must(this.replicas[shard])).connect();
  }

  async control(): Promise<ShardAdminService> {
    await this.when(() => this.leaderOf(META_SHARD) !== undefined);
    return must(this.leaderOf(META_SHARD)?.serving?.control);
  }

  /** Applies a change to the cluster and waits until it is complete. */
  async change(change: Parameters<ShardAdminService["change"]>[0]): Promise<void> {
    await this.until((await this.control()).change(change));
    await this.settled();
  }

  /** Waits until all shards are up and no move is running. */
  async settled(): Promise<void> {
    for (const end = this.time.monotonic() + TIMEOUT_MS; ; await this.time.advance(500)) {
      const status = await this.until((await this.control()).status());
      if (!status.isMoving && status.shards.every(({ isUp }) => isUp)) return;
      assert.ok(this.time.monotonic() < end, JSON.stringify(status));
    }
  }

  async when(isSo: () => boolean): Promise<void> {
    for (const end = this.time.monotonic() + TIMEOUT_MS; !isSo(); await this.time.advance(20)) {
      assert.ok(this.time.monotonic() < end, `It hangs; leaders: ${String(this.leaders)}`);
    }
  }

  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    await this.when(() => isSettled);
    return promise;
  }
}
