/**
 * Accepts connections for RESP and the MongoDB protocol, and handles TLS, the connection limit and
 * shutdown.
 */
import type { Socket } from "node:net";
import type { Clock } from "../ports/clock.ts";
import { openPort } from "./open-port.ts";
import type { ClientSocket, PortOpener, PortAddress } from "./open-port.ts";
import { paceClose } from "./paced-close.ts";
import { TlsDetectingPort } from "./tls-detecting-port.ts";
import type { ListenerTlsSettings } from "./tls-detecting-port.ts";

/** How long a client may take to read its last replies while the listener closes. */
const CLOSE_TIMEOUT_MS = 5_000;
/**
 * The idle time after which the system starts sending TCP keepalive probes, which last ten seconds.
 */
const KEEPALIVE_MS = 15_000;

export interface AcceptOptions extends PortAddress {
  /** If set, clients must use TLS. */
  readonly tls?: Pick<ListenerTlsSettings, "content" | "refused"> | undefined;
  /** Supplies the connections. By default, the listener opens its own TCP port. */
  readonly openPort?: PortOpener | undefined;
}

export interface SocketListener extends PortAddress {
  connections(): number;
  /** Stops accepting; resolves when all commands are answered and all connections are closed. */
  close(): Promise<void>;
}

interface Protocol<Connection> {
  readonly server: { readonly clock: Clock; readonly clientsMax: number; isClosing: boolean };
  connect(socket: ClientSocket): Connection;
  /** Ends the connection after its pending replies. */
  drain(connection: Connection): void;
  refuseOverLimit(socket: ClientSocket): void;
  refusePlain(socket: Socket): void;
}

/** Starts listening. Rejects with the system's error if the address cannot be bound. */
export async function acceptConnections<
  Connection extends { readonly closed: Promise<void>; destroy(): void },
>(options: AcceptOptions, protocol: Protocol<Connection>): Promise<SocketListener> {
  const { server, refusePlain: plain } = protocol;
  const { clock } = server;
  const connections = new Set<Connection>();
  const gate =
    options.tls && new TlsDetectingPort({ tls: options.tls, clock, secure: accept, plain });
  const opened = await (options.openPort ?? openPort)(options, {
    accept: (socket) => (gate === undefined ? accept(socket) : gate.take(socket)),
    acceptRelayed: accept,
  });
  return { host: opened.host, port: opened.port, close, connections: () => connections.size };

  function accept(socket: ClientSocket): void {
    if (connections.size >= server.clientsMax) {
      socket.on("error", () => {});
      protocol.refuseOverLimit(socket);
      return;
    }
    socket.setKeepAlive(true, KEEPALIVE_MS);
    paceClose(socket, clock);
    const connection = protocol.connect(socket);
    connections.add(connection);
    void connection.closed.then(() => connections.delete(connection));
  }

  async function close(): Promise<void> {
    server.isClosing = true;
    const closed = opened.close();
    gate?.close();
    const timeout = clock.after(CLOSE_TIMEOUT_MS, () => {
      for (const connection of connections) connection.destroy();
    });
    for (const connection of connections) protocol.drain(connection);
    await Promise.all([closed, ...[...connections].map((connection) => connection.closed)]);
    timeout.cancel();
  }
}
