/**
 * Where a listener's connections come from. Usually that is a port of its own. On a node of a
 * cluster the ports stay open while what serves them changes, and connections also come through
 * other nodes (server/node-ports.ts).
 */
import { createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ConnectionEnds, SuspendedClient } from "../cluster/node-stream.ts";

/** A connection through another node, with the ends of the client's one. */
export interface RelayedConnection extends Duplex, ConnectionEnds {
  /** To be called when a server has taken it. */
  taken?(): void;
  /** See NodeStream. */
  allowReturn?(): void;
  readonly returned?: SuspendedClient | undefined;
  setKeepAlive(isOn?: boolean, afterMs?: number): unknown;
  destroySoon(): void;
}

/** A socket, or a connection that takes its place. */
export type ClientSocket = (Socket & Pick<ConnectionEnds, "clientState">) | RelayedConnection;

export interface Acceptor {
  /** Takes a connection that a client has made to the port. */
  accept(socket: Socket): void;
  /** Takes one that came through another node. It is plain: TLS has ended there. */
  acceptRelayed(connection: RelayedConnection): void;
}

export interface OpenedPort {
  readonly host: string;
  readonly port: number;
  /** Accepts no new connections; resolves when the port is free, all connections being closed. */
  close(): Promise<void>;
}

export interface PortAddress {
  readonly host: string;
  /** 0: a free one. */
  readonly port: number;
}

/** Brings suspended connections to the next listener of a port: see served-socket.ts. */
export interface ClientKeeper {
  /** Asked when a listener closes. */
  keeps(socket: ClientSocket): boolean;
  /** Resolves when the handover may go on. */
  keep(socket: ClientSocket): Promise<void>;
}

export interface OpenPort {
  (address: PortAddress, acceptor: Acceptor): Promise<OpenedPort>;
  /** On a node of a cluster. */
  readonly keeper?: ClientKeeper | undefined;
}

/** A port of the machine. Rejects with the system's error, e.g. EADDRINUSE. */
export const openPort: OpenPort = async ({ host, port }, acceptor) => {
  const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
    acceptor.accept(socket);
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port, backlog: 511 }, resolve);
  });
  const bound = server.address() as AddressInfo;
  return {
    host: bound.address,
    port: bound.port,
    close: () => new Promise((resolve) => void server.close(() => resolve())),
  };
};
