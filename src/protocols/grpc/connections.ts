/**
 * Owns the gRPC listener's port and sockets. Connections are accepted here and passed to the gRPC
 * library, because the library's forced shutdown waits until a client has read everything, which a
 * frozen client never does.
 */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { ServerCredentials } from "@grpc/grpc-js";
import type { Server } from "@grpc/grpc-js";
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import { openPort } from "../open-port.ts";
import type { ClientSocket, ListeningPort, PortOpener } from "../open-port.ts";
import { TlsDetectingPort } from "../tls-detecting-port.ts";
import type { ListenerTlsSettings } from "../tls-detecting-port.ts";
import { LeaderCallForwarder } from "./forward-calls.ts";
import { createPlaintextRejecter } from "./refuse-plain.ts";

export class GrpcConnectionAcceptor {
  /** The bound address, as "host:port". */
  readonly address: string;
  readonly #port: ListeningPort;
  readonly #sockets: ReadonlySet<ClientSocket>;
  readonly #forwarded: LeaderCallForwarder | undefined;
  #closed: Promise<void> | undefined;

  constructor(parts: {
    readonly address: string;
    readonly port: ListeningPort;
    readonly sockets: ReadonlySet<ClientSocket>;
    readonly forwarded: LeaderCallForwarder | undefined;
  }) {
    this.address = parts.address;
    this.#port = parts.port;
    this.#sockets = parts.sockets;
    this.#forwarded = parts.forwarded;
  }

  get size(): number {
    return this.#sockets.size;
  }

  /** Stops accepting connections. */
  stop(): void {
    this.#closed ??= this.#port.close();
  }

  /** Resolves when all calls that were forwarded to another node have finished. */
  async drain(): Promise<void> {
    await this.#forwarded?.drain();
  }

  /** Drops all connections, and resolves when the port is free. */
  async close(): Promise<void> {
    this.stop();
    for (const socket of this.#sockets) socket.destroy();
    await this.#closed;
  }
}

/** Where and how connections are accepted. Without `tls`, all connections are plaintext. */
export interface GrpcAcceptOptions {
  /** The address to bind. ":port" binds all interfaces. */
  readonly address: string;
  readonly tls?: ListenerTlsSettings | undefined;
  readonly clock: Clock;
  /** Opens the port. By default, this process binds it. */
  readonly openPort?: PortOpener | undefined;
  /** The route to the leader. It is set only on a follower. */
  readonly leader?: LeaderConnector | undefined;
  readonly onConnection?: (socket: ClientSocket) => void;
}

/** Accepts connections for the server. */
export async function acceptGrpcConnections(
  server: Server,
  options: GrpcAcceptOptions,
): Promise<GrpcConnectionAcceptor> {
  const { address } = options;
  const hosts = address.startsWith(":") ? ["[::]", "0.0.0.0"] : [""];
  let failure: unknown;
  for (const host of hosts) {
    try {
      return await listenAt(server, { ...options, address: host + address });
    } catch (thrown) {
      failure = thrown;
    }
  }
  throw new CronosError("UNAVAILABLE", `Listen for gRPC on ${address}: it cannot be bound`, {
    cause: failure,
  });
}

async function listenAt(
  server: Server,
  options: GrpcAcceptOptions,
): Promise<GrpcConnectionAcceptor> {
  const { address, tls, clock } = options;
  const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const sockets = new Set<ClientSocket>();
  const add = (socket: ClientSocket): void => {
    socket.allowHalfOpen = false;
    sockets.add(socket);
    options.onConnection?.(socket);
    socket.once("close", () => sockets.delete(socket));
  };
  const serveHere = (socket: Duplex): void => injector.injectConnection(socket);
  const { leader } = options;
  const forwarded = leader && new LeaderCallForwarder({ leader, serveHere });
  const serve = (socket: ClientSocket): void => {
    if (forwarded === undefined) serveHere(socket);
    else forwarded.take(socket);
  };
  const plain = tls?.isOnly === true ? createPlaintextRejecter() : serve;
  const gate = tls && new TlsDetectingPort({ tls, clock, protocols: ["h2"], secure: serve, plain });
  const accept = (socket: Socket): void => {
    add(socket);
    if (gate === undefined) serve(socket);
    else gate.take(socket);
  };
  const acceptRelayed = (connection: ClientSocket): void => {
    add(connection);
    serve(connection);
  };
  const open = options.openPort ?? openPort;
  const opened = await open({ host, port: Number(port) }, { accept, acceptRelayed });
  const bound = address.replace(/:\d+$/, `:${opened.port}`);
  return new GrpcConnectionAcceptor({ address: bound, port: opened, sockets, forwarded });
}
