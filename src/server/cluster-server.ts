/**
 * A server that is a node of a cluster. Its ports are open all the time. While it leads, a whole
 * Server with the database is behind them; while it follows, one that passes on what it may not
 * answer.
 */
import { must } from "../base/assert.ts";
import type { ClientAddresses, ClusterView, Role } from "../cluster/cluster-view.ts";
import type { Engine } from "../engine/engine.ts";
import { openNode } from "../engine/open-node.ts";
import type { OpenNode, OpenNodeOptions } from "../engine/open-node.ts";
import { clusterPlace } from "./cluster-place.ts";
import type { LeaderRoute } from "../protocols/leader-route.ts";
import { alone } from "../protocols/http/route.ts";
import type { ClusterConfig, ServerConfig } from "./config/server-config.ts";
import { LeaderRoutes } from "./leader-routes.ts";
import { NodePorts } from "./node-ports.ts";
import { reachableAddress } from "./reachable-address.ts";
import { sendPoints } from "./send-points.ts";
import { ServerBackups } from "./server-backups.ts";
import { Server } from "./server.ts";
import type { ReadyLine, ServerParts } from "./server.ts";

const pausedText =
  "Node answers nothing: its lease was not renewed in time. The NATS servers are away or late";

export interface ClusterServerOptions {
  readonly config: ServerConfig;
  readonly cluster: ClusterConfig;
  readonly parts: ServerParts;
  /** How long the NATS servers may take to answer at first. */
  readonly patienceMs?: number;
  /** Called once, when clients are served. */
  readonly onReady: (line: ReadyLine) => void;
}

export class ClusterServer {
  readonly #options: ClusterServerOptions;
  readonly #ports: NodePorts;
  readonly #routes: LeaderRoutes;
  readonly #node: Promise<OpenNode>;
  readonly #backups: ServerBackups;
  #opened: OpenNode | undefined;
  #isReady = false;
  #isStopping = false;

  private constructor(options: ClusterServerOptions, ports: NodePorts) {
    this.#options = options;
    this.#ports = ports;
    this.#node = this.#open();
    this.#node.then(
      (node) => {
        this.#opened = node;
      },
      () => undefined,
    );
    this.#backups = new ServerBackups(options.config.dataDir, options.parts, this.#node);
    this.#routes = new LeaderRoutes(options.parts.clock, this.#node, this.#cluster);
  }

  /** Opens the ports and starts to follow. Rejects with a CronosError. */
  static async start(options: ClusterServerOptions): Promise<ClusterServer> {
    const ports = await NodePorts.open(options.config, options.parts.clock);
    const server = new ClusterServer(options, ports);
    try {
      await server.#node;
    } catch (error) {
      await ports.close();
      throw error;
    }
    return server;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    const node = await this.#node;
    const closed = this.#ports.close();
    await Promise.all([this.#backups.stop(), node.close()]);
    // A client that does not close its end would keep the port.
    this.#ports.dropConnections();
    await closed;
  }

  readonly #cluster = (): ClusterView => {
    const node = this.#options.config.engine.nodeId;
    return this.#opened?.view ?? { ...alone, node };
  };

  #open(): Promise<OpenNode> {
    const { config, cluster, patienceMs, parts: { clock, log } } = this.#options;
    return openNode(config.dataDir, {
      patienceMs,
      clock,
      settings: config.engine,
      place: clusterPlace(config, cluster),
      warn: (message) => log.warn({}, message),
      info: (message) => log.info({}, message),
      addresses: this.#addresses(),
      lead: (open) => this.#lead(open),
      follow: (open, rows) => this.#follow(open, rows),
      onStream: (port, stream) => this.#ports.acceptRelayed(port, stream),
      onRole: (role) => this.#hasRole(role),
      onPause: (isPaused) => log.warn({}, isPaused ? pausedText : "Node answers again"),
      onError: ({ code, message }) => log.warn({ code }, message),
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
    const { config, parts } = this.#options;
    const server = await Server.start(config, {
      ...parts,
      node: {
        openPort: (name) => this.#ports.opener(name, true),
        cluster: this.#cluster,
        transfer: async (to) => (await this.#node).transfer(to, false),
        brokers: async () => (await this.#node).report(),
        backups: this.#backups,
      },
      openEngine: (_, reports) => open({ ...reports, sendPoints }),
    });
    this.#ready(server);
    return { close: () => server.stop() };
  }

  async #follow(...[open, { isEmpty = false }]: Parameters<OpenNodeOptions["follow"]>) {
    const { config, parts } = this.#options;
    let engine: Engine | undefined;
    const refresh: LeaderRoute["refresh"] = (what) => must(engine).refresh(what);
    const server = await Server.start(config, {
      ...parts,
      node: {
        openPort: (name) => this.#ports.opener(name, false),
        cluster: this.#cluster,
        transfer: async (to) => (await this.#node).transfer(to),
        brokers: async () => (await this.#node).report(),
        backups: this.#backups,
        leader: (name) => this.#routes.to(name, { refresh, hasRows: !isEmpty }),
      },
      openEngine: async (_, reports) => (engine = open(reports)),
    });
    this.#ready(server);
    return { close: () => server.stop() };
  }

  #ready({ readyLine }: Server): void {
    if (this.#isReady) return;
    this.#isReady = true;
    this.#options.onReady(readyLine);
  }

  #hasRole(role: Role): void {
    const { config, parts: { clock, log } } = this.#options;
    log.info({ node: config.engine.nodeId, role }, `Node is ${role}`);
    if (role !== "stopped" || this.#isStopping) return;
    // Its rows are in an unknown state: only another process can go on with them.
    clock.soon(() => {
      throw new Error("Node could not end what it led");
    });
  }
}
