/**
 * A node with a replica of each simulated shard. Follower replicas stay frozen until the test calls
 * catchUp(). A leader replica is the shard itself.
 */
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { NodeStaleReadRouter } from "../../src/sharding/copies/node-stale-read-router.ts";
import { SimulatedNetwork } from "../../src/ports/simulated-network.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import type { PortOpener } from "../../src/protocols/open-port.ts";
import { commandTable as table } from "../../src/protocols/resp/commands.ts";
import { listenResp } from "../../src/protocols/resp/listen.ts";
import type { RespServerOptions } from "../../src/protocols/resp/resp-server.ts";
import { ReplicaReadHandler } from "../../src/protocols/resp/routing/stale-reads.ts";
import type { WriteListener } from "../../src/shard/shard-options.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { PipeClient } from "./pipe-client.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

interface Copy {
  readonly engine: Engine;
  readonly copies: NodeStaleReadRouter;
  readonly resp: RespServerOptions;
  catchUp(): void;
}

export class ReplicaNode {
  readonly #all: SimulatedShards;
  readonly #copies: Copy[] = [];
  readonly #network: SimulatedNetwork;

  private constructor(all: SimulatedShards) {
    this.#all = all;
    this.#network = new SimulatedNetwork({ clock: all.time, random: all.random, delayMsMax: 0 });
  }

  /** Starts a node that is the leader of shard `led` and a follower of all other shards. */
  static async start(t: TestContext, all: SimulatedShards, led?: number): Promise<ReplicaNode> {
    const node = new ReplicaNode(all);
    t.after(() => node.#copies.forEach(({ copies }) => copies.close()));
    for (const own of all.storages.keys())
      await node.#serve(own, own === led ? leader(all, own) : follower(all, own));
    await all.time.advance(10);
    return node;
  }

  /** Replaces the replica of a shard with a new follower, as a change of role does. */
  async follow(shard: number): Promise<void> {
    must(this.#copies[shard]).copies.close();
    await this.#serve(shard, follower(this.#all, shard));
    await this.#all.time.advance(1_000);
  }

  async #serve(own: number, { engine, catchUp }: Pick<Copy, "engine" | "catchUp">): Promise<void> {
    const { time: clock, faults } = this.#all;
    const onFault = (fault: unknown): void => void faults.push(fault);
    const copies = new NodeStaleReadRouter(engine, {
      own,
      network: this.#network.host(),
      addressOf: String,
      onFault,
    });
    const clients = new ClientRegistry(clock, engine.users);
    const about = { nodeName: "n", memoryBytes: () => 0, onFault };
    const resp = { ...about, engine, clock, table, clients };
    const staleReads = new ReplicaReadHandler(copies, resp, () => engine.refresh("keys"));
    this.#copies[own] = { engine, copies, catchUp, resp: { ...resp, staleReads } };
    await copies.start();
  }

  /** The engine of the meta shard. */
  get engine(): Engine {
    return must(this.#copies[0]).engine;
  }

  /** The stale reads of the meta shard. */
  get router(): NodeStaleReadRouter {
    return must(this.#copies[0]).copies;
  }

  show(): Promise<boolean> {
    return this.#all.until(must(this.#copies[0]).copies.refreshAll());
  }

  /** Brings the replicas of the given shards up to date, or all replicas if none is given. */
  async catchUp(...shards: readonly number[]): Promise<void> {
    await this.#all.time.advance(100);
    for (const shard of shards.length > 0 ? shards : this.#copies.keys()) this.catchUpNow(shard);
  }

  catchUpNow(shard: number): void {
    this.#copies[shard]?.catchUp();
  }

  /** Connects a client to the process of a shard. `more` overrides options of the listener. */
  async connect(shard: number, more: Partial<RespServerOptions>): Promise<PipeClient> {
    const client = new PipeClient(1);
    const openPort: PortOpener = async (address, acceptor) => {
      acceptor.acceptRelayed(client.socket);
      return { ...address, close: async () => {} };
    };
    await listenResp({ ...must(this.#copies[shard]).resp, ...more, host: "", port: 1, openPort });
    return client;
  }
}

function leader(all: SimulatedShards, own: number): Pick<Copy, "engine" | "catchUp"> {
  return { engine: all.engine(own), catchUp: () => {} };
}

function follower(all: SimulatedShards, own: number): Pick<Copy, "engine" | "catchUp"> {
  const { shard } = all.engine(own).shardParts;
  let state = shard.snapshot();
  const listeners: WriteListener[] = [];
  const rows = {
    onWrite: (listener: WriteListener) => {
      listeners.push(listener);
      return () => {};
    },
    index: shard.durableIndex,
    snapshot: () => {
      const get = state.get.bind(state);
      const range = state.range.bind(state);
      return { get, range, release: () => {} };
    },
  };
  const parts = { clock: all.time, random: all.random, base: openMemoryTree(), warn: () => {} };
  const engine = Engine.follow({
    ...parts,
    rows,
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
  });
  return {
    engine,
    catchUp: () => {
      state = shard.snapshot();
      rows.index = shard.durableIndex;
      for (const listener of listeners) listener("", undefined, rows.index);
    },
  };
}
