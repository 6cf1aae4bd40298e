/** The supervisor's ports. They stay open while processes end and start, and their clients wait. */
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import type { ServerConfig } from "../config/server-config.ts";
import { listenError } from "../listen-error.ts";
import type { Child } from "./child.ts";
import { sharedPortNames } from "./messages.ts";
import type { ShardPlace, SharedPortName } from "./messages.ts";

/** Clients that wait while no process is ready. */
const WAITING_MAX = 511;

export class ClientPorts {
  readonly addresses: ShardPlace["ports"] = {};
  readonly #takers: () => readonly Pick<Child, "order">[];
  readonly #listeners: Server[] = [];
  readonly #waiting: (readonly [SharedPortName, Socket])[] = [];
  /** Each port has its own, so that the connections of one program are spread evenly. */
  readonly #turns = { grpc: 0, http: 0, resp: 0 };
  #isClosed = false;

  /** `takers`: the processes that serve clients now. */
  constructor(takers: () => readonly Pick<Child, "order">[]) {
    this.#takers = takers;
  }

  async listen(config: Pick<ServerConfig, SharedPortName>): Promise<void> {
    for (const name of sharedPortNames) {
      const address = config[name];
      if (address === undefined) continue;
      const listener = createServer({ pauseOnConnect: true }, (socket) => this.take(name, socket));
      this.#listeners.push(listener.listen({ ...address, backlog: 511 }));
      await once(listener, "listening").catch((error: unknown) => {
        throw listenError(name, address, error);
      });
      const { address: host, port } = listener.address() as AddressInfo;
      this.addresses[name] = { host, port };
    }
  }

  take(port: SharedPortName, socket: Socket): void {
    socket.on("error", () => {});
    if (this.#isClosed) return void socket.destroy();
    if (this.#waiting.push([port, socket]) > WAITING_MAX) this.#waiting.shift()?.[1].destroy();
    return this.handOut();
  }

  handOut(): void {
    const takers = this.#waiting.length === 0 ? [] : this.#takers();
    if (takers.length === 0) return;
    for (const [port, socket] of this.#waiting.splice(0)) {
      takers[this.#turns[port]++ % takers.length]?.order(port, socket);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    for (const [, socket] of this.#waiting.splice(0)) socket.destroy();
  }
}
