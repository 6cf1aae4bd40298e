/**
 * Forwards gRPC calls from a follower to the leader, stream by stream, and returns the responses
 * with their trailers. Health checks, reflection and stale reads (metadata `cronos-stale: true`)
 * are served locally.
 *
 *   client ── HTTP/2 ──> follower ──┬── one session per client ──> leader
 *                                   └── one in-process session per client ──> local services
 */
import { constants, createServer } from "node:http2";
import type {
  ClientHttp2Stream,
  IncomingHttpHeaders,
  OutgoingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from "node:http2";
import { duplexPair } from "node:stream";
import type { Duplex } from "node:stream";
import type { LeaderConnector } from "../leader-connector.ts";
import type { ClientSocket } from "../open-port.ts";
import { cancelUpstream, isCancelRequest, serveCancelRequests } from "./cancel-requests.ts";
import { raiseReceiveWindows } from "./receive-windows.ts";
import {
  http2Options,
  lostCallTrailers,
  notRunTrailers,
  UpstreamSession,
} from "./upstream-session.ts";

const localServicePattern = /^\/grpc\.(?:health|reflection)\./;
const staleHeader = "cronos-stale";

type Upstreams = Readonly<Record<"leader" | "here", UpstreamSession>>;

export interface LeaderCallForwarderOptions {
  readonly leader: LeaderConnector;
  /** Hands a connection to this node's local services. */
  readonly serveHere: (connection: Duplex) => void;
}

export class LeaderCallForwarder {
  readonly #options: LeaderCallForwarderOptions;
  readonly #server = createServer(http2Options);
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
    serveCancelRequests(session);
    session.on("error", () => {});
    const upstreams: Upstreams = {
      leader: new UpstreamSession(async () => leader.connect(session.socket), { redials: true }),
      here: new UpstreamSession(async () => {
        const [near, far] = duplexPair();
        serveHere(far);
        return near;
      }),
    };
    session.once("close", () => {
      this.#sessions.delete(session);
      for (const upstream of Object.values(upstreams)) upstream.close();
    });
    session.on("stream", (stream, headers) => {
      stream.on("error", () => {});
      if (isCancelRequest(headers)) fail(stream, { "grpc-status": 0 });
      else void this.#pass(stream, headers, upstreams);
    });
  }

  async #pass(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    upstreams: Upstreams,
  ): Promise<void> {
    const { leader } = this.#options;
    const isNodeLocal = localServicePattern.test(headers[":path"] ?? "");
    if (isNodeLocal) leader.refresh("keys");
    const isHere =
      isNodeLocal || (headers[staleHeader] === "true" && (await leader.refreshAllShards()));
    const upstream = isHere ? upstreams.here : upstreams.leader;
    try {
      forward(stream, await upstream.request(forwardedHeaders(headers), () => !stream.destroyed));
    } catch (error) {
      fail(stream, notRunTrailers(error));
    }
  }
}

function forwardedHeaders(headers: IncomingHttpHeaders): OutgoingHttpHeaders {
  const { [staleHeader]: _, ...others } = headers;
  return others;
}

function forward(client: ServerHttp2Stream, upstream: ClientHttp2Stream): void {
  let trailers: OutgoingHttpHeaders | undefined;
  let isEnding = false;
  const lost = () => lostCallTrailers(upstream, "The leader is unavailable");
  const finish = (): void => {
    if (!isEnding || client.destroyed) return;
    if (trailers !== undefined) client.sendTrailers(trailers);
    else if (upstream.destroyed) client.sendTrailers(lost());
  };
  upstream.on("response", (headers, flags) => {
    if (client.destroyed || client.closed) return;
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
  upstream.once("close", () => {
    if (!client.headersSent) fail(client, lost());
    else if (!upstream.readableEnded) client.end();
    finish();
  });
  client.once("close", () => cancelUpstream(upstream));
  client.pipe(upstream);
}

function fail(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
  if (stream.destroyed || stream.closed || stream.headersSent) return;
  const headers = { ":status": 200, "content-type": "application/grpc", ...trailers };
  stream.respond(headers, { endStream: true });
}
