/**
 * Tracks the pending responses of each connection, so that shutdown can close a connection after
 * its last response. Node's closeIdleConnections() is not enough. It skips connections that have
 * not sent a request yet, which browsers and load balancers open in advance and which would delay
 * shutdown by a minute. It also truncates responses that TLS has not flushed.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";

export class OpenConnectionTracker {
  readonly #awaited = new Map<Socket, number>();
  #isClosing = false;

  constructor(server: Server) {
    // Replace Node's implementation, which server.close() calls.
    server.closeIdleConnections = () => this.endWhenIdle();
    server.on("connection", (socket: Socket) => {
      this.#awaited.set(socket, 0);
      socket.once("close", () => this.#awaited.delete(socket));
    });
    server.on("request", ({ socket }, response) => {
      this.#change(socket, 1);
      response.on("close", () => this.#change(socket, -1));
    });
  }

  get size(): number {
    return this.#awaited.size;
  }

  /** From now on each connection ends when it has no request in progress. */
  endWhenIdle(): void {
    this.#isClosing = true;
    for (const socket of this.#awaited.keys()) this.#change(socket, 0);
  }

  #change(socket: Socket, by: number): void {
    const awaited = this.#awaited.get(socket);
    if (awaited === undefined) return;
    this.#awaited.set(socket, awaited + by);
    if (!this.#isClosing || awaited + by !== 0) return;
    // destroySoon() flushes pending writes first. The HTTP sockets of Bun do not have it.
    if (typeof socket.destroySoon === "function") socket.destroySoon();
    else socket.end(() => socket.destroy());
  }
}
