/**
 * Serves HTTPS and HTTP on one port, by passing each connection through a TlsDetectingPort before
 * the HTTP server sees it.
 */
import { lookup } from "node:dns/promises";
import type { Server } from "node:http";
import { createServer } from "node:net";
import type { Server as TcpServer, Socket } from "node:net";
import type { Clock } from "../../ports/clock.ts";
import { LISTEN_BACKLOG } from "../open-port.ts";
import type { ClientSocket } from "../open-port.ts";
import { TlsDetectingPort } from "../tls-detecting-port.ts";
import type { ListenerTlsSettings } from "../tls-detecting-port.ts";
import { rejectPlainHttp } from "./refused-requests.ts";

export interface TlsConnectionAcceptorOptions {
  readonly tls: ListenerTlsSettings;
  readonly clock: Clock;
}

export class TlsConnectionAcceptor {
  readonly #gate: TlsDetectingPort;
  readonly #listeners: TcpServer[] = [];
  /** Rejected plain-text connections that are not closed yet. */
  readonly #refused = new Set<Socket>();

  /** Wraps the server's "connection" listeners, so all of them must already be registered. */
  constructor(server: Server, { tls, clock }: TlsConnectionAcceptorOptions) {
    const serve = captureConnectionListeners(server);
    const refuse = (socket: Socket): void => {
      this.#refused.add(socket);
      socket.once("close", () => this.#refused.delete(socket));
      rejectPlainHttp(socket);
    };
    const plain = tls.isOnly ? refuse : serve;
    this.#gate = new TlsDetectingPort({
      tls,
      clock,
      protocols: ["http/1.1"],
      secure: serve,
      plain,
    });
    server.removeAllListeners("connection");
    server.on("connection", (socket: Socket) => this.#gate.take(socket));
  }

  /**
   * Listens at an additional address. An address that is in use is skipped, as it is without TLS.
   */
  async listenAt(host: string, port: number): Promise<void> {
    const listener = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      this.#gate.take(socket);
    });
    await new Promise<void>((resolve) => {
      listener.once("error", () => resolve());
      listener.listen({ host, port, backlog: LISTEN_BACKLOG }, resolve);
    });
    if (listener.listening) this.#listeners.push(listener);
  }

  /** Stops accepting connections, and closes any that were not handed to the HTTP server. */
  close(): void {
    for (const socket of this.#refused) socket.destroy();
    for (const listener of this.#listeners) listener.close();
    this.#gate.close();
  }
}

/**
 * Returns a function that calls the server's current "connection" listeners, even after they have
 * been replaced.
 */
export function captureConnectionListeners(server: Server): (connection: ClientSocket) => void {
  const takers = server.listeners("connection");
  return (connection) => {
    for (const take of takers) Reflect.apply(take, server, [connection]);
  };
}

/**
 * Returns all addresses to listen at for `host`. "localhost" is resolved here, because Fastify
 * would create additional servers whose connections cannot be intercepted.
 */
export async function listenAddressesOf(host: string): Promise<readonly string[]> {
  if (host.toLowerCase() !== "localhost") return [host];
  const found = await lookup(host, { all: true });
  return [...new Set(found.map(({ address }) => address))];
}
