/**
 * Three machines with a database each, and the servers of the log and the lease between them, in
 * one process on simulated time. Machines can be paused, cut off, killed, stopped in order, and
 * lose their disk.
 */
import assert from "node:assert/strict";
import { ClusterNode } from "../../src/cluster/cluster-node.ts";
import type { CopyPlace } from "../../src/cluster/copy-rows.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import { engineSettings } from "../../src/engine/common/settings.ts";
import type { RecordMark } from "../../src/log/jetstream/own-history.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import type { Replica } from "../../src/shard/replica.ts";
import type { Snapshot } from "../../src/store/base-tree.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { memoryStateFile } from "../support/memory-state-file.ts";
import { NodeClock } from "../support/node-clock.ts";
import { SimulatedNetwork } from "../support/simulated-peers.ts";
import { noFaults, SimulatedStream } from "../support/simulated-stream.ts";
import type { SimulatedStreamConnection, StreamFaults } from "../support/simulated-stream.ts";

/** A network as it is: no message is lost, but each takes some time. Servers do worse at times. */
export const ordinary: StreamFaults = { ...noFaults, delayMsMax: 8, stalledFeed: 0.002 };
/** Nothing arrives, nothing is answered. */
const cutOff: StreamFaults = { ...noFaults, lostMessage: 1, noAnswerToRead: 1 };
/** Messages are stored, but their sender never learns it. */
const unanswered: StreamFaults = { ...ordinary, lostAnswer: 1, noAnswerToRead: 1 };

/** What is left of the network of a machine. */
export const partialNetworks = ["sends", "receives", "reaches nodes", "reaches streams"] as const;
export type PartialNetwork = (typeof partialNetworks)[number];

const settings: Partial<EngineSettings> = {
  partitionCount: 2,
  ackTimeoutMs: 20_000,
  maxRetries: 1_000,
  retryBackoffMs: 500,
  memtableBytes: 4_000,
};

function emptyDisk() {
  const rows = new MemoryTreeStorage();
  return { rows, place: memoryStateFile<CopyPlace>(), history: memoryStateFile<RecordMark>() };
}

/** One machine: what outlives its processes, and the process that runs. */
export class Machine {
  readonly name: string;
  readonly #world: ClusterWorld;
  readonly #offsetMs: number;
  disk = emptyDisk();
  /** The rows that it kept when it had diverged. */
  readonly setAside: string[][] = [];
  /** The newest record of the last of them. */
  markSetAside: RecordMark | undefined;
  /** ClusterWorld.lossCount when its process started, and when it last began to take over. */
  lossesAtStart = 0;
  lossesAtTakeover = 0;
  #connections: SimulatedStreamConnection[] = [];
  clock: NodeClock;
  node: ClusterNode | undefined;
  /** What serves while it leads, and the rows that it has. */
  engine: Engine | undefined;
  replica: Replica | undefined;
  /** Its node has found that it is cut off. */
  refusesClients = false;

  constructor(world: ClusterWorld, name: string, offsetMs: number) {
    this.name = name;
    this.#world = world;
    this.#offsetMs = offsetMs;
    this.clock = new NodeClock(world.time, offsetMs);
  }

  async start(): Promise<void> {
    const { time, random, network, log, leases, errors } = this.#world;
    const clock = new NodeClock(time, this.#offsetMs);
    this.clock = clock;
    this.refusesClients = false;
    this.lossesAtStart = this.#world.lossCount;
    const faults = ordinary;
    this.#connections = [log, leases].map((stream) => stream.connect({ clock, random, faults }));
    const [toLog, toLeases] = this.#connections as [
      SimulatedStreamConnection,
      SimulatedStreamConnection,
    ];
    const base = openMemoryTree(this.disk.rows);
    this.node = await ClusterNode.start({
      name: this.name,
      clock,
      random,
      log: toLog,
      leases: toLeases,
      peers: network.connect(this.name, clock),
      base,
      copyPlace: this.disk.place,
      historyFile: this.disk.history,
      setAside: async () => {
        this.markSetAside = await this.disk.history.read();
        return `aside-${this.setAside.push(rowsOf(base.snapshot()))}`;
      },
      memtableBytesMax: 4_000,
      lead: async (opened, leading) => {
        const engine = await Engine.start({
          log: opened,
          base: leading.replica.base,
          leading,
          clock,
          random,
          settings: engineSettings(settings),
          metrics: noMetrics,
          warn: () => {},
          release: async () => {},
          freeBytes: async () => 0,
        });
        if (this.clock === clock) {
          this.engine = engine;
          this.replica = leading.replica;
          this.#world.onLead(this, engine);
        }
        return {
          flush: () => engine.flush(),
          durableRows: () => engine.durableRows,
          close: async () => {
            if (this.engine === engine) this.engine = undefined;
            await engine.close();
          },
        };
      },
      onRole: (role) => {
        if (role === "taking over") this.lossesAtTakeover = this.#world.lossCount;
      },
      onCutOff: (isCutOff) => void (this.refusesClients = isCutOff),
      onError: (error) => errors.push(`${this.name}: ${error.code} ${error.message}`),
    });
  }

  /** kill -9. What the disk has stays. */
  kill(): void {
    this.clock.kill();
    for (const connection of this.#connections) connection.isGone = true;
    this.#connections = [];
    this.node = undefined;
    this.engine = undefined;
    openMemoryTree(this.disk.rows);
  }

  /** Ends the process in order. */
  async stop(): Promise<void> {
    await this.#world.until(this.node?.close());
    this.kill();
  }

  /** The rows as they are. */
  snapshot(): Snapshot {
    const { store } = this.replica ?? {};
    const view = this.engine === undefined ? this.node?.snapshot() : store?.snapshot(store.mark());
    assert.ok(view !== undefined, `${this.name} has rows`);
    return view;
  }

  /** Changes a row on the disk of a stopped machine, as a bug or a bad restore would. */
  async changeRow(key: string, value: string): Promise<void> {
    const tree = openMemoryTree(this.disk.rows);
    await tree.write([{ kind: "put", key, value: Buffer.from(value) }], tree.appliedIndex);
  }

  loseDisk(): void {
    assert.equal(this.node, undefined);
    this.disk = emptyDisk();
  }

  /** Of its connections to the streams, until it is started again. */
  set faults(faults: StreamFaults) {
    for (const connection of this.#connections) connection.faults = faults;
  }

  /** Whether the servers of log and lease answer it. */
  set hasServers(hasServers: boolean) {
    this.faults = hasServers ? ordinary : cutOff;
  }

  set isCutOff(isCutOff: boolean) {
    this.hasServers = !isCutOff;
    if (isCutOff) this.#world.network.cutOff.add(this.name);
    else this.#world.network.cutOff.delete(this.name);
  }

  /** Breaks all of its network but one part. Returns the function that repairs it. */
  keepOnly(part: PartialNetwork): () => void {
    const { cannotSend, cannotReceive } = this.#world.network;
    if (part === "receives" || part === "reaches streams") cannotSend.add(this.name);
    if (part === "sends" || part === "reaches streams") cannotReceive.add(this.name);
    // A stream only answers requests, so a machine that cannot send receives nothing from it.
    this.faults = part === "reaches streams" ? ordinary : part === "sends" ? unanswered : cutOff;
    return () => {
      cannotSend.delete(this.name);
      cannotReceive.delete(this.name);
      this.hasServers = true;
    };
  }
}

export class ClusterWorld {
  readonly time = new SimulatedClock();
  readonly random: SeededRandom;
  readonly log = new SimulatedStream();
  readonly leases = new SimulatedStream();
  readonly network: SimulatedNetwork;
  readonly machines: readonly Machine[];
  readonly errors: string[] = [];
  /** How often the log has lost messages or was replaced: see broker-losses.ts. */
  lossCount = 0;
  /** Called when a database is open on a machine. */
  onLead: (machine: Machine, engine: Engine) => void = () => {};

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.network = new SimulatedNetwork(this.random);
    // Their wall clocks differ by seconds; nothing may rest on them.
    this.machines = ["n1", "n2", "n3"].map((name, at) => new Machine(this, name, (at - 1) * 2_000));
  }

  static async start(seed = 1): Promise<ClusterWorld> {
    const world = new ClusterWorld(seed);
    for (const machine of world.machines) await machine.start();
    return world;
  }

  /** The machine that leads and may answer. */
  get leader(): Machine | undefined {
    return this.machines.find(({ node, clock }) => node?.answers === true && !clock.isPaused);
  }

  /** Moves time until what is awaited is there. */
  async until<T>(work: Promise<T> | undefined, msMax = 120_000): Promise<T | undefined> {
    const state = { isSettled: work === undefined };
    const settle = (): void => {
      state.isSettled = true;
    };
    work?.then(settle, settle);
    for (let ms = 0; !state.isSettled; ms += 20) {
      assert.ok(ms < msMax, `Not settled within ${msMax} simulated ms: ${this.errors.join("; ")}`);
      await this.time.advance(20);
    }
    return work;
  }

  /** Moves time until the condition holds. */
  async when<T>(condition: () => T | undefined | false, msMax = 60_000): Promise<T> {
    for (let ms = 0; ; ms += 50) {
      const value = condition();
      if (value !== undefined && value !== false) return value;
      assert.ok(ms < msMax, `Not so within ${msMax} simulated ms: ${this.errors.join("; ")}`);
      await this.time.advance(50);
    }
  }

  /** Every node that runs has the same rows, once nothing is on its way. */
  async assertEqual(): Promise<void> {
    const running = this.machines.filter(({ node }) => node !== undefined);
    await this.when(() => this.leader);
    let quietAt = -1;
    await this.when(() => {
      const indexes = new Set(running.map(({ node }) => node?.index ?? 0));
      const [index = 0] = indexes;
      const isQuiet = indexes.size === 1 && index === quietAt;
      quietAt = indexes.size === 1 ? index : -1;
      return isQuiet;
    });
    const rows = running.map((machine) => rowsOf(machine.snapshot()));
    for (const each of rows) assert.deepEqual(each, rows[0], `rows at record ${quietAt}`);
  }
}

/** All rows as text. */
function rowsOf(view: Snapshot): string[] {
  const rows = Array.from(view.range("", undefined), ([key, value]) => {
    return `${Buffer.from(key, "latin1").toString("hex")} ${Buffer.from(value).toString("hex")}`;
  });
  view.release();
  return rows;
}
