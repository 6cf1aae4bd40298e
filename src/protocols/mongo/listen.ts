/** The listener for MongoDB's clients: accepts connections until it is closed. */
import type { Socket } from "node:net";
import { openPort } from "../open-port.ts";
import type { ClientSocket, OpenPort } from "../open-port.ts";
import { WriteTurn } from "../resp/output-queue.ts";
import { TlsPort } from "../tls-port.ts";
import type { ListenerTls } from "../tls-port.ts";
import type { CommandLookup } from "./command.ts";
import { MongoConnection } from "./connection.ts";
import { MongoServer } from "./mongo-server.ts";
import type { MongoServerOptions } from "./mongo-server.ts";

/** How long a client may take to read its last answers while the listener closes. */
const CLOSE_TIMEOUT_MS = 5_000;
/** Idle time after which the system sends TCP keepalive probes. */
const KEEPALIVE_MS = 15_000;

export interface MongoListenOptions extends MongoServerOptions {
  readonly host: string;
  readonly port: number;
  readonly commands: CommandLookup;
  /** If set, clients must use TLS. */
  readonly tls?: Pick<ListenerTls, "content" | "refused"> | undefined;
  /** Default: a port of its own. */
  readonly openPort?: OpenPort | undefined;
}

export interface MongoListener {
  readonly host: string;
  readonly port: number;
  readonly server: MongoServer;
  connections(): number;
  /** Accepts nothing new; resolves when what was asked is answered and all are disconnected. */
  close(): Promise<void>;
}

/** Listens; rejects with the system's error if the address cannot be used. */
export async function listenMongo(options: MongoListenOptions): Promise<MongoListener> {
  const server = new MongoServer(options);
  const connections = new Set<MongoConnection>();
  const { clock, commands, tls } = options;
  const turn = new WriteTurn((run) => clock.soon(run));
  // MongoDB, too, closes what is no TLS without a word.
  const plain = (socket: Socket): unknown => socket.destroy();
  const gate = tls && new TlsPort({ tls, clock, secure: accept, plain });
  const opened = await (options.openPort ?? openPort)(options, {
    accept: (socket) => (gate === undefined ? accept(socket) : gate.take(socket)),
    acceptRelayed: accept,
  });
  const { host, port } = opened;
  return { host, port, server, close, connections: () => connections.size };

  function accept(socket: ClientSocket): void {
    if (connections.size >= server.clientsMax) {
      socket.on("error", () => {});
      socket.destroy();
      return;
    }
    socket.setKeepAlive(true, KEEPALIVE_MS);
    const connection = new MongoConnection(server, socket, { turn, commands });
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
    for (const connection of connections) {
      if (server.cluster === undefined) connection.closeSoon();
      else connection.refuseSoon();
    }
    await Promise.all([closed, ...[...connections].map((connection) => connection.closed)]);
    timeout.cancel();
    server.close();
  }
}
