/**
 * Abstracts the source of a listener's connections, which is usually the listener's own TCP port.
 * On a cluster node, ports stay open while their listeners are replaced, and connections also
 * arrive through other nodes (server/node-ports.ts).
 */
import { createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ConnectionEndpoints, SuspendedClient } from "../cluster/inter-node-stream.ts";

/**
 * The connections that the system keeps until they are accepted. After a deployment or a failover,
 * thousands of clients connect at once, and those beyond this number are delayed or reset. It is the
 * default of `net.core.somaxconn`, to which Linux reduces larger values.
 */
export const LISTEN_BACKLOG = 4096;

/** A connection forwarded by another node. It reports the addresses of the original connection. */
export interface RelayedConnection extends Duplex, ConnectionEndpoints {
  /** Must be called when a listener has accepted the connection. */
  accept?(): void;
  /** Lets the leader hand the connection back at a handover. See InterNodeStream. */
  allowReturn?(): void;
  readonly returned?: SuspendedClient | undefined;
  setKeepAlive(isOn?: boolean, afterMs?: number): unknown;
  destroySoon(): void;
}

/** A client's connection: a direct socket, or a stream forwarded by another node. */
export type ClientSocket = (Socket & Pick<ConnectionEndpoints, "clientState">) | RelayedConnection;

export interface ConnectionAcceptor {
  /** Accepts a connection that a client made directly to the port. */
  accept(socket: Socket): void;
  /**
   * Accepts a forwarded connection. It is plain text, because the other node has terminated TLS.
   */
  acceptRelayed(connection: RelayedConnection): void;
}

export interface ListeningPort {
  readonly host: string;
  readonly port: number;
  /** Stops accepting connections, and resolves when all are closed and the port is free. */
  close(): Promise<void>;
}

export interface PortAddress {
  readonly host: string;
  /** The port number. 0 selects a free port. */
  readonly port: number;
}

/**
 * Holds suspended connections until the port's next listener resumes them. See
 * suspendable-socket.ts.
 */
export interface SuspendedConnectionStore {
  /** Whether the socket should be kept for the next listener. A closing listener calls this. */
  keeps(socket: ClientSocket): boolean;
  /** Makes keep() pass the socket to the process of a shard. Returns false if it cannot. */
  directTo?(socket: ClientSocket, shard: number): boolean;
  /** Takes over a suspended socket, and resolves when the handover may continue. */
  keep(socket: ClientSocket): Promise<void>;
}

export interface PortOpener {
  (address: PortAddress, acceptor: ConnectionAcceptor): Promise<ListeningPort>;
  /** Holds connections during a handover. It is set on a cluster node, and with several processes. */
  readonly handover?: SuspendedConnectionStore | undefined;
}

/** Opens a TCP port. Rejects with the system's error, such as EADDRINUSE. */
export const openPort: PortOpener = async ({ host, port }, acceptor) => {
  const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
    acceptor.accept(socket);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port, backlog: LISTEN_BACKLOG }, resolve);
  });
  const bound = server.address() as AddressInfo;
  return {
    host: bound.address,
    port: bound.port,
    close: () => new Promise((resolve) => void server.close(() => resolve())),
  };
};
