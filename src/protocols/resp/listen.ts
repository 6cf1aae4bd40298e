/**
 * The RESP listener: accepts connections until it is closed.
 */
import type { Socket } from "node:net";
import type { Clock } from "../../ports/clock.ts";
import { openPort } from "../open-port.ts";
import type { ClientSocket, OpenPort } from "../open-port.ts";
import { TlsPort } from "../tls-port.ts";
import type { ListenerTls } from "../tls-port.ts";
import { Connection } from "./connection.ts";
import type { RespServer } from "./command.ts";
import { WriteTurn } from "./output-queue.ts";
import { ReplySlab } from "./reply-writer.ts";
import { ListeningServer } from "./resp-server.ts";
import type { RespServerOptions } from "./resp-server.ts";

/** How long a client may take to read its last replies while the listener closes. */
const CLOSE_TIMEOUT_MS = 5_000;
/** Idle time after which the system sends TCP keepalive probes, for ten seconds. */
const KEEPALIVE_MS = 15_000;
/** How long a rejected client may take to close the connection. */
const REFUSED_MS = 1_000;
const plainRefusal = "-ERR This port accepts TLS only: connect with TLS (redis-cli --tls)\r\n";

export interface RespListenOptions extends RespServerOptions {
  readonly host: string;
  readonly port: number;
  /** If set, clients must use TLS. */
  readonly tls?: Pick<ListenerTls, "content"> | undefined;
  /** Default: a port of its own. */
  readonly openPort?: OpenPort | undefined;
}

export interface RespListener {
  readonly host: string;
  readonly port: number;
  readonly server: RespServer;
  connections(): number;
  /**
   * Accepts nothing new; resolves when all commands are answered and all connections are closed.
   */
  close(): Promise<void>;
}

/** Listens; rejects with the system's error if the address cannot be used. */
export async function listenResp(options: RespListenOptions): Promise<RespListener> {
  const server = new ListeningServer(options);
  const connections = new Set<Connection>();
  const { clock } = options;
  const output = { slab: new ReplySlab(), turn: new WriteTurn((run) => clock.soon(run)) };
  const { tls } = options;
  const plain = (socket: Socket): void => refusePlain(socket, clock);
  const gate = tls && new TlsPort({ tls, clock, secure: accept, plain });
  const opened = await (options.openPort ?? openPort)(options, {
    accept: (socket) => (gate === undefined ? accept(socket) : gate.take(socket)),
    acceptRelayed: accept,
  });
  const { host, port } = opened;
  server.host = host;
  server.port = port;
  return { host, port, server, close, connections: () => connections.size };

  function accept(socket: ClientSocket): void {
    if (connections.size >= server.clientsMax) {
      server.clients.counts.rejectedConnections++;
      socket.on("error", () => {});
      socket.end("-ERR max number of clients reached\r\n");
      return;
    }
    socket.setKeepAlive(true, KEEPALIVE_MS);
    const connection = new Connection(server, socket, output);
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
    for (const connection of connections) connection.closeSoon();
    await Promise.all([closed, ...[...connections].map((connection) => connection.closed)]);
    timeout.cancel();
  }
}

/** Drops what the client still sends: closing at once would make its system drop the answer. */
function refusePlain(socket: Socket, clock: Clock): void {
  const patience = clock.after(REFUSED_MS, () => socket.destroy());
  socket.on("error", () => {}).on("end", () => socket.destroy());
  socket.on("close", () => patience.cancel());
  socket.end(plainRefusal);
  socket.resume();
}
