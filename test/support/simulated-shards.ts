/**
 * A simulated sharded database. Each shard's process has its own disk and clock, and can be killed,
 * paused and isolated. Clients connect without real ports.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { hashSlotOfKey } from "../../src/base/crc16.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { openDirectory } from "../../src/engine/open/open.ts";
import type { PointSender } from "../../src/engine/series/standing/subscription-sender.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import type { CommandRelayChannel } from "../../src/protocols/mongo/command-relay-channel.ts";
import type { BalancerMode } from "../../src/sharding/placement/load-balancer.ts";
import type { ShardingRuntime } from "../../src/sharding/sharding-runtime.ts";
import { countAllKeys } from "../../src/models/keys/keys.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { SimulatedDisk } from "../../src/ports/simulated-disk.ts";
import { SimulatedNetwork } from "../../src/ports/simulated-network.ts";
import type { SimulatedHost } from "../../src/ports/simulated-network.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import type { ConnectionAcceptor, PortOpener } from "../../src/protocols/open-port.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { listenResp } from "../../src/protocols/resp/listen.ts";
import { serveShard } from "../../src/server/processes/serve-shard.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { NodeClock } from "./node-clock.ts";
import { PipeClient } from "./pipe-client.ts";
import { scatterGlobal } from "./scatter-global.ts";
import type { CrashKind } from "./simulated-node.ts";
import type { Disk } from "../../src/ports/disk.ts";
import type { RespShardRoutingService } from "../../src/protocols/resp/routing/routing.ts";

const SHARED_PORT = 5484;
/** The simulated time after which until() reports a hang. */
const TIMEOUT_MS = 120_000;

export interface SimulatedShardsOptions {
  /** The number of shard processes. */
  readonly count: number;
  /** The number of shards that initially own slots. By default all shards do. */
  readonly spread?: number;
  /** The mode of the load balancer. The default is "on". */
  readonly balancer?: BalancerMode;
  /** Like --change-history. The default is "shared". */
  readonly changeHistory?: "shared" | "home";
  /**
   * Whether the new topics and buckets of "global" go to the shards in turn instead of its home, so
   * that a test has data on all shards. The default is true.
   */
  readonly scattersGlobal?: boolean;
  readonly seed?: number;
  /** The maximum network delay. If it is 0, replies arrive without advancing the clock. */
  readonly delayMsMax?: number;
  readonly settings?: Partial<EngineSettings>;
  readonly sendPoints?: PointSender;
  /** Receives the metrics of all shards. */
  readonly metrics?: EngineMetrics;
}

/** The state of a shard that survives a restart of its process. */
export interface SimulatedShardStorage {
  disk: SimulatedDisk;
  readonly tree: MemoryTreeStorage;
}

export interface SimulatedShardProcess {
  readonly clock: NodeClock;
  readonly host: SimulatedHost;
  readonly ports: Map<number, ConnectionAcceptor>;
  readonly clients: PipeClient[];
  engine?: Engine;
  shards?: ShardingRuntime;
  routing?: RespShardRoutingService;
  relayLink?: CommandRelayChannel;
}

export class SimulatedShards {
  readonly time = new SimulatedClock();
  readonly random: SeededRandom;
  readonly storages: SimulatedShardStorage[];
  readonly processes: (SimulatedShardProcess | undefined)[] = [];
  readonly faults: unknown[] = [];
  readonly #plan: SimulatedShardsOptions;
  readonly #network: SimulatedNetwork;

  constructor(plan: SimulatedShardsOptions) {
    const random = new SeededRandom(plan.seed ?? 1);
    this.random = random;
    this.#plan = plan;
    const { delayMsMax = 0 } = plan;
    this.#network = new SimulatedNetwork({ clock: this.time, random, delayMsMax });
    this.storages = Array.from({ length: plan.count }, () => this.newStorage());
  }

  /** Starts the shards for one test. The test fails if any shard reports an internal fault. */
  static async start(t: TestContext, plan: SimulatedShardsOptions): Promise<SimulatedShards> {
    const all = new SimulatedShards(plan);
    t.after(() => {
      for (const shard of all.storages.keys()) all.kill(shard);
      // The test runner keeps this hook, so the disks of all seeds would add up.
      all.storages.length = 0;
      assert.deepEqual(all.faults, []);
    });
    for (const shard of all.storages.keys()) await all.until(all.open(shard));
    await all.spreadOver(plan.spread ?? plan.count);
    return all;
  }

  get doors(): number {
    return this.#plan.count;
  }

  newStorage(): SimulatedShardStorage {
    return { disk: new SimulatedDisk(this.random), tree: new MemoryTreeStorage() };
  }

  /** Copies a shard's log to new storage. The copy is complete unless the log was trimmed. */
  async copyOf(shard: number): Promise<SimulatedShardStorage> {
    const { disk } = must(this.storages[shard]);
    const copy = this.newStorage();
    await copy.disk.makeDirectory("data/records");
    for (const name of await disk.list("data/records")) {
      const path = `data/records/${name}`;
      const from = await disk.open(path, { mode: "read" });
      const to = await copy.disk.open(path, { mode: "write" });
      const bytes = Buffer.alloc(await from.size());
      await from.read(bytes, 0);
      await to.write([bytes], 0);
      await Promise.all([from.close(), to.close()]);
    }
    return copy;
  }

  /** Presents the disks of all shards as a single disk with a server's directory layout. */
  asOneDisk(): Disk {
    const placeOf = (path: string): readonly [SimulatedDisk, string] => {
      const [, shard = "0", rest = ""] = /^data(?:\/shards\/(\d+))?(.*)$/.exec(path) ?? [];
      return [
        must(this.storages[Number(shard)]).disk,
        `data${rest.replace("/restoring", "/records")}`,
      ];
    };
    const further = [...this.storages.keys()].slice(1).map(String);
    const get =
      (_: object, method: keyof Disk) =>
      (path: string, ...rest: unknown[]): unknown => {
        if (path === "data/shards") return Promise.resolve(method === "list" ? further : true);
        // A simulated disk cannot rename directories, so the log is restored in place.
        if (method === "rename" && path.endsWith("/restoring")) return Promise.resolve();
        const [disk, own] = placeOf(path);
        const others = method === "rename" ? [placeOf(String(rest[0]))[1]] : rest;
        return Reflect.apply(disk[method], disk, [own, ...others]);
      };
    return new Proxy({}, { get }) as Disk;
  }

  engine(shard: number): Engine {
    return must(this.processes[shard]?.engine);
  }

  shards(shard: number): ShardingRuntime {
    return must(this.processes[shard]?.shards);
  }

  /** Starts a shard's process and resolves when it is ready. Never resolves if it is killed. */
  async open(own: number): Promise<void> {
    const clock = new NodeClock(this.time);
    const life: SimulatedShardProcess = {
      clock,
      host: this.#network.host(),
      ports: new Map(),
      clients: [],
    };
    this.processes[own] = life;
    const { disk, tree } = must(this.storages[own]);
    const openBaseTree = async () => openMemoryTree(tree);
    const { settings = {}, sendPoints, metrics = noMetrics } = this.#plan;
    const options = {
      settings,
      metrics,
      warn: () => {},
      isShard: true,
      ...(sendPoints && { sendPoints }),
    };
    const parts = { clock, disk, random: this.random, openBaseTree };
    const engine = await openDirectory("data", parts, options);
    const onFault = (fault: unknown): void => {
      if (this.processes[own] === life) this.faults.push(fault);
    };
    const openPort: PortOpener = async (address, acceptor) => {
      life.ports.set(address.port, acceptor);
      return { ...address, close: async () => {} };
    };
    const { limits, users } = engine;
    const about = { nodeName: "node-1", memoryBytes: () => 1024, onFault, openPort };
    const resp = {
      ...about,
      engine,
      clock,
      limits,
      clients: new ClientRegistry(clock, users, limits),
    };
    const links = { own, network: life.host, addressOf: String, onFault };
    const address = { host: "127.0.0.1", port: SHARED_PORT + 1 + own };
    limits.start();
    const { routing, shards, relayLink } = await serveShard(engine, { links, resp, address });
    shards.loadBalancer.mode = () => this.#plan.balancer ?? "on";
    if (this.#plan.changeHistory === "home") shards.documents.enableHomeHistories();
    if (this.#plan.scattersGlobal !== false) scatterGlobal(shards);
    await listenResp({ ...resp, ...address, port: SHARED_PORT, routing, table: commandTable });
    Object.assign(life, { engine, shards, routing, relayLink });
  }

  kill(shard: number, death: CrashKind = "kill"): void {
    const life = this.processes[shard];
    const storage = must(this.storages[shard]);
    if (life === undefined) return;
    this.processes[shard] = undefined;
    life.clock.kill();
    life.host.die();
    storage.disk = death === "kill" ? storage.disk.kill() : storage.disk.crash();
    // Reopening the tree invalidates the dead process's handle.
    openMemoryTree(storage.tree);
    for (const client of life.clients) client.close();
  }

  async restart(shard: number, death: CrashKind = "kill"): Promise<void> {
    this.kill(shard, death);
    await this.until(this.open(shard));
    await this.time.advance(100);
  }

  spreadOver(count: number): Promise<void> {
    return this.until(this.shards(0).spreadOver(count));
  }

  /** Connects to the shared port or the shard's own. The client is closed if the shard is down. */
  connect(shard: number, port: "shared" | "own" = "shared"): PipeClient {
    const number = port === "shared" ? SHARED_PORT : SHARED_PORT + 1 + shard;
    const client = new PipeClient(number);
    const life = this.processes[shard];
    const acceptor = life?.ports.get(number);
    if (acceptor === undefined) client.close();
    else acceptor.acceptRelayed(client.socket);
    life?.clients.push(client);
    return client;
  }

  /** Returns the nth key with the given prefix that hashes to the shard. */
  keyOn(shard: number, prefix = "k", nth = 0): string {
    const { map } = this.shards(0).routes;
    for (let number = 0, left = nth; ; number++) {
      const key = `${prefix}${number}`;
      if (map.ownerOf(hashSlotOfKey(Buffer.from(key))) === shard && left-- === 0) return key;
    }
  }

  /** Returns one key for each shard. */
  keys(prefix = "k"): [string, string, string, ...string[]] {
    const { shards } = this.shards(0).routes.map;
    return shards.map((shard) => this.keyOn(shard, prefix)) as [string, string, string];
  }

  /** Returns the number of keys on each shard. */
  keyCounts(): number[] {
    return [...this.storages.keys()].map((shard) => {
      return countAllKeys(this.engine(shard).shardParts.shard.tip);
    });
  }

  /** Advances simulated time until the promise settles. */
  async until<T>(promise: Promise<T>, stepMs = 5): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    const end = this.time.monotonic() + TIMEOUT_MS;
    const isOver = (): boolean => isSettled || this.time.monotonic() > end;
    while (!isOver()) await this.time.advance(stepMs);
    assert.ok(isSettled, "It hangs");
    return promise;
  }

  /** Completes all pending work that does not need time to pass. */
  async settle(): Promise<void> {
    for (let turns = 0; turns < 12; turns++) await this.time.advance(0);
  }

  /** Reports whether the promise is still pending after settle(). */
  async isPending(promise: Promise<unknown>): Promise<boolean> {
    const waiting = Symbol("waiting");
    const settled = promise.catch(() => {});
    return (await Promise.race([settled, this.settle().then(() => waiting)])) === waiting;
  }
}
