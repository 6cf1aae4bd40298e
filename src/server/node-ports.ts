/**
 * Keeps a cluster node's ports open while the Server behind them changes with the node's role.
 * During a role change there is briefly no Server.
 *
 *   client ──> port ───────┬──> the current Server
 *   another node ──────────┴──> the current Server, if this node is the leader
 *
 * Connections that cannot be served yet wait, so a client needs to connect only once during a
 * failover. A node that is cut off from the cluster closes them instead, so that the client tries
 * another node.
 */
import { leaderWaitTimeoutMs } from "../cluster/deadlines.ts";
import { InterNodeStream } from "../cluster/inter-node-stream.ts";
import type { Clock } from "../ports/clock.ts";
import { openPort } from "../protocols/open-port.ts";
import type {
  ConnectionAcceptor,
  SuspendedConnectionStore,
  ClientSocket,
  ListeningPort,
  PortOpener,
  RelayedConnection,
} from "../protocols/open-port.ts";
import type { ListenAddress, ListenerName } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";
import { listenError } from "./listen-error.ts";

/** The TCP listeners. UDP is excluded, because only the leader listens on it. */
const portNames = [
  "grpc",
  "http",
  "resp",
  "admin",
  "mongo",
] as const satisfies readonly ListenerName[];

/** The maximum number of connections per port that wait for a Server. */
const WAITING_MAX = 10_000;

interface WaitingConnection {
  readonly needsLeader: boolean;
  take(acceptor: ConnectionAcceptor): void;
  refuse(): void;
}

export class ClusterNodePorts {
  readonly #ports: ReadonlyMap<string, ClusterNodePort>;
  /**
   * Returns whether a leader handover is in progress, and whether this node keeps running after it.
   */
  handover = () => ({ isOn: false, isStaying: false });

  private constructor(ports: ReadonlyMap<string, ClusterNodePort>) {
    this.#ports = ports;
  }

  /**
   * Opens all enabled ports. `shared` supplies the open function for ports that several processes
   * share. Rejects with UNAVAILABLE.
   */
  static async open(
    config: ServerConfig,
    clock: Clock,
    shared?: (name: ListenerName) => PortOpener | undefined,
  ): Promise<ClusterNodePorts> {
    const ports = new Map<string, ClusterNodePort>();
    for (const name of portNames) {
      const address = config[name];
      if (address === undefined) continue;
      const port = new ClusterNodePort(clock, leaderWaitTimeoutMs(config.cluster?.deadlines));
      try {
        await port.open(address, shared?.(name) ?? openPort);
      } catch (error) {
        await new ClusterNodePorts(ports).close();
        throw listenError(name, address, error);
      }
      ports.set(name, port);
    }
    return new ClusterNodePorts(ports);
  }

  /** Returns a port's bound address, or undefined if the listener is disabled. */
  address(name: ListenerName): ListenAddress | undefined {
    return this.#ports.get(name)?.address;
  }

  /** Returns the function with which a Server's listener takes over the open port. */
  opener(name: ListenerName, leads: boolean): PortOpener | undefined {
    const port = this.#ports.get(name);
    if (port === undefined) return undefined;
    const connectionHandover: SuspendedConnectionStore = {
      keeps: (socket) => {
        const { isOn, isStaying } = this.handover();
        return isOn && (socket instanceof InterNodeStream ? socket.isReturnable : isStaying);
      },
      keep: async (each) =>
        each instanceof InterNodeStream ? each.returnClient() : port.take(each),
    };
    const open: PortOpener = async (_address, acceptor) => port.serve(acceptor, leads);
    return Object.assign(open, { handover: connectionHandover });
  }

  /** Accepts a connection that another node has proxied. Returns false if the port is disabled. */
  acceptRelayed(name: string, connection: RelayedConnection): boolean {
    const port = this.#ports.get(name);
    port?.acceptRelayed(connection);
    return port !== undefined;
  }

  /** Sets whether connections may wait for a Server. If not, they are closed immediately. */
  setWaitingAllowed(mayWait: boolean): void {
    for (const port of this.#ports.values()) port.setWaitingAllowed(mayWait);
  }

  /** Stops accepting connections, and resolves when all connections have closed. */
  async close(): Promise<void> {
    await Promise.all([...this.#ports.values()].map((port) => port.close()));
  }

  /** Closes all remaining connections. */
  dropConnections(): void {
    for (const port of this.#ports.values()) port.dropConnections();
  }
}

class ClusterNodePort {
  readonly #clock: Clock;
  readonly #waitMs: number;
  #opened: ListeningPort | undefined;
  #serving: { readonly acceptor: ConnectionAcceptor; readonly leads: boolean } | undefined;
  readonly #waiting = new Set<WaitingConnection>();
  readonly #sockets = new Set<ClientSocket>();
  #isClosed = false;
  #mayWait = true;

  constructor(clock: Clock, waitMs: number) {
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  get address(): ListenAddress | undefined {
    return this.#opened;
  }

  async open(address: ListenAddress, open: PortOpener): Promise<void> {
    this.#opened = await open(address, {
      accept: (socket) => this.#accept(socket, (acceptor) => acceptor.accept(socket)),
      acceptRelayed: (each) => this.take(each),
    });
  }

  /** Accepts a connection from another process of this node, or from a previous listener. */
  take(socket: ClientSocket): void {
    this.#accept(socket, (acceptor) => acceptor.acceptRelayed(socket));
  }

  /** Hands the port and its waiting connections to a Server, replacing the previous Server. */
  serve(acceptor: ConnectionAcceptor, leads: boolean): ListeningPort {
    const serving = { acceptor, leads };
    this.#serving = serving;
    for (const waiting of this.#waiting) {
      if (waiting.needsLeader && !leads) continue;
      this.#waiting.delete(waiting);
      waiting.take(acceptor);
    }
    const { host = "", port = 0 } = this.#opened ?? {};
    const close = async (): Promise<void> => {
      if (this.#serving === serving) this.#serving = undefined;
    };
    return { host, port, close };
  }

  acceptRelayed(connection: RelayedConnection): void {
    const take = (acceptor: ConnectionAcceptor): void => {
      if (connection.destroyed) return;
      connection.accept?.();
      acceptor.acceptRelayed(connection);
    };
    if (this.#serving?.leads === true) {
      take(this.#serving.acceptor);
      return;
    }
    this.#wait({
      needsLeader: true,
      take,
      refuse: () => connection.destroy(),
    });
  }

  setWaitingAllowed(mayWait: boolean): void {
    this.#mayWait = mayWait;
    if (mayWait) return;
    for (const waiting of this.#waiting) waiting.refuse();
    this.#waiting.clear();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.setWaitingAllowed(false);
    await this.#opened?.close();
  }

  dropConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: ClientSocket, take: WaitingConnection["take"]): void {
    if (!this.#sockets.has(socket)) socket.once("close", () => this.#sockets.delete(socket));
    this.#sockets.add(socket);
    if (this.#serving !== undefined) {
      take(this.#serving.acceptor);
      return;
    }
    const ignore = (): void => {};
    socket.on("error", ignore);
    this.#wait({
      needsLeader: false,
      take: (acceptor) => {
        socket.off("error", ignore);
        if (!socket.destroyed) take(acceptor);
      },
      refuse: () => socket.destroy(),
    });
  }

  #wait(waiting: WaitingConnection): void {
    if (this.#isClosed || !this.#mayWait || this.#waiting.size >= WAITING_MAX) {
      waiting.refuse();
      return;
    }
    this.#waiting.add(waiting);
    this.#clock.after(this.#waitMs, () => {
      if (this.#waiting.delete(waiting)) waiting.refuse();
    });
  }
}
