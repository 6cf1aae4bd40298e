/**
 * The process of one shard, started by the supervisor. That of the meta shard is a whole server;
 * the others serve only RESP.
 */
import type { Socket } from "node:net";
import { availableParallelism } from "node:os";
import { toCronosError } from "../../base/errors.ts";
import { META, SHARDS_MAX } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { open } from "../../engine/open.ts";
import type { ShardOpenOptions } from "../../engine/open.ts";
import { shardDirectory } from "../../engine/shards/directories.ts";
import { mapIn, mapKey } from "../../engine/shards/rows.ts";
import { RealNetwork } from "../../ports/real-network.ts";
import { Clients } from "../../protocols/clients.ts";
import type { Acceptor, OpenPort } from "../../protocols/open-port.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { listenResp } from "../../protocols/resp/listen.ts";
import { parseListenAddress } from "../config/listen-address.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import type { SettingValues } from "../config/declaration.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { exitCodes } from "../exit-codes.ts";
import { commandParts } from "../listeners.ts";
import { sendPoints } from "../send-points.ts";
import { listenerNames, Server } from "../server.ts";
import type { ServerParts } from "../server.ts";
import type { Order, Ready, ShardCounts, ShardMessage, ShardPlace } from "./messages.ts";
import { serveShard } from "./serve-shard.ts";
import type { ServedShard, ShardServing } from "./serve-shard.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import { removeDirectory } from "../../ports/real-directories.ts";

/** The values with the addresses of the process before. */
export function pinned(values: SettingValues, { before }: ShardPlace): SettingValues {
  const addresses = listenerNames.flatMap((name) => {
    const address = name === "resp" ? undefined : parseListenAddress(before?.line?.[name] ?? "");
    return address === undefined ? [] : [[`${name}-addr`, address] as const];
  });
  return { ...values, ...Object.fromEntries(addresses) };
}

export class ShardProcess {
  readonly #place: ShardPlace;
  readonly #config: ServerConfig;
  readonly #parts: ServerParts;
  readonly #orders = new Map<Order, Expected>();
  #acceptor: Acceptor | undefined;
  #served: ServedShard | undefined;

  constructor(place: ShardPlace, config: ServerConfig, parts: ServerParts) {
    this.#place = place;
    this.#config = config;
    this.#parts = parts;
  }

  /** Resolves with the exit status. */
  async run(reload: (values?: SettingValues) => void): Promise<number> {
    process.on("disconnect", () => {
      removeDirectory(this.#place.linksDir);
      process.exit(exitCodes.fault);
    });
    process.on("message", (order: Order, socket?: Socket) => {
      if (typeof order === "object") reload(order);
      else if (order === "reload") reload();
      else if (order === "ping") void tell({ kind: "pong" });
      else if (order === "client") this.#accept(socket);
      else this.#ordered(order).resolve();
    });
    if (!process.connected) return exitCodes.fault;
    let stop: () => Promise<void>;
    try {
      stop = await (this.#place.shard === META ? this.#startServer() : this.#startKeys());
    } catch (error) {
      const { code, message } = toCronosError(error);
      await tell({ kind: "failed", code, message });
      return exitCodes.fault;
    }
    await this.#ordered("drain").promise;
    await stop();
    return exitCodes.ok;
  }

  async #startServer(): Promise<() => Promise<void>> {
    let engine: Engine | undefined;
    let counts: ShardCounts | undefined;
    const server = await Server.start(this.#config, {
      ...this.#parts,
      openEngine: async (_, reports) => {
        engine = await this.#open({ ...reports, sendPoints });
        counts = await this.#count(engine);
        return engine;
      },
      join: async (context) => {
        const { tls, clients } = context;
        const resp = { ...commandParts(context), tls, clients };
        const served = await this.#serve(engine as Engine, resp, counts as ShardCounts);
        context.metrics.observeShards(() => served.shards.report());
        return { ...served, sharedPort: this.#sharedPort, drain: (all) => this.#drain(all) };
      },
    });
    await this.#ready({ line: server.readyLine });
    void this.#spread(counts as ShardCounts);
    return () => server.stop();
  }

  async #startKeys(): Promise<() => Promise<void>> {
    const { clock, log, tls, settings } = this.#parts;
    const { resp: address, counts, shard } = this.#place;
    const warn = (message: string): void => log.warn({}, message);
    const engine = await this.#open({ warn, info: (message) => log.info({}, message) });
    settings?.onChange((config) => engine.changeSettings(config.engine));
    engine.limits.start();
    const clients = new Clients(clock, engine.users, engine.limits);
    const [config, configNow] = [this.#config, () => settings?.config ?? this.#config];
    const resp = { ...commandParts({ engine, clock, log, clients, config, configNow }), tls };
    const { routing } = await this.#serve(engine, resp, counts as ShardCounts);
    const shared = { ...resp, routing, table: commandTable, openPort: this.#sharedPort };
    const isWanted = shard < (counts?.wanted ?? 0);
    const listener = isWanted && address ? await listenResp({ ...shared, ...address }) : undefined;
    await this.#ready({});
    return async () => {
      await this.#drain(listener?.close() ?? Promise.resolve());
      await engine.close();
    };
  }

  #open(reports: ShardOpenOptions): Promise<Engine> {
    const options = { ...reports, settings: this.#config.engine, isShard: true };
    return open(shardDirectory(this.#config.dataDir, this.#place.shard), options);
  }

  async #count({ shardParts: { shard } }: Engine): Promise<ShardCounts> {
    const map = mapIn(shard.tip.get(mapKey));
    const { processes } = this.#config;
    const given = processes === "auto" ? Math.min(availableParallelism(), SHARDS_MAX) : processes;
    const wanted = given === "last" ? map.settled().shards.length : given;
    const stored = map.shards.length;
    const count = Math.max(wanted, stored, this.#place.highest + 1);
    const counts = this.#place.counts ?? { wanted, count };
    const isEmpty = stored === 1 && countAllKeys(shard.tip) === 0;
    await tell({ kind: "opened", ...counts, stored, isEmpty });
    return counts;
  }

  async #serve(
    engine: Engine,
    resp: ShardServing["resp"],
    { count }: ShardCounts,
  ): Promise<ServedShard> {
    const { shard: own, linksDir } = this.#place;
    const onFault = (err: unknown): void => this.#parts.log.error({ err }, "A link failed");
    const addressOf = (shard: number): string => `${linksDir}/${shard}`;
    const links = { own, count, network: new RealNetwork(), addressOf, onFault };
    return (this.#served = await serveShard(engine, { links, resp, address: this.#shardAddress }));
  }

  get #shardAddress(): ListenAddress | undefined {
    const { resp, shardPorts } = this.#config;
    const { shard, before } = this.#place;
    if (resp === undefined || shardPorts === "off") return undefined;
    const first = shardPorts === "auto" ? resp.port && resp.port + 1 : shardPorts;
    return { host: resp.host, port: before?.shardPort ?? (first && first + shard) };
  }

  async #spread({ wanted }: ShardCounts): Promise<void> {
    const { shards } = this.#served as ServedShard;
    const { map } = shards.routes;
    const willMove = map.isMoving || map.spreadOver(wanted) !== map;
    if (willMove) this.#parts.log.info({ shards: wanted }, "Keys are moving to their shards");
    await shards.spreadOver(wanted);
    if (shards.links.isClosed) return;
    if (willMove) this.#parts.log.info({ shards: wanted }, "All keys are on their shards");
    await tell({ kind: "spread" });
  }

  /** The shard stays open until no process has clients any more. */
  async #drain(listeners: Promise<unknown>): Promise<void> {
    await Promise.all([listeners, this.#served?.drain()]);
    // It has failed to start.
    if (!this.#orders.has("drain")) return;
    await tell({ kind: "drained" });
    await this.#ordered("close").promise;
  }

  #ready({ line }: Pick<Ready, "line">): Promise<void> {
    return tell({ kind: "ready", line, shardPort: this.#served?.port });
  }

  readonly #sharedPort: OpenPort = async (address, acceptor) => {
    this.#acceptor = acceptor;
    return {
      ...(this.#place.resp ?? address),
      close: async () => void (this.#acceptor = undefined),
    };
  };

  #accept(socket: Socket | undefined): void {
    if (socket === undefined) return;
    socket.allowHalfOpen = true;
    if (this.#acceptor === undefined) socket.destroy();
    else this.#acceptor.accept(socket.setNoDelay());
  }

  #ordered(order: Order): Expected {
    const known = this.#orders.get(order);
    if (known !== undefined) return known;
    let resolve = (): void => {};
    const promise = new Promise<void>((own) => (resolve = own));
    this.#orders.set(order, { promise, resolve });
    return { promise, resolve };
  }
}

interface Expected {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
}

/** Resolves when it is on its way, or the supervisor is gone. */
export function tell(message: ShardMessage): Promise<void> {
  return new Promise((resolve) => void process.send?.(message, () => resolve()));
}
