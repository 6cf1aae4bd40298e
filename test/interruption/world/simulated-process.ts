/**
 * The process of one shard, assembled as in src/server/processes/shard-process.ts, but on simulated
 * parts. Shard 0 is a whole server; the other shards serve RESP and have a front.
 */
import { must } from "../../../src/base/assert.ts";
import { memoize } from "../../../src/base/maps.ts";
import { noMetrics } from "../../../src/engine/common/metrics.ts";
import { Engine } from "../../../src/engine/engine.ts";
import type { LogRecordToAppend } from "../../../src/log/log.ts";
import type { Channel, Network } from "../../../src/ports/network.ts";
import type { Random } from "../../../src/ports/random.ts";
import { ClientRegistry } from "../../../src/protocols/clients.ts";
import type {
  ConnectionAcceptor,
  ClientSocket,
  PortOpener,
} from "../../../src/protocols/open-port.ts";
import { commandTable } from "../../../src/protocols/resp/commands.ts";
import { listenResp } from "../../../src/protocols/resp/listen.ts";
import { listenerNames } from "../../../src/server/config/listen-address.ts";
import { readSettings } from "../../../src/server/config/read-settings.ts";
import { buildServerConfig } from "../../../src/server/config/server-config.ts";
import { listenLazily } from "../../../src/server/listen-lazily.ts";
import { respServerOptions, listenerStarters } from "../../../src/server/listeners.ts";
import { ProcessFigureRecorder } from "../../../src/server/metrics/process-figures.ts";
import { startGateway } from "../../../src/server/processes/gateway.ts";
import { serveShard } from "../../../src/server/processes/serve-shard.ts";
import type {
  RunningShardServices,
  ServeShardOptions,
} from "../../../src/server/processes/serve-shard.ts";
import { SharedPortAcceptor } from "../../../src/server/processes/shared-port-acceptor.ts";
import { Server } from "../../../src/server/server.ts";
import type {
  MultiShardServices,
  ListenerDependencies,
  ServerLog,
  ListenerStarter,
} from "../../../src/server/server.ts";
import { ShardAdminService } from "../../../src/sharding/shard-admin-service.ts";
import { openMemoryTree } from "../../../src/store/memory/memory-tree.ts";
import { ProcessClock } from "./process-clock.ts";
import { SteppedLog } from "./stepped-log.ts";
import type { Stepper } from "./stepper.ts";
import type { Wire } from "./wire.ts";

export type Protocol = "resp" | "mongo" | "grpc" | "http" | "library";

export interface ServerShape {
  readonly shards: number;
  /** Only this protocol and RESP are served, because starting listeners takes most of the time. */
  readonly protocol: Protocol;
  /** The shard whose process the client connects to. */
  readonly entry: number;
  /** Replaces the limit of 32 MB on what one operation or transaction writes. */
  readonly operationBytesMax?: number | undefined;
}

/** What a process shares with the other processes. */
export interface Machine {
  readonly shape: ServerShape;
  readonly stepper: Stepper;
  readonly random: Random;
  readonly logs: readonly LogRecordToAppend[][];
  readonly processes: readonly SimulatedProcess[];
  readonly faults: unknown[];
  wire(from: number, to: number): Wire;
  /** Waits until the shard listens. */
  acceptorOf(shard: number, port: string): Promise<ConnectionAcceptor>;
}

/** No address is bound: every listener gets its connections from #opener(). */
const configOf = memoize(10, (protocol: string) => {
  const addresses = listenerNames.map((name, at) => {
    return [`${name}-addr`, name === "resp" || name === protocol ? `127.0.0.1:${at + 1}` : "off"];
  });
  const flags = Object.fromEntries(addresses) as Record<string, string>;
  return buildServerConfig(readSettings({ flags, environment: {} }).values);
});

export class SimulatedProcess {
  readonly clock: ProcessClock;
  readonly records: SteppedLog;
  readonly acceptors = new Map<string, ConnectionAcceptor>();
  /** The connections that stay open through a handover. */
  readonly suspended = new Map<ClientSocket, string>();
  readonly #machine: Machine;
  readonly #shard: number;
  #engine: Engine | undefined;
  #served: RunningShardServices | undefined;
  #acceptLink: ((channel: Channel) => void) | undefined;
  #stop: (() => Promise<void>) | undefined;

  constructor(machine: Machine, shard: number) {
    this.#machine = machine;
    this.#shard = shard;
    this.clock = new ProcessClock(machine.stepper, shard);
    this.records = new SteppedLog(must(machine.logs[shard]), this.clock);
  }

  get engine(): Engine {
    return must(this.#engine);
  }

  get shards(): RunningShardServices["shards"] {
    return must(this.#served).shards;
  }

  async start(): Promise<void> {
    const { shape, random } = this.#machine;
    await this.records.load(shape.operationBytesMax);
    this.#engine = await Engine.start({
      log: this.records,
      base: openMemoryTree(),
      clock: this.clock,
      random,
      settings: { ...configOf(shape.protocol).engine, wheelSize: 16 },
      metrics: noMetrics,
      warn: () => {},
      release: async () => {},
      freeBytes: async () => 0,
    });
    await (this.#shard === 0 ? this.#startServer() : this.#startFront());
  }

  /** Stops as a leader does before another node takes the shard over. */
  async stop(): Promise<void> {
    return must(this.#stop)();
  }

  async #startServer(): Promise<void> {
    const { shape } = this.#machine;
    const eager =
      (name: "resp" | "mongo"): ListenerStarter =>
      (address, context) => {
        return listenerStarters[name](address, { ...context, openPort: this.#opener(name) });
      };
    const lazy =
      (name: "grpc" | "http"): ListenerStarter =>
      (address, context) => {
        return listenLazily(address, this.#opener(name), (openPort) => {
          return listenerStarters[name](address, { ...context, openPort });
        });
      };
    const server = await Server.start(configOf(shape.protocol), {
      clock: this.clock,
      log: this.#log,
      isEmbedded: true,
      listeners: {
        ...listenerStarters,
        resp: eager("resp"),
        mongo: eager("mongo"),
        grpc: lazy("grpc"),
        http: lazy("http"),
      },
      openEngine: async () => this.engine,
      join: shape.shards === 1 ? undefined : (context) => this.#join(context),
    });
    this.#stop = () => server.stop();
  }

  async #join(context: ListenerDependencies): Promise<MultiShardServices> {
    const served = await this.#serve(respServerOptions(context));
    served.reports.sendTo(context);
    return {
      ...served,
      control: new ShardAdminService({ shards: served.shards }),
      sharedPort: (name) => this.#opener(name),
      others: () => served.reports.collect(),
      drain: (closing) => this.#drain(closing),
    };
  }

  async #startFront(): Promise<void> {
    const { engine, clock } = this;
    const { protocol, entry } = this.#machine.shape;
    const config = configOf(protocol === "mongo" || entry === this.#shard ? protocol : "resp");
    const clients = new ClientRegistry(clock, engine.users, engine.limits);
    const context = { engine, clock, log: this.#log, clients, config, configNow: () => config };
    const served = await this.#serve(respServerOptions(context));
    const resp = await listenResp({
      ...respServerOptions({ ...context, routing: served.routing }),
      ...must(config.resp),
      table: commandTable,
      openPort: this.#opener("resp"),
    });
    const ports = Object.assign(new SharedPortAcceptor({ linksDir: "", ports: {} }, clock), {
      opener: (name: string) => (name === protocol ? this.#opener(name) : undefined),
      routeToMeta: (port: string) => ({ connect: () => this.#connectToMeta(port) }),
      isMetaAwake: async () => true,
    });
    const metrics = new ProcessFigureRecorder(clients);
    const closeFront = await startGateway({ ...context, ...served, ports, metrics });
    this.#stop = async () => {
      await this.#drain(Promise.all([resp.close(), closeFront()]));
      await engine.close();
    };
  }

  async #serve(resp: ServeShardOptions["resp"]): Promise<RunningShardServices> {
    const onFault = (err: unknown): void => this.#log.error({ err }, "A link failed");
    const network = this.#network;
    const links = { own: this.#shard, network, addressOf: String, onFault, isNode: true };
    this.#served = await serveShard(this.engine, { links, resp, address: undefined });
    this.shards.loadBalancer.mode = () => "off";
    this.shards.documents.enableHomeHistories();
    return this.#served;
  }

  async #drain(closing: Promise<unknown>): Promise<void> {
    await Promise.all([closing, must(this.#served).drain()]);
    await this.shards.prepareHandover();
  }

  #opener(port: string): PortOpener {
    const open: PortOpener = async (address, acceptor) => {
      this.acceptors.set(port, acceptor);
      return { ...address, close: async () => void this.acceptors.delete(port) };
    };
    const keep = async (socket: ClientSocket) => void this.suspended.set(socket, port);
    return Object.assign(open, { handover: { keeps: () => true, keep } });
  }

  async #connectToMeta(port: string): Promise<Wire["near"]> {
    const acceptor = await this.#machine.acceptorOf(0, port);
    if (this.clock.isDead) return new Promise(() => {});
    const wire = this.#machine.wire(this.#shard, 0);
    acceptor.acceptRelayed(wire.far);
    return wire.near;
  }

  readonly #network: Network = {
    listen: async (_address, accept) => {
      this.#acceptLink = accept;
      return { close: () => void (this.#acceptLink = undefined) };
    },
    connect: async (address) => {
      const other = must(this.#machine.processes[Number(address)]);
      if (this.clock.isDead || other.clock.isDead || other.#acceptLink === undefined) {
        throw new Error(`Shard ${address} does not listen`);
      }
      const wire = this.#machine.wire(this.#shard, other.#shard);
      other.#acceptLink(wire.far.asChannel());
      return wire.near.asChannel();
    },
  };

  readonly #log: ServerLog = {
    info: () => {},
    warn: () => {},
    error: (details, text) => {
      if (!this.clock.isDead) this.#machine.faults.push({ text, ...details });
    },
  };
}
