/**
 * Proxies HTTP requests to another server, including streaming responses. Each client connection
 * gets a separate upstream connection, so that the upstream server can identify its clients.
 */
import { Agent, request as openRequest } from "node:http";
import type {
  ClientRequest,
  IncomingMessage,
  RequestListener,
  Server,
  ServerResponse,
} from "node:http";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { isWritingQuery } from "../../engine/operations/series-operations.ts";
import { isPeerGone, PEER_GONE } from "../paced-close.ts";
import type { MetaShardConnector } from "../leader-connector.ts";
import { readOnlyHeader } from "./console/browser-checks.ts";
import { stripUrlPrefix } from "./console/web-settings.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { toHttpError, defaultRetryAfterSeconds } from "./http-errors.ts";

/** Hop-by-hop headers, which are not forwarded. */
const hopByHopHeaders = new Set(["connection", "keep-alive", "proxy-connection", "upgrade"]);

export interface UpstreamServer {
  readonly route: MetaShardConnector;
  /** The name of the upstream server in error messages. */
  readonly name: string;
  readonly web: WebSettings | undefined;
}

/**
 * Routes a request by calling either `answer` (serve it locally) or `pass` (proxy it). `url` has no
 * path prefix.
 */
type RequestRouter = (
  request: IncomingMessage,
  url: string,
  ways: Record<"answer" | "pass", () => void>,
) => void;

/** Intercepts the server's requests, and lets `decide` serve each locally or proxy it. */
export function proxyRequests(server: Server, to: UpstreamServer, decide: RequestRouter): void {
  const { route, name, web } = to;
  // The first listener is Fastify's handler; the others only count requests.
  const [answer, ...others] = server.listeners("request") as RequestListener[];
  const agents = new WeakMap<Duplex, Agent>();
  server.removeAllListeners("request");
  server.on("request", (request, response) => {
    const url = stripUrlPrefix(request.url ?? "", web?.prefix ?? "");
    const pass = (): void => {
      const { socket } = request;
      const agent = agents.get(socket) ?? agentOf(socket, route);
      agents.set(socket, agent);
      forward({ request, response, agent, name, url, added: addedHeaders(request, web) });
    };
    decide(request, url, { answer: () => answer?.(request, response), pass });
  });
  for (const each of others) server.on("request", each);
}

/**
 * Returns headers that inform the upstream server of TLS and of a read-only console on this node.
 */
function addedHeaders({ socket }: IncomingMessage, web: WebSettings | undefined): string[] {
  return [
    ...(socket instanceof TLSSocket ? ["x-forwarded-proto", "https"] : []),
    ...(web?.mode() === "read-only" ? [readOnlyHeader, "1"] : []),
  ];
}

/** Creates an agent that keeps at most one upstream connection for a client. */
function agentOf(client: IncomingMessage["socket"], route: MetaShardConnector): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  agent.createConnection = (_options, done) => {
    const connecting = route.connect(client);
    // The cast is safe, because an agent accepts any duplex stream as a connection.
    const opened = done as (error: Error | null, connection?: Duplex) => void;
    connecting.then(
      (connection) => opened(null, connection),
      (error: Error) => opened(error),
    );
    return undefined;
  };
  // The upstream server must not go on delivering events while the socket waits to be closed.
  client.once("close", () => agent.destroy()).once(PEER_GONE, () => agent.destroy());
  return agent;
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly agent: Agent;
  readonly name: string;
  /** The request's URL without the path prefix. */
  readonly url: string;
  /** Extra headers, as alternating names and values. */
  readonly added: readonly string[];
}

function forward(exchange: Exchange, isAgain = false): void {
  const { request, response, agent, url: path, added } = exchange;
  const { method = "GET", headers } = request;
  const hasBody = "transfer-encoding" in headers || Number(headers["content-length"] ?? 0) > 0;
  const forwarded: ClientRequest = openRequest({
    agent,
    method,
    path,
    headers: [...endToEndHeaders(request.rawHeaders), ...added],
  });
  response.once("close", () => forwarded.destroy());
  forwarded.once("continue", () => response.writeContinue());
  let received: IncomingMessage | undefined;
  forwarded.once("response", (answer) => {
    received = answer;
    response.writeHead(
      answer.statusCode ?? 502,
      answer.statusMessage ?? "",
      endToEndHeaders(answer.rawHeaders),
    );
    // Send the headers now, because a stream may stay silent for a long time.
    response.flushHeaders();
    answer.pipe(response);
    answer.once("error", () => response.destroy());
  });
  forwarded.on("error", (error) => {
    // Ignore an upstream error after a complete response, which is still being relayed to the
    // client.
    if (received?.complete === true) return;
    const isAbandoned = response.destroyed || isPeerGone(request.socket);
    if (response.headersSent || isAbandoned) return void response.destroy();
    // The other server may have closed an idle connection just then, or died after it ran the
    // request. The two cannot be told apart, so only a read is repeated.
    const mayRepeat = forwarded.reusedSocket && !hasBody && !isAgain && onlyReads(method, path);
    if (mayRepeat) forward(exchange, true);
    else fail(exchange, error);
  });
  if (hasBody) request.pipe(forwarded);
  else forwarded.end();
}

/**
 * Returns whether a request is safe to repeat. The method alone does not tell, because InfluxDB's
 * protocol accepts writing statements with GET.
 */
function onlyReads(method: string, url: string): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  const parameters = new URLSearchParams(url.slice(url.indexOf("?") + 1));
  const query = parameters.get("q");
  return query === null || (!parameters.has("params") && !isWritingQuery(query));
}

function endToEndHeaders(rawHeaders: readonly string[]): string[] {
  const headers: string[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const [name = "", value = ""] = rawHeaders.slice(at, at + 2);
    if (!hopByHopHeaders.has(name.toLowerCase())) headers.push(name, value);
  }
  return headers;
}

function fail({ url, response, name }: Exchange, thrown: Error): void {
  const text = `${name} is unavailable: the request may or may not have been applied`;
  const error = isCronosError(thrown) ? thrown : new CronosError("UNAVAILABLE", text);
  const { status, body } = toHttpError(error);
  const isInflux = !url.startsWith("/api/") && !url.startsWith("/session");
  response.writeHead(status, {
    "content-type": "application/json; charset=utf-8",
    "retry-after": String(defaultRetryAfterSeconds),
    // Close the connection, because the rest of the request body will not be read.
    connection: "close",
  });
  response.end(JSON.stringify(isInflux ? { error: body.error.message } : body));
}
