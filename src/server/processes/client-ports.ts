/**
 * The supervisor's ports. They stay open while processes end and start, and their clients wait.
 *
 * A socket stays here, unread, until a process says that it has taken it. So one that a process
 * refuses, or that is on its way when the process ends, goes to another.
 */
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { getOrCreate } from "../../base/maps.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { listenError } from "../listen-error.ts";
import type { ProbePort } from "../probe-port.ts";
import type { Child } from "./child.ts";
import { sharedPortNames } from "./messages.ts";
import type { ShardPlace, SharedPortName, Suspended } from "./messages.ts";
import { stopReading } from "./stop-reading.ts";

/** Clients that wait while no process is ready. */
const WAITING_MAX = 511;

type Taker = Pick<Child, "order">;
type Client = readonly [order: SharedPortName | Suspended, socket: Socket];

export class ClientPorts {
  readonly addresses: ShardPlace["ports"] = {};
  readonly #takers: (port: SharedPortName) => readonly Taker[];
  readonly #listeners: Server[] = [];
  readonly #waiting: Client[] = [];
  /** Those whose turn a process has. It is offered the first one. */
  readonly #assigned = new Map<Taker, Client[]>();
  /** Each port has its own, so that the connections of one program are spread evenly. */
  readonly #turns = { grpc: 0, http: 0, resp: 0, mongo: 0 };
  #isClosed = false;

  /** `takers`: the processes that serve clients now. */
  constructor(takers: (port: SharedPortName) => readonly Taker[]) {
    this.#takers = takers;
  }

  async listen(config: Pick<ServerConfig, SharedPortName>, probes?: ProbePort): Promise<void> {
    for (const name of sharedPortNames) {
      const address = config[name];
      if (address === undefined) continue;
      const listener = createServer({ pauseOnConnect: true }, (socket) => {
        const take = (): void => this.#take([name, socket.on("error", () => {})]);
        if (name === "http" && probes !== undefined) probes.admit(socket, take);
        else take();
      });
      this.#listeners.push(listener.listen({ ...address, backlog: 511 }));
      await once(listener, "listening").catch((error: unknown) => {
        throw listenError(name, address, error);
      });
      const { address: host, port } = listener.address() as AddressInfo;
      this.addresses[name] = { host, port };
    }
  }

  /** To be called whenever the takers may have changed. */
  handOut(): void {
    const known = new Map<SharedPortName, readonly Taker[]>();
    const takersOf = (port: SharedPortName) => getOrCreate(known, port, () => this.#takers(port));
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
      const taker = takers[this.#turns[port]++ % takers.length] as Taker;
      const clients = this.#assigned.get(taker) ?? [];
      this.#assigned.set(taker, clients);
      if (clients.push(client) === 1) taker.order(...client);
    }
    while (this.#waiting.length > WAITING_MAX) this.#waiting.shift()?.[1].destroy();
  }

  /** The answer of a process to an offer. */
  offered(taker: Taker, isTaken: boolean): void {
    const clients = this.#assigned.get(taker) ?? [];
    const client = clients.shift();
    if (clients[0] !== undefined) taker.order(...clients[0]);
    if (isTaken) client?.[1].destroy();
    else if (client !== undefined) this.#take(client);
  }

  /** From a process that hands its shard over. */
  takeBack(client: Suspended, socket: Socket | undefined): void {
    if (socket === undefined) return;
    stopReading(socket.on("error", () => {}));
    this.#take([client, socket]);
  }

  ended(taker: Taker): void {
    const clients = this.#assigned.get(taker) ?? [];
    this.#assigned.delete(taker);
    for (const client of clients) this.#take(client);
  }

  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    const unoffered = [...this.#assigned.values()].flatMap((clients) => clients.splice(1));
    for (const [, socket] of [...this.#waiting.splice(0), ...unoffered]) socket.destroy();
  }

  #take(client: Client): void {
    if (this.#isClosed) return void client[1].destroy();
    this.#waiting.push(client);
    return this.handOut();
  }
}

function portOf([order]: Client): SharedPortName {
  return typeof order === "string" ? order : order.port;
}
