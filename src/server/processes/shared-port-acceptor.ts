/**
 * A shard process's side of the supervisor's ports. Connections arrive from the supervisor. The
 * meta shard's process also receives the connections that other processes proxy to it:
 *
 *   other ── local socket: a line of JSON with the port and the client's addresses ──▶ meta
 *         ◀── one byte, when a listener has accepted it; then the port's own protocol
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Socket } from "node:net";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { SHARD_RESTART_WAIT_MS_MAX } from "../../cluster/shard-link-manager.ts";
import { serializableEndpoints } from "../../cluster/inter-node-stream.ts";
import type { SuspendedClient } from "../../cluster/inter-node-stream.ts";
import type { Clock } from "../../ports/clock.ts";
import { removeSocket, socketAddress } from "../../ports/local-socket.ts";
import { sleep, awaitWithTimeout } from "../../ports/sleep.ts";
import type { ConnectionAddresses, MetaShardConnector } from "../../protocols/leader-connector.ts";
import type { ConnectionAcceptor, ClientSocket, PortOpener } from "../../protocols/open-port.ts";
import { restoreSuspendedClient } from "../../protocols/suspendable-socket.ts";
import { isSharedPort, sendToSupervisor } from "./messages.ts";
import type { ShardProcessInfo, SharedPortName } from "./messages.ts";
import { canPassSocket, pauseSocketForHandover } from "./pause-socket-for-handover.ts";

const RETRY_MS = 50;
const AWAKE_MS_MAX = 2_000;

interface Request {
  readonly port: SharedPortName;
  readonly ends: ConnectionAddresses;
}

export class SharedPortAcceptor {
  /**
   * Returns whether a closing listener passes its clients to another process instead of
   * disconnecting them, as during a leadership handover on a node that keeps running.
   */
  keepsClients = (): boolean => false;
  readonly #processInfo: Pick<ShardProcessInfo, "linksDir" | "ports">;
  readonly #clock: Clock;
  readonly #acceptors = new Map<SharedPortName, ConnectionAcceptor>();
  /** The shard to whose process each moving socket goes. */
  readonly #destinations = new WeakMap<ClientSocket, number>();
  readonly #proxied = { grpc: 0, http: 0, resp: 0, mongo: 0 };

  constructor(processInfo: Pick<ShardProcessInfo, "linksDir" | "ports">, clock: Clock) {
    this.#processInfo = processInfo;
    this.#clock = clock;
  }

  /**
   * Returns the function that opens a shared port, or undefined if the listener must bind its own
   * port.
   */
  readonly opener = (name: string): PortOpener | undefined => {
    if (!isSharedPort(name) || (name === "mongo" && !this.#processInfo.ports.mongo))
      return undefined;
    const open: PortOpener = async (address, acceptor) => {
      this.#acceptors.set(name, acceptor);
      const close = async (): Promise<void> => {
        if (this.#acceptors.get(name) === acceptor) this.#acceptors.delete(name);
      };
      return { ...(this.#processInfo.ports[name] ?? address), close };
    };
    const keep = (socket: ClientSocket): Promise<void> => this.#handOver(name, socket);
    const keeps = (socket: ClientSocket) => this.#destinations.has(socket) || this.keepsClients();
    const directTo = (socket: ClientSocket, shard: number): boolean => {
      if (canPassSocket(socket)) this.#destinations.set(socket, shard);
      return this.#destinations.has(socket);
    };
    return Object.assign(open, { handover: { keeps, keep, directTo } });
  };

  /**
   * Accepts a socket from the supervisor, which keeps its copy until it receives the "offered"
   * reply.
   */
  accept(port: SharedPortName, socket: Socket | undefined, client?: SuspendedClient): void {
    const acceptor = this.#acceptors.get(port);
    void sendToSupervisor({
      kind: "offered",
      isTaken: acceptor !== undefined || socket === undefined,
    });
    if (socket === undefined || acceptor === undefined) return void socket?.destroy();
    socket.allowHalfOpen = true;
    if (client !== undefined) restoreSuspendedClient(socket, client);
    return acceptor.accept(socket.setNoDelay());
  }

  /**
   * Listens for proxied connections in the meta shard's process, without keeping the process alive.
   */
  async listen(): Promise<{ close(): void }> {
    const server = createServer(
      { allowHalfOpen: true },
      (socket) => void this.#acceptProxied(socket),
    );
    await removeSocket(this.#path);
    await once(server.listen(socketAddress(this.#path)).unref(), "listening");
    return server;
  }

  /** Returns the route over which another shard's process proxies connections to the meta shard. */
  routeToMeta(port: SharedPortName): MetaShardConnector {
    return { connect: (ends) => this.#connect(port, ends) };
  }

  /** Returns whether the meta shard accepts an HTTP connection within AWAKE_MS_MAX. */
  async isMetaAwake(): Promise<boolean> {
    const socket = this.#open({ port: "http", ends: {} });
    const taken = await awaitWithTimeout(this.#clock, AWAKE_MS_MAX, firstBytes(socket, 1));
    socket.destroy();
    return taken !== undefined;
  }

  /** Returns the number of connections that this process is proxying to the meta shard. */
  proxiedCount(port: SharedPortName): number {
    return this.#proxied[port];
  }

  get #path(): string {
    return `${this.#processInfo.linksDir}/clients`;
  }

  async #handOver(port: SharedPortName, socket: ClientSocket): Promise<void> {
    if (!pauseSocketForHandover(socket))
      return void this.#proxy(port, socket).catch(() => socket.destroy());
    const state = must((socket as ClientSocket).clientState);
    const shard = this.#destinations.get(socket);
    const unread = (socket.read() as Buffer | null) ?? Buffer.alloc(0);
    // Flush the last replies to the kernel before another process starts writing to the socket.
    await new Promise((resolve) => socket.write("", resolve));
    if (!socket.destroyed)
      await sendToSupervisor({ kind: "suspended", port, state, unread, shard }, socket);
    return void socket.destroy();
  }

  /**
   * Proxies a socket that cannot be passed between processes. It goes to the meta shard's process,
   * which accepts clients as leader or follower.
   */
  async #proxy(port: SharedPortName, socket: ClientSocket): Promise<void> {
    const meta = await this.#connect(port, socket);
    if (socket.destroyed) meta.destroy();
    socket.once("close", () => meta.destroy());
    meta.once("close", () => socket.destroySoon());
    socket.pipe(meta).pipe(socket);
  }

  async #acceptProxied(socket: Socket): Promise<void> {
    const line = await firstBytes(socket);
    const { port, ends } = line?.endsWith("\n") === true ? (JSON.parse(line) as Request) : {};
    const acceptor = port && this.#acceptors.get(port);
    if (acceptor === undefined) return void socket.destroy();
    for (const [name, value] of Object.entries(ends ?? {})) {
      Object.defineProperty(socket, name, { value, writable: true });
    }
    // Finish the write first, so that no write is pending when the listener takes over the socket.
    return void socket.write("\n", () => socket.destroyed || acceptor.acceptRelayed(socket));
  }

  #open(request: Request): Socket {
    const socket = connect(socketAddress(this.#path));
    socket.write(`${JSON.stringify(request)}\n`);
    return socket;
  }

  async #connect(port: SharedPortName, client: ConnectionAddresses): Promise<Socket> {
    const request: Request = { port, ends: serializableEndpoints(client) };
    const until = this.#clock.monotonic() + SHARD_RESTART_WAIT_MS_MAX;
    for (; this.#clock.monotonic() < until; await sleep(this.#clock, RETRY_MS)) {
      const socket = this.#open(request);
      if ((await firstBytes(socket, 1)) === undefined) continue;
      this.#proxied[port]++;
      return socket.once("close", () => this.#proxied[port]--);
    }
    throw new CronosError("UNAVAILABLE", "Shard 0 is not running: see the server's log");
  }
}

/** Resolves with the first bytes that arrive, or with undefined if the socket closes first. */
function firstBytes(socket: Socket, count?: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const read = (): void => {
      const bytes = socket.read(count) as Buffer | null;
      if (bytes === null) socket.destroy();
      resolve(bytes?.toString());
    };
    socket.on("error", () => {});
    socket.once("readable", read).once("close", () => resolve(undefined));
  });
}
