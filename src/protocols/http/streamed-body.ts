/** Exempts streamed request bodies from the request timeout, as long as data keeps arriving. */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";

/**
 * The idle timeout of a streamed body. It also runs while the server has paused reading for
 * backpressure.
 */
const IDLE_MS_MAX = 120_000;

const sockets = new WeakSet<Socket>();

/**
 * Returns whether the connection is streaming a body, and is therefore exempt from the request
 * timeout.
 */
export function isStreamingBody(socket: Socket): boolean {
  return sockets.has(socket);
}

/** Replaces the request timeout with an idle timeout until the request ends. */
export function exemptFromRequestTimeout(request: IncomingMessage): void {
  const { socket } = request;
  const end = (): void => void socket.destroy();
  sockets.add(socket);
  socket.setTimeout(IDLE_MS_MAX, end);
  request.once("close", () => {
    sockets.delete(socket);
    socket.setTimeout(0, end);
  });
}
