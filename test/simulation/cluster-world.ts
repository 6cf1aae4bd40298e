/**
 * Simulates three machines with a database each, and their shared log and lease streams, in one
 * process. Machines can be paused, isolated, killed or stopped gracefully, and can lose their disk.
 */
import assert from "node:assert/strict";
import { ClusterNode } from "../../src/cluster/cluster-node.ts";
import type { RowCopyProgress } from "../../src/cluster/copy-rows.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import type { RecordIdentity } from "../../src/log/jetstream/local-history.ts";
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

/** A healthy network, which delays messages but loses none. Feeds occasionally stall. */
export const healthyNetworkFaults: StreamFaults = {
  ...noFaults,
  delayMsMax: 8,
  stalledFeed: 0.002,
};
/** A full partition, in which all messages are lost and all reads fail. */
const cutOff: StreamFaults = { ...noFaults, lostMessage: 1, noAnswerToRead: 1 };
/** A one-way partition, in which messages are stored but their acknowledgements are lost. */
const unanswered: StreamFaults = { ...healthyNetworkFaults, lostAnswer: 1, noAnswerToRead: 1 };

/** The kinds of partial network failure, named after the part that still works. */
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
  return {
    rows,
    place: memoryStateFile<RowCopyProgress>(),
    history: memoryStateFile<RecordIdentity>(),
  };
}

/** One simulated machine, with its persistent disk and its current process. */
export class Machine {
  readonly name: string;
  readonly #world: ClusterWorld;
  readonly #offsetMs: number;
  disk = emptyDisk();
  /** The copies of its rows that the node set aside each time it had diverged. */
  readonly setAside: string[][] = [];
  /** The newest record in the most recently set-aside copy. */
  markSetAside: RecordIdentity | undefined;
  /** ClusterWorld.lossCount at the start of the process, and at the start of its last takeover. */
  lossesAtStart = 0;
  lossesAtTakeover = 0;
  #connections: SimulatedStreamConnection[] = [];
  clock: NodeClock;
  node: ClusterNode | undefined;
  /** The engine and its replica, which are set when the machine becomes the leader. */
  engine: Engine | undefined;
  replica: Replica | undefined;
  /** Whether the node refuses clients because it has detected that it is isolated. */
  refusesClients = false;
  /** Called with the rows that a follower has when it begins to serve stale reads. */
  onServe: ((rows: Snapshot) => void) | undefined;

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
    const faults = healthyNetworkFaults;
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
          settings: resolveEngineSettings(settings),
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
      follow: async (rows) => {
        const snapshot = rows.snapshot();
        if (rows.isEmpty !== true) this.onServe?.(snapshot);
        snapshot.release();
        return { close: async () => {} };
      },
      onRole: (role) => {
        if (role === "taking over") this.lossesAtTakeover = this.#world.lossCount;
      },
      onCutOff: (isCutOff) => void (this.refusesClients = isCutOff),
      onError: (error) => errors.push(`${this.name}: ${error.code} ${error.message}`),
    });
  }

  /** Simulates kill -9. The disk is preserved. */
  kill(): void {
    this.clock.kill();
    for (const connection of this.#connections) connection.isGone = true;
    this.#connections = [];
    this.node = undefined;
    this.engine = undefined;
    openMemoryTree(this.disk.rows);
  }

  /** Shuts the process down gracefully. */
  async stop(): Promise<void> {
    await this.#world.until(this.node?.close());
    this.kill();
  }

  /** Returns a snapshot of the machine's current rows. */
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

  /** Sets the faults of the machine's stream connections until its next start. */
  set faults(faults: StreamFaults) {
    for (const connection of this.#connections) connection.faults = faults;
  }

  /** Sets whether the machine can reach the log and lease streams. */
  set hasServers(hasServers: boolean) {
    this.faults = hasServers ? healthyNetworkFaults : cutOff;
  }

  set isCutOff(isCutOff: boolean) {
    this.hasServers = !isCutOff;
    if (isCutOff) this.#world.network.cutOff.add(this.name);
    else this.#world.network.cutOff.delete(this.name);
  }

  /** Breaks the machine's network except for `part`, and returns a function that repairs it. */
  keepOnly(part: PartialNetwork): () => void {
    const { cannotSend, cannotReceive } = this.#world.network;
    if (part === "receives" || part === "reaches streams") cannotSend.add(this.name);
    if (part === "sends" || part === "reaches streams") cannotReceive.add(this.name);
    // A stream only answers requests, so a machine that cannot send receives nothing from it.
    this.faults =
      part === "reaches streams" ? healthyNetworkFaults : part === "sends" ? unanswered : cutOff;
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
  /** The number of times that the log lost messages or was replaced. See broker-losses.ts. */
  lossCount = 0;
  /** Called when a machine has become the leader and opened its database. */
  onLead: (machine: Machine, engine: Engine) => void = () => {};

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.network = new SimulatedNetwork(this.random);
    // The wall clocks differ by seconds, because correctness must not depend on them.
    this.machines = ["n1", "n2", "n3"].map((name, at) => new Machine(this, name, (at - 1) * 2_000));
  }

  static async start(seed = 1): Promise<ClusterWorld> {
    const world = new ClusterWorld(seed);
    for (const machine of world.machines) await machine.start();
    return world;
  }

  /** The running leader that holds a valid lease, if there is one. */
  get leader(): Machine | undefined {
    return this.machines.find(
      ({ node, clock }) => node?.isServingLeader === true && !clock.isPaused,
    );
  }

  /** Advances simulated time until `work` settles. */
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

  /** Advances simulated time until the condition holds. */
  async when<T>(condition: () => T | undefined | false, msMax = 60_000): Promise<T> {
    for (let ms = 0; ; ms += 50) {
      const value = condition();
      if (value !== undefined && value !== false) return value;
      assert.ok(ms < msMax, `Not so within ${msMax} simulated ms: ${this.errors.join("; ")}`);
      await this.time.advance(50);
    }
  }

  /** Waits for replication to catch up and asserts that all running nodes have the same rows. */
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

/** Returns all rows as hex strings and releases the snapshot. */
function rowsOf(view: Snapshot): string[] {
  const rows = Array.from(view.range("", undefined), ([key, value]) => {
    return `${Buffer.from(key, "latin1").toString("hex")} ${Buffer.from(value).toString("hex")}`;
  });
  view.release();
  return rows;
}
