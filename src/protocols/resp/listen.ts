/** Starts a RESP listener, which accepts connections until it is closed. */
import type { Socket } from "node:net";
import type { Clock } from "../../ports/clock.ts";
import { acceptConnections } from "../accept-connections.ts";
import type { AcceptOptions, SocketListener } from "../accept-connections.ts";
import { RespServerConnection } from "./connection.ts";
import type { RespServer } from "./command.ts";
import { OutputFlushScheduler } from "./output-queue.ts";
import { SharedReplyBuffer } from "./reply-writer.ts";
import { RespServerState } from "./resp-server.ts";
import type { RespServerOptions } from "./resp-server.ts";

/** How long a rejected client may take to close the connection. */
const REFUSED_MS = 1_000;
const plainRefusal = "-ERR This port accepts TLS only: connect with TLS (redis-cli --tls)\r\n";

export type RespListenOptions = RespServerOptions & AcceptOptions;

export interface RespListener extends SocketListener {
  readonly server: RespServer;
}

/** Starts listening. Rejects with the system's error if the address cannot be bound. */
export async function listenResp(options: RespListenOptions): Promise<RespListener> {
  const server = new RespServerState(options);
  const { clock } = options;
  const turn = new OutputFlushScheduler((run) => clock.soon(run));
  const output = { slab: new SharedReplyBuffer(), turn, handover: options.openPort?.handover };
  const listener = await acceptConnections(options, {
    server,
    connect: (socket) => new RespServerConnection(server, socket, output),
    drain: (connection) => connection.drain(),
    refuseOverLimit(socket) {
      server.clients.counts.rejectedConnections++;
      socket.end("-ERR max number of clients reached\r\n");
    },
    refusePlain: (socket) => refusePlain(socket, clock),
  });
  server.host = listener.host;
  server.port = listener.port;
  return { ...listener, server };
}

/**
 * Rejects a client that does not use TLS. Further input is discarded for a while, because closing
 * immediately would reset the connection and lose the error reply.
 */
function refusePlain(socket: Socket, clock: Clock): void {
  const timeout = clock.after(REFUSED_MS, () => socket.destroy());
  socket.on("error", () => {}).on("end", () => socket.destroy());
  socket.on("close", () => timeout.cancel());
  socket.end(plainRefusal);
  socket.resume();
}
