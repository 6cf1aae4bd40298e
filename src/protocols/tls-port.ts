/**
 * TLS and plain text on one port, distinguished by the first byte that a client sends: a TLS
 * handshake begins with 22, and no request of HTTP, gRPC or RESP does.
 *
 *   accepted ── 22 ──> handshake ── agreed ──> secure(socket)
 *            │             └── refused, or too slow ──> closed
 *            └── another byte, or silence ──> plain(socket)
 *
 * A silent connection is passed on as plain text: each protocol has its own timeout for such
 * clients.
 */
import type { Socket } from "node:net";
import { createServer } from "node:tls";
import type { SecureContextOptions, Server, TLSSocket } from "node:tls";
import type { Clock, Timer } from "../ports/clock.ts";

/** How long a client may be silent at first before it counts as a plain-text client. */
const SILENCE_MS = 5_000;
/** Timeout of the TLS handshake: after a restart, all clients do it at once. */
const HANDSHAKE_MS = 30_000;
/** Most connections before or in the handshake; further ones are closed. */
const WAITING_MAX = 10_000;
const handshakeByte = 22;

/** PEM. With authorities, clients must have a certificate signed by one of them. */
export interface TlsContent {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca?: Buffer;
}

/** The TLS settings of the listeners of a server. */
export interface ListenerTls {
  /** A new object after the certificate was renewed, for new connections. */
  readonly content: TlsContent;
  /** Whether plain text is rejected on HTTP and gRPC, too. */
  readonly isOnly: boolean;
  /** Called when a client and the server do not agree on TLS, with the client's address. */
  refused?(client: string, reason: string): void;
}

export interface TlsPortOptions {
  readonly tls: Pick<ListenerTls, "content" | "refused">;
  readonly clock: Clock;
  /** What is spoken over TLS, by its names in ALPN. */
  readonly protocols?: readonly string[];
  /** Takes a connection whose client has agreed on TLS. */
  secure(socket: TLSSocket): void;
  /** Takes a connection as it came, with all that was sent. */
  plain(socket: Socket): void;
}

/** A connection that has not come through yet, and how long it may take. */
interface Waiting {
  readonly socket: Socket;
  readonly patience: Timer;
}

export class TlsPort {
  readonly #options: TlsPortOptions;
  readonly #server: Server;
  /** By both ends, which the socket of TLS has in common with the one below it. */
  readonly #waiting = new Map<string, Waiting>();
  #content: TlsContent;

  constructor(options: TlsPortOptions) {
    const { tls, protocols } = options;
    this.#options = options;
    this.#content = tls.content;
    const checksClients = tls.content.ca !== undefined;
    this.#server = createServer({
      ...contextOptions(tls.content),
      ...(protocols === undefined ? {} : { ALPNProtocols: [...protocols] }),
      requestCert: checksClients,
      rejectUnauthorized: checksClients,
    });
    this.#server.on("secureConnection", (socket) => {
      this.#forget(endsOf(socket));
      options.secure(socket);
    });
    // Not all that fails closes the connection by itself.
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
    const ends = endsOf(socket);
    const ignore = (): void => {};
    const gone = (): void => {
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
        const patience = clock.after(HANDSHAKE_MS, () => socket.destroy());
        this.#waiting.set(ends, { socket, patience });
        this.#shakeHands(socket);
      } else {
        socket.off("close", gone).off("error", ignore);
        this.#options.plain(socket);
      }
    };
    // soon(): bytes that came while the process was busy are read first.
    const silence = clock.after(SILENCE_MS, () => clock.soon(handOn));
    this.#waiting.set(ends, { socket, patience: silence });
    socket.on("readable", handOn).on("error", ignore).on("close", gone);
  }

  /** Closes what has not come through yet. */
  close(): void {
    for (const { socket } of this.#waiting.values()) socket.destroy();
  }

  #forget(ends: string): void {
    this.#waiting.get(ends)?.patience.cancel();
    this.#waiting.delete(ends);
  }

  #shakeHands(socket: Socket): void {
    const { content } = this.#options.tls;
    if (content !== this.#content) {
      this.#server.setSecureContext(contextOptions(content));
      this.#content = content;
    }
    this.#server.emit("connection", socket);
  }
}

function contextOptions({ cert, key, ca }: TlsContent): SecureContextOptions {
  return { cert, key, ...(ca === undefined ? {} : { ca }), minVersion: "TLSv1.2" };
}

/** Why the handshake failed; undefined if the client just left. */
function refusalOf(error: Error, socket: TLSSocket): string | undefined {
  const { code = error.message } = error as NodeJS.ErrnoException;
  // Types have an Error here, Node a code, or null.
  const fault = socket.authorizationError as unknown;
  const cause = typeof fault === "string" ? `certificate refused: ${fault}` : code;
  if (cause === "ECONNRESET" || cause === "EPIPE") return undefined;
  return cause
    .replace(/^ERR_(?:SSL|TLS)_/, "")
    .replaceAll("_", " ")
    .toLowerCase();
}

/** A socket of TLS that was closed already has no address; the one below it still does. */
function addressOf(socket: TLSSocket & { readonly _parent?: Socket | null }): string {
  const known = socket.remoteAddress === undefined ? (socket._parent ?? socket) : socket;
  return `${known.remoteAddress}:${known.remotePort}`;
}

function endsOf(socket: Socket): string {
  const { remoteAddress, remotePort, localAddress } = socket;
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
