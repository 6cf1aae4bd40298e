/**
 * Serves TLS and plain text on one port, distinguished by the client's first byte. A TLS handshake
 * starts with the byte 22, which no HTTP, gRPC or RESP request does.
 *
 *   accepted ── 22 ──> handshake ── succeeds ──> secure(socket)
 *            │             └── fails, or times out ──> closed
 *            └── another byte, or silence ──> plain(socket)
 *
 * A silent connection is treated as plain text, because each protocol has its own idle timeout.
 */
import type { Socket } from "node:net";
import { createServer } from "node:tls";
import type { SecureContextOptions, Server, TLSSocket } from "node:tls";
import type { Clock, Timer } from "../ports/clock.ts";

/** How long a client may be silent at first before it counts as a plain-text client. */
const SILENCE_MS = 5_000;
/** The TLS handshake timeout. It is long because all clients reconnect at once after a restart. */
const HANDSHAKE_MS = 30_000;
/** The maximum number of connections before or in the handshake. Further connections are closed. */
const WAITING_MAX = 10_000;
const handshakeByte = 22;

/**
 * A certificate and key in PEM format. If `ca` is set, clients need a certificate that it signed.
 */
export interface TlsCredentials {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca?: Buffer;
}

/** The TLS settings of the listeners of a server. */
export interface ListenerTlsSettings {
  /** The current certificate. A renewal replaces the object, and affects only new connections. */
  readonly content: TlsCredentials;
  /** Whether plain text is rejected on HTTP and gRPC, too. */
  readonly isOnly: boolean;
  /** Called with the client's address when a TLS handshake fails. */
  refused?(client: string, reason: string): void;
}

export interface TlsPortOptions {
  readonly tls: Pick<ListenerTlsSettings, "content" | "refused">;
  readonly clock: Clock;
  /** The application protocols to offer in ALPN. */
  readonly protocols?: readonly string[];
  /** Receives a connection that has completed the TLS handshake. */
  secure(socket: TLSSocket): void;
  /** Receives a plain-text connection, with all its input still unread. */
  plain(socket: Socket): void;
}

/** A connection that is waiting for its first byte or its handshake, and its timeout. */
interface PendingConnection {
  readonly socket: Socket;
  readonly timeout: Timer;
}

export class TlsDetectingPort {
  readonly #options: TlsPortOptions;
  readonly #server: Server;
  /**
   * The pending connections, keyed by the addresses that a TLS socket shares with its TCP socket.
   */
  readonly #waiting = new Map<string, PendingConnection>();
  #credentials: TlsCredentials;

  constructor(options: TlsPortOptions) {
    const { tls, protocols } = options;
    this.#options = options;
    this.#credentials = tls.content;
    const checksClients = tls.content.ca !== undefined;
    this.#server = createServer({
      ...contextOptions(tls.content),
      ...(protocols === undefined ? {} : { ALPNProtocols: [...protocols] }),
      requestCert: checksClients,
      rejectUnauthorized: checksClients,
    });
    this.#server.on("secureConnection", (socket) => {
      this.#forget(endpointsOf(socket));
      options.secure(socket);
    });
    // Some handshake errors leave the socket open, so close it explicitly.
    this.#server.on("tlsClientError", (error, socket) => {
      const reason = refusalOf(error, socket);
      if (reason !== undefined) tls.refused?.(addressOf(socket), reason);
      socket.destroy();
    });
  }

  /** Takes a connection that was just accepted. */
  take(socket: Socket): void {
    if (this.#waiting.size >= WAITING_MAX) {
      socket.destroy();
      return;
    }
    const { clock } = this.#options;
    const ends = endpointsOf(socket);
    const ignore = (): void => {};
    const onClosed = (): void => {
      if (this.#waiting.get(ends)?.socket === socket) this.#forget(ends);
    };
    let isSorted = false;
    const handOn = (): void => {
      if (isSorted || socket.destroyed) return;
      isSorted = true;
      this.#forget(ends);
      socket.off("readable", handOn);
      const first = socket.read() as Buffer | null;
      if (first !== null) socket.unshift(first);
      if (first?.[0] === handshakeByte) {
        const timeout = clock.after(HANDSHAKE_MS, () => socket.destroy());
        this.#waiting.set(ends, { socket, timeout });
        this.#shakeHands(socket);
      } else {
        socket.off("close", onClosed).off("error", ignore);
        this.#options.plain(socket);
      }
    };
    // Wait one more tick, so that bytes that arrived while the process was busy are read first.
    const silence = clock.after(SILENCE_MS, () => clock.soon(handOn));
    this.#waiting.set(ends, { socket, timeout: silence });
    socket.on("readable", handOn).on("error", ignore).on("close", onClosed);
  }

  /** Closes the connections that have not been passed to a protocol yet. */
  close(): void {
    for (const { socket } of this.#waiting.values()) socket.destroy();
  }

  #forget(ends: string): void {
    this.#waiting.get(ends)?.timeout.cancel();
    this.#waiting.delete(ends);
  }

  #shakeHands(socket: Socket): void {
    const { content } = this.#options.tls;
    if (content !== this.#credentials) {
      this.#server.setSecureContext(contextOptions(content));
      this.#credentials = content;
    }
    this.#server.emit("connection", socket);
  }
}

function contextOptions({ cert, key, ca }: TlsCredentials): SecureContextOptions {
  return { cert, key, ...(ca === undefined ? {} : { ca }), minVersion: "TLSv1.2" };
}

/** Returns why the handshake failed, or undefined if the client simply disconnected. */
function refusalOf(error: Error, socket: TLSSocket): string | undefined {
  const { code = error.message } = error as NodeJS.ErrnoException;
  // The type declarations say Error, but Node sets a code string or null.
  const fault = socket.authorizationError as unknown;
  const cause = typeof fault === "string" ? `certificate refused: ${fault}` : code;
  if (cause === "ECONNRESET" || cause === "EPIPE") return undefined;
  return cause
    .replace(/^ERR_(?:SSL|TLS)_/, "")
    .replaceAll("_", " ")
    .toLowerCase();
}

/** Returns the client's address. A closed TLS socket has none, but its TCP socket still does. */
function addressOf(socket: TLSSocket & { readonly _parent?: Socket | null }): string {
  const known = socket.remoteAddress === undefined ? (socket._parent ?? socket) : socket;
  return `${known.remoteAddress}:${known.remotePort}`;
}

function endpointsOf(socket: Socket): string {
  const { remoteAddress, remotePort, localAddress } = socket;
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
