/**
 * Accepts connections in the supervisor and distributes them round-robin to the shard processes.
 * The ports stay open while processes restart, and new clients wait meanwhile.
 *
 * The supervisor keeps each socket, unread, until a process confirms that it has taken it. A socket
 * that a process refuses, or that is in flight when the process exits, goes to another process.
 */
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { getOrCreate } from "../../base/maps.ts";
import { LISTEN_BACKLOG } from "../../protocols/open-port.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { listenError } from "../listen-error.ts";
import type { HealthProbePort } from "../health-probe-port.ts";
import type { ShardChildProcess } from "./child.ts";
import { sharedPortNames } from "./messages.ts";
import type { ShardProcessInfo, SharedPortName, SuspendedClientMessage } from "./messages.ts";
import { pauseSocketForHandover } from "./pause-socket-for-handover.ts";

/** The maximum number of connections that wait while no process is ready. */
const WAITING_MAX = 511;

type AcceptingProcess = Pick<ShardChildProcess, "order">;
type Client = readonly [order: SharedPortName | SuspendedClientMessage, socket: Socket];

export class ClientConnectionDistributor {
  readonly addresses: ShardProcessInfo["ports"] = {};
  readonly #acceptingProcesses: (port: SharedPortName) => readonly AcceptingProcess[];
  readonly #listeners: Server[] = [];
  readonly #waiting: Client[] = [];
  /** The queue of connections assigned to each process. Only the first has been offered to it. */
  readonly #assigned = new Map<AcceptingProcess, Client[]>();
  /**
   * The round-robin counters. Each port has its own, so one program's connections are spread
   * evenly.
   */
  readonly #roundRobin = { grpc: 0, http: 0, resp: 0, mongo: 0 };
  readonly #preferred = new WeakMap<Client, AcceptingProcess | undefined>();
  #isClosed = false;

  /** `takers` returns the processes that currently accept clients on a port. */
  constructor(takers: (port: SharedPortName) => readonly AcceptingProcess[]) {
    this.#acceptingProcesses = takers;
  }

  async listen(
    config: Pick<ServerConfig, SharedPortName>,
    probes?: HealthProbePort,
  ): Promise<void> {
    for (const name of sharedPortNames) {
      const address = config[name];
      if (address === undefined) continue;
      const listener = createServer({ pauseOnConnect: true }, (socket) => {
        const take = (): void => this.#enqueue([name, socket.on("error", () => {})]);
        if (name === "http" && probes !== undefined) probes.admit(socket, take);
        else take();
      });
      this.#listeners.push(listener.listen({ ...address, backlog: LISTEN_BACKLOG }));
      await once(listener, "listening").catch((error: unknown) => {
        throw listenError(name, address, error);
      });
      const { address: host, port } = listener.address() as AddressInfo;
      this.addresses[name] = { host, port };
    }
  }

  /** Assigns waiting connections. Call this whenever the available processes may have changed. */
  assignWaiting(): void {
    const known = new Map<SharedPortName, readonly AcceptingProcess[]>();
    const takersOf = (port: SharedPortName) =>
      getOrCreate(known, port, () => this.#acceptingProcesses(port));
    for (const [taker, clients] of this.#assigned) {
      const isGone = clients[1] !== undefined && !takersOf(portOf(clients[1])).includes(taker);
      if (isGone) this.#waiting.push(...clients.splice(1));
    }
    for (const client of this.#waiting.splice(0)) {
      const port = portOf(client);
      const takers = takersOf(port);
      if (takers.length === 0) {
        this.#waiting.push(client);
        continue;
      }
      const preferred = takers.find((each) => each === this.#preferred.get(client));
      this.#preferred.delete(client);
      const taker =
        preferred ?? (takers[this.#roundRobin[port]++ % takers.length] as AcceptingProcess);
      const clients = this.#assigned.get(taker) ?? [];
      this.#assigned.set(taker, clients);
      if (clients.push(client) === 1) taker.order(...client);
    }
    while (this.#waiting.length > WAITING_MAX) this.#waiting.shift()?.[1].destroy();
  }

  /** Handles a process's reply to an offered connection. */
  offered(taker: AcceptingProcess, isTaken: boolean): void {
    const clients = this.#assigned.get(taker) ?? [];
    const client = clients.shift();
    if (clients[0] !== undefined) taker.order(...clients[0]);
    if (isTaken) client?.[1].destroy();
    else if (client !== undefined) this.#enqueue(client);
  }

  /** Reassigns a client that a process has suspended, if possible to `preferred`. */
  takeBack(
    client: SuspendedClientMessage,
    socket: Socket | undefined,
    preferred?: AcceptingProcess,
  ): void {
    if (socket === undefined) return;
    pauseSocketForHandover(socket.on("error", () => {}));
    const waiting: Client = [client, socket];
    this.#preferred.set(waiting, preferred);
    this.#enqueue(waiting);
  }

  ended(taker: AcceptingProcess): void {
    const clients = this.#assigned.get(taker) ?? [];
    this.#assigned.delete(taker);
    for (const client of clients) this.#enqueue(client);
  }

  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    const unoffered = [...this.#assigned.values()].flatMap((clients) => clients.splice(1));
    for (const [, socket] of [...this.#waiting.splice(0), ...unoffered]) socket.destroy();
  }

  #enqueue(client: Client): void {
    if (this.#isClosed) return void client[1].destroy();
    this.#waiting.push(client);
    return this.assignWaiting();
  }
}

function portOf([order]: Client): SharedPortName {
  return typeof order === "string" ? order : order.port;
}
