/**
 * Owns the gRPC listener's port and sockets. Connections are accepted here and passed to the gRPC
 * library, because the library's forced shutdown waits until a client has read everything, which a
 * frozen client never does.
 */
import type { Http2Server } from "node:http2";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { ServerCredentials } from "@grpc/grpc-js";
import type { ConnectionInjector, Server } from "@grpc/grpc-js";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import { openPort } from "../open-port.ts";
import type { ClientSocket, ListeningPort, PortOpener } from "../open-port.ts";
import { TlsDetectingPort } from "../tls-detecting-port.ts";
import type { ListenerTlsSettings } from "../tls-detecting-port.ts";
import { serveCancelRequests } from "./cancel-requests.ts";
import { ignoreClosedStreams } from "./closed-streams.ts";
import { GreetingDetector } from "./envelopes/greeting-detector.ts";
import { LeaderCallForwarder } from "./forward-calls.ts";
import { raiseReceiveWindows } from "./receive-windows.ts";
import { createPlaintextRejecter } from "./refuse-plain.ts";

interface AcceptorParts {
  readonly address: string;
  readonly port: ListeningPort;
  readonly sockets: ReadonlySet<ClientSocket>;
  /** The sockets that carry an exchange instead of HTTP/2. */
  readonly exchangeSockets: ReadonlySet<ClientSocket>;
  readonly detector: GreetingDetector | undefined;
  readonly forwarded: LeaderCallForwarder | undefined;
}

export class GrpcConnectionAcceptor {
  /** The bound address, as "host:port". */
  readonly address: string;
  readonly #parts: AcceptorParts;
  #closed: Promise<void> | undefined;

  constructor(parts: AcceptorParts) {
    this.address = parts.address;
    this.#parts = parts;
  }

  get size(): number {
    return this.#parts.sockets.size;
  }

  /** Stops accepting connections. */
  stop(): void {
    this.#parts.detector?.stop();
    this.#closed ??= this.#parts.port.close();
  }

  /**
   * Resolves when the calls that the gRPC library does not know have finished: those that were
   * forwarded to another node, and those on plain sockets.
   */
  async drain(): Promise<void> {
    const { forwarded, exchangeSockets } = this.#parts;
    const closing = Array.from(exchangeSockets, (socket) => {
      return new Promise((resolve) => socket.once("close", resolve));
    });
    await Promise.all([forwarded?.drain(), ...closing]);
  }

  /** Drops all connections, and resolves when the port is free. */
  async close(): Promise<void> {
    this.stop();
    for (const socket of this.#parts.sockets) socket.destroy();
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
  /** Serves an exchange on a plain socket. If omitted, all connections use HTTP/2. */
  readonly serveExchange?: (socket: ClientSocket) => void;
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

/**
 * The library has no option for a server's windows, so this reads its private list of HTTP/2
 * servers. A test fails if a new version renames it.
 */
function createInjector(server: Server): ConnectionInjector {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const http2Servers = Reflect.get(server, "http2Servers") as Map<Http2Server, unknown>;
  const http2Server = must([...http2Servers.keys()].at(-1));
  http2Server.on("session", raiseReceiveWindows).on("session", serveCancelRequests);
  ignoreClosedStreams(http2Server);
  return injector;
}

async function listenAt(
  server: Server,
  options: GrpcAcceptOptions,
): Promise<GrpcConnectionAcceptor> {
  const { address, tls, clock } = options;
  const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  const injector = createInjector(server);
  const sockets = new Set<ClientSocket>();
  const add = (socket: ClientSocket): void => {
    socket.allowHalfOpen = false;
    sockets.add(socket);
    options.onConnection?.(socket);
    socket.once("close", () => sockets.delete(socket));
  };
  const serveHere = (socket: Duplex): void => injector.injectConnection(socket);
  const { leader, serveExchange } = options;
  const forwarded = leader && new LeaderCallForwarder({ leader, serveHere });
  const exchangeSockets = new Set<ClientSocket>();
  const envelopes = (socket: ClientSocket): void => {
    exchangeSockets.add(socket);
    socket.once("close", () => exchangeSockets.delete(socket));
    serveExchange?.(socket);
  };
  const detector = serveExchange && new GreetingDetector({ clock, envelopes, http2: serveHere });
  const serve = (socket: ClientSocket): void => {
    // A follower forwards HTTP/2 streams, so it answers a greeting as a proxy does.
    if (forwarded !== undefined) forwarded.take(socket);
    else if (detector !== undefined) detector.take(socket);
    else serveHere(socket);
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
  const parts = { sockets, exchangeSockets, detector, forwarded };
  return new GrpcConnectionAcceptor({ ...parts, address: bound, port: opened });
}
