/**
 * Forwards gRPC calls from a follower to the leader, stream by stream, and returns the responses
 * with their trailers. Health checks, reflection and stale reads (metadata `cronos-stale: true`)
 * are served locally.
 *
 *   client ── HTTP/2 ──> follower ──┬── one session per client ──> leader
 *                                   └── one in-process session per client ──> local services
 */
import { connect, constants, createServer } from "node:http2";
import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  OutgoingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from "node:http2";
import { duplexPair } from "node:stream";
import type { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import { toCronosError } from "../../base/errors.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import type { ClientSocket } from "../open-port.ts";
import { raiseReceiveWindows } from "./receive-windows.ts";

const localServicePattern = /^\/grpc\.(?:health|reflection)\./;
const staleHeader = "cronos-stale";
/**
 * The trailer that marks a call as not executed, so that the client can retry it (grpc-status.ts).
 */
export const callNotExecutedTrailers: OutgoingHttpHeaders = { "cronos-not-run": "1" };
/** The attempt limit for a call whose upstream session closes before the call is sent. */
const ATTEMPTS_MAX = 3;
export const http2Settings = { maxConcurrentStreams: 100_000 };

export interface LeaderCallForwarderOptions {
  readonly leader: LeaderConnector;
  /** Hands a connection to this node's local services. */
  readonly serveHere: (connection: Duplex) => void;
}

export class LeaderCallForwarder {
  readonly #options: LeaderCallForwarderOptions;
  readonly #server = createServer({ settings: http2Settings });
  readonly #sessions = new Set<ServerHttp2Session>();

  constructor(options: LeaderCallForwarderOptions) {
    this.#options = options;
    this.#server.on("session", (session) => this.#opened(session));
  }

  /** Serves a connection of a client. */
  take(socket: ClientSocket): void {
    this.#server.emit("connection", socket);
  }

  /** Stops accepting calls, and resolves when the calls in progress have finished. */
  async drain(): Promise<void> {
    const closing = [...this.#sessions].map((session) => {
      return new Promise<void>((resolve) => session.close(resolve));
    });
    await Promise.all(closing);
  }

  #opened(session: ServerHttp2Session): void {
    const { leader, serveHere } = this.#options;
    this.#sessions.add(session);
    raiseReceiveWindows(session);
    session.on("error", () => {});
    session.once("close", () => this.#sessions.delete(session));
    const upstream = new Upstream(session, async (isHere) => {
      if (!isHere) return leader.connect(session.socket);
      const [near, far] = duplexPair();
      serveHere(far);
      return near;
    });
    session.on("stream", (stream, headers) => {
      stream.on("error", () => {});
      void this.#pass(stream, headers, upstream);
    });
  }

  async #pass(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    upstream: Upstream,
  ): Promise<void> {
    const { leader } = this.#options;
    const isNodeLocal = localServicePattern.test(headers[":path"] ?? "");
    if (isNodeLocal) leader.refresh();
    const isHere =
      isNodeLocal || (headers[staleHeader] === "true" && (await leader.refreshAllShards()));
    for (let attempt = 1; ; attempt++) {
      try {
        const session = await upstream.session(isHere);
        const request = session.request(forwardedHeaders(headers), { endStream: false });
        forward(stream, request);
        return;
      } catch (error) {
        // The session may have just closed. Nothing was sent, so a retry is safe.
        if (attempt < ATTEMPTS_MAX && !stream.destroyed) continue;
        fail(stream, toCronosError(error).message, callNotExecutedTrailers);
        return;
      }
    }
  }
}

/** The upstream HTTP/2 sessions of one client: one to the leader and one to the local services. */
class Upstream {
  readonly #connect: (isHere: boolean) => Promise<Duplex>;
  readonly #sessions = new Map<boolean, Promise<ClientHttp2Session>>();

  constructor(client: ServerHttp2Session, connectTo: (isHere: boolean) => Promise<Duplex>) {
    this.#connect = connectTo;
    client.once("close", () => {
      for (const session of this.#sessions.values()) {
        session.then(
          (opened) => opened.destroy(),
          () => undefined,
        );
      }
    });
  }

  session(isHere: boolean): Promise<ClientHttp2Session> {
    const known = this.#sessions.get(isHere);
    if (known !== undefined) return known;
    const opening = this.#open(isHere);
    this.#sessions.set(isHere, opening);
    opening.catch(() => this.#sessions.delete(isHere));
    return opening;
  }

  async #open(isHere: boolean): Promise<ClientHttp2Session> {
    const connection = await this.#connect(isHere);
    const session = connect("http://cronosdb", {
      createConnection: () => connection,
      settings: http2Settings,
    });
    const forget = (): void => void this.#sessions.delete(isHere);
    session.on("error", forget).once("close", forget).once("goaway", forget);
    raiseReceiveWindows(session);
    return session;
  }
}

function forwardedHeaders(headers: IncomingHttpHeaders): OutgoingHttpHeaders {
  const { [staleHeader]: _, ...others } = headers;
  return others;
}

function forward(client: ServerHttp2Stream, upstream: ClientHttp2Stream): void {
  let trailers: OutgoingHttpHeaders | undefined;
  let isEnding = false;
  const finish = (): void => {
    if (!isEnding || client.destroyed) return;
    if (trailers !== undefined) client.sendTrailers(trailers);
    else if (upstream.destroyed)
      client.sendTrailers(unavailableTrailers("The leader is unavailable"));
  };
  upstream.on("response", (headers, flags) => {
    if (client.destroyed) return;
    const isOver = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
    client.respond(headers, isOver ? { endStream: true } : { waitForTrailers: true });
    if (!isOver) upstream.pipe(client);
  });
  upstream.on("trailers", (received) => {
    trailers = received;
    finish();
  });
  client.on("wantTrailers", () => {
    isEnding = true;
    finish();
  });
  upstream.on("error", () => {});
  upstream.once("close", () => {
    const isRefused = upstream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
    if (!client.headersSent)
      fail(client, "The leader is unavailable", isRefused ? callNotExecutedTrailers : {});
    else if (!upstream.readableEnded) client.end();
    finish();
  });
  client.once("close", () => upstream.close(client.rstCode));
  client.pipe(upstream);
}

export function unavailableTrailers(message: string): OutgoingHttpHeaders {
  return {
    "grpc-status": status.UNAVAILABLE,
    "grpc-message": encodeURI(message),
    "cronos-code": "UNAVAILABLE",
  };
}

function fail(stream: ServerHttp2Stream, message: string, more: OutgoingHttpHeaders): void {
  if (stream.destroyed || stream.headersSent) return;
  const answer = { ":status": 200, "content-type": "application/grpc" };
  const headers = { ...answer, ...unavailableTrailers(message), ...more };
  stream.respond(headers, { endStream: true });
}
