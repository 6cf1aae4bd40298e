/**
 * Distinguishes exchanges on plain sockets from HTTP/2 connections by their first bytes, after TLS
 * if there is any. HTTP/2 gets every connection that differs from the greeting or stays silent, with
 * its input unread.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { ClientSocket } from "../../open-port.ts";
import { socketGreeting } from "./socket-frames.ts";

/** How long a client may take for its first bytes. After that, HTTP/2's keepalive watches it. */
export const GREETING_MS_MAX = 5_000;

export interface GreetingDetectorOptions {
  readonly clock: Clock;
  /** Receives a connection whose greeting has been consumed. */
  envelopes(socket: ClientSocket): void;
  http2(socket: ClientSocket): void;
}

export class GreetingDetector {
  readonly #options: GreetingDetectorOptions;
  /** For each undecided connection, the function that passes it to HTTP/2. */
  readonly #undecided = new Set<() => void>();
  #isStopped = false;

  constructor(options: GreetingDetectorOptions) {
    this.#options = options;
  }

  take(socket: ClientSocket): void {
    const { clock, envelopes, http2 } = this.#options;
    if (this.#isStopped) return http2(socket);
    let first = Buffer.alloc(0);
    const forget = (): void => {
      this.#undecided.delete(giveUp);
      timeout.cancel();
      socket.off("readable", compare).off("close", forget);
    };
    const handOn = (serve: (socket: ClientSocket) => void, unread: Buffer): void => {
      forget();
      if (socket.destroyed) return;
      if (unread.length > 0) socket.unshift(unread);
      serve(socket);
    };
    const giveUp = (): void => handOn(http2, first);
    const compare = (): void => {
      const chunk = socket.read() as Buffer | null;
      if (chunk === null) return;
      first = Buffer.concat([first, chunk]);
      const length = Math.min(first.length, socketGreeting.length);
      if (first.compare(socketGreeting, 0, length, 0, length) !== 0) giveUp();
      else if (length === socketGreeting.length) handOn(envelopes, first.subarray(length));
    };
    const timeout = clock.after(GREETING_MS_MAX, giveUp);
    this.#undecided.add(giveUp);
    socket.on("error", () => {});
    return void socket.on("readable", compare).on("close", forget);
  }

  /** Passes undecided and later connections to HTTP/2, whose shutdown then includes them. */
  stop(): void {
    this.#isStopped = true;
    for (const giveUp of this.#undecided) giveUp();
  }
}
