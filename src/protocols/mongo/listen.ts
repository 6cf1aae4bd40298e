/** The listener for MongoDB's clients: accepts connections until it is closed. */
import { acceptConnections } from "../accept-connections.ts";
import type { AcceptOptions, SocketListener } from "../accept-connections.ts";
import { OutputFlushScheduler } from "../resp/output-queue.ts";
import type { CommandLookup } from "./command.ts";
import { MongoConnection } from "./connection.ts";
import { startInterProcessRelay } from "./dispatch.ts";
import { MongoServer } from "./mongo-server.ts";
import type { MongoServerOptions } from "./mongo-server.ts";

export interface MongoListenOptions extends MongoServerOptions, AcceptOptions {
  readonly commands: CommandLookup;
}

export interface MongoListener extends SocketListener {
  readonly server: MongoServer;
}

/** Listens; rejects with the system's error if the address cannot be used. */
export async function listenMongo(options: MongoListenOptions): Promise<MongoListener> {
  const server = new MongoServer(options);
  const { clock, commands } = options;
  startInterProcessRelay(server, commands);
  const writeScheduler = new OutputFlushScheduler((run) => clock.soon(run));
  const handover = options.openPort?.handover;
  const listener = await acceptConnections(options, {
    server,
    connect: (socket) =>
      new MongoConnection(server, socket, { turn: writeScheduler, commands, handover: handover }),
    drain: (each) => (server.cluster === undefined ? each.closeSoon() : each.leaveSoon()),
    refuseOverLimit: (socket) => socket.destroy(),
    // Close a plaintext connection without a reply, as MongoDB does.
    refusePlain: (socket) => socket.destroy(),
  });
  const close = async (): Promise<void> => {
    const closed = listener.close();
    // Abort open transactions: no commit can arrive any more, and running writes may be waiting for
    // their locks.
    for (const session of server.sessions.all("")) session.abortSoon();
    await closed;
    server.close();
  };
  return { ...listener, server, close };
}
