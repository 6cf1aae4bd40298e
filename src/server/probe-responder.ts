/**
 * A minimal HTTP server for health-probe-port.ts. It returns 200 for /health/live and 503 for other
 * paths.
 */
import { createServer } from "node:http";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "../ports/clock.ts";
import { stripUrlPrefix } from "../protocols/http/console/web-settings.ts";
import { TlsConnectionAcceptor } from "../protocols/http/tls-connection-acceptor.ts";
import type { ListenerTlsSettings } from "../protocols/tls-detecting-port.ts";

/** Each connection has one request, and is closed after this time at the latest. */
const CONNECTION_MS_MAX = 10_000;
const CONNECTIONS_MAX = 511;

export interface ProbeResponderOptions {
  readonly phase: "starting" | "stopping";
  readonly prefix: string;
  readonly tls: ListenerTlsSettings | undefined;
  readonly clock: Clock;
}

export interface ProbeResponder {
  answer(socket: Socket): void;
  /** Closes all open connections. */
  close(): void;
}

export function createProbeResponder(options: ProbeResponderOptions): ProbeResponder {
  const { tls, clock } = options;
  const server = createServer((request, response) => {
    const [status, body] = responseTo(request, options);
    const isText = typeof body === "string";
    response.writeHead(status, {
      "content-type": `${isText ? "text/plain" : "application/json"}; charset=utf-8`,
      connection: "close",
      ...(status === 503 && { "retry-after": "1" }),
    });
    response.end(isText ? body : JSON.stringify(body));
  });
  // Resume each socket, because sockets that the supervisor passes on arrive paused.
  server.on("connection", (socket: Socket) => socket.resume());
  const secured = tls && new TlsConnectionAcceptor(server, { tls, clock });
  const sockets = new Set<Socket>();
  return {
    answer(socket) {
      if (sockets.size >= CONNECTIONS_MAX) return void socket.destroy();
      const timer = clock.after(CONNECTION_MS_MAX, () => socket.destroy());
      sockets.add(socket);
      socket.once("close", () => {
        timer.cancel();
        sockets.delete(socket);
      });
      return void server.emit("connection", socket);
    },
    close() {
      secured?.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function responseTo(
  { url = "/" }: IncomingMessage,
  { phase, prefix }: ProbeResponderOptions,
): [status: number, body: string | object] {
  const [path] = stripUrlPrefix(url, prefix).split("?", 1);
  const reason = `The server is ${phase}`;
  if (path === "/health/live") return [200, `${phase}\n`];
  // Return 503 for /health, because scripts take a 200 as the signal that they can connect.
  if (path === "/health") return [503, `${phase}\n`];
  if (path === "/health/ready") return [503, { ready: false, reason }];
  return [503, { error: { code: "UNAVAILABLE", message: reason } }];
}
