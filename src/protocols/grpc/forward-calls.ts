/**
 * Forwards gRPC calls from a follower to the leader, stream by stream, and returns the responses
 * with their trailers. Health checks, reflection and stale reads (metadata `cronos-stale: true`)
 * are served locally.
 *
 *   client ── HTTP/2 ──> follower ──┬── one session per client ──> leader
 *                                   └── one in-process session per client ──> local services
 */
import { createServer } from "node:http2";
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
import { isStreamOpen } from "./closed-streams.ts";
import { raiseReceiveWindows } from "./receive-windows.ts";
import { passResponse } from "./upstream-response.ts";
import { http2Options, notRunTrailers, UpstreamSession } from "./upstream-session.ts";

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
  passResponse(upstream, {
    client,
    lostMessage: "The leader is unavailable",
    begin: (headers) =>
      void (isStreamOpen(client) && client.respond(headers, { waitForTrailers: true })),
    write: (piece) => !isStreamOpen(client) || client.write(piece),
    end: (trailers) => {
      if (!client.headersSent) return fail(client, trailers);
      client.once("wantTrailers", () => isStreamOpen(client) && client.sendTrailers(trailers));
      return void client.end();
    },
  });
  client.once("close", () => cancelUpstream(upstream));
  client.pipe(upstream);
}

function fail(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
  if (!isStreamOpen(stream) || stream.headersSent) return;
  const headers = { ":status": 200, "content-type": "application/grpc", ...trailers };
  stream.respond(headers, { endStream: true });
}
