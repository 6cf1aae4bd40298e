/**
 * On a node that follows: requests go on to the node that leads, and its answers come back, streams
 * too. Answered here are those about the node itself (/health, /metrics, its settings), the
 * console with GET /session, which must work while no node leads, and reads that may be old:
 *
 *   GET /query?db=…&q=…&stale=true
 *
 * Each connection of a client goes on as one of its own, so that the other node knows its clients.
 */
import { Agent, request as openRequest } from "node:http";
import type { ClientRequest, IncomingMessage, RequestListener } from "node:http";
import type { Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { LeaderRoute } from "../leader-route.ts";
import { readOnlyHeader } from "./console/visits.ts";
import { withoutPrefix } from "./console/web-settings.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { httpError, retryAfterSeconds } from "./http-errors.ts";

const answeredHere = /^\/(?:health|health\/ready|metrics|ping|openapi\.json)$/;
const aboutThisNode = /^\/api\/v1\/(?:cluster(?:\/\w+)?|server|reload)$/;
const ofConsole = /^\/(?:console(?:\/[^?]*)?)?(?:\?|$)/;
const staleParameter = /(^|&)stale=(?:true|1)(?=&|$)/;
/** About one connection, and not about the request. */
const ofConnection = new Set(["connection", "keep-alive", "proxy-connection", "upgrade", "expect"]);

/** The URL without the parameter that only matters on a node that follows. */
export function withoutStale(url: string): string {
  const mark = url.indexOf("?");
  if (mark < 0 || !url.includes("stale=", mark)) return url;
  const query = url.slice(mark + 1).replace(staleParameter, "").replace(/^&/, "");
  return query === "" ? url.slice(0, mark) : `${url.slice(0, mark)}?${query}`;
}

/** Takes over the requests of a server. */
export function forwardRequests(server: Server, leader: LeaderRoute, web?: WebSettings): void {
  // The first listener answers; those behind it only count.
  const [answer, ...others] = server.listeners("request") as RequestListener[];
  const agents = new WeakMap<Duplex, Agent>();
  server.removeAllListeners("request");
  server.on("request", (request, response) => {
    const url = withoutPrefix(request.url ?? "", web?.prefix ?? "");
    const isSession = request.method === "GET" && /^\/session(?:\?|$)/.test(url) && leader.hasRows;
    if (isSession && request.headers.cookie !== undefined) {
      // It may have logged in or out just now, which the leader has stored.
      void leader.catchUp().then(() => {
        leader.refresh("logins");
        answer?.(request, response);
      });
      return;
    }
    const isPage = isSession || ofConsole.test(url);
    if (isPage || isAnsweredHere(url, request, leader)) {
      leader.refresh(isPage ? "keys" : "all");
      answer?.(request, response);
      return;
    }
    const { socket } = request;
    const agent = agents.get(socket) ?? agentOf(socket, leader);
    agents.set(socket, agent);
    forward({ request, response, agent, url, added: addedHeaders(request, web) });
  });
  for (const each of others) server.on("request", each);
}

/** What the other node cannot see for itself. */
function addedHeaders({ socket }: IncomingMessage, web: WebSettings | undefined): string[] {
  return [
    ...(socket instanceof TLSSocket ? ["x-forwarded-proto", "https"] : []),
    ...(web?.mode() === "read-only" ? [readOnlyHeader, "1"] : []),
  ];
}

function isAnsweredHere(
  url: string,
  { method, headers }: IncomingMessage,
  leader: LeaderRoute,
): boolean {
  const [path = "", query = ""] = url.split("?", 2);
  if (answeredHere.test(path) || aboutThisNode.test(path)) return true;
  if (!leader.hasRows) return false;
  // It ends with the log of the cluster, so it is never old, and the leader is spared the work.
  if (path === "/api/v1/backup") return true;
  // A stream of events takes them from others.
  if (!staleParameter.test(query) || headers.accept?.includes("text/event-stream")) return false;
  return (method === "GET" || method === "HEAD" || path === "/query") && !leader.isPartial;
}

/** Opens one connection at a time, for one client. */
function agentOf(client: IncomingMessage["socket"], leader: LeaderRoute): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  agent.createConnection = (_options, done) => {
    const connecting = leader.connect(client);
    // An agent takes any stream that a request can be written to.
    const opened = done as (error: Error | null, connection?: Duplex) => void;
    connecting.then((connection) => opened(null, connection), (error: Error) => opened(error));
    return undefined;
  };
  client.once("close", () => agent.destroy());
  return agent;
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly agent: Agent;
  /** Without the prefix. */
  readonly url: string;
  /** Names and values of headers. */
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
    headers: [...passedOn(request.rawHeaders), ...added],
  });
  response.once("close", () => forwarded.destroy());
  forwarded.once("response", (answer) => {
    response.writeHead(
      answer.statusCode ?? 502,
      answer.statusMessage ?? "",
      passedOn(answer.rawHeaders),
    );
    // A stream may send nothing for long.
    response.flushHeaders();
    answer.pipe(response);
    answer.once("error", () => response.destroy());
  });
  forwarded.on("error", (error) => {
    if (response.headersSent || response.destroyed) return void response.destroy();
    // The other node has closed an idle connection just then.
    const isUnread = forwarded.reusedSocket && !hasBody && !isAgain;
    if (isUnread) forward(exchange, true);
    else fail(path, response, error);
  });
  if (hasBody) request.pipe(forwarded);
  else forwarded.end();
}

function passedOn(rawHeaders: readonly string[]): string[] {
  const headers: string[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const [name = "", value = ""] = rawHeaders.slice(at, at + 2);
    if (!ofConnection.has(name.toLowerCase())) headers.push(name, value);
  }
  return headers;
}

function fail(url: string, response: ServerResponse, thrown: Error): void {
  const text = "The node that leads is gone: the request may have been done or not";
  const error = isCronosError(thrown) ? thrown : new CronosError("UNAVAILABLE", text);
  const { status, body } = httpError(error);
  const isInflux = !url.startsWith("/api/") && !url.startsWith("/session");
  response.writeHead(status, {
    "content-type": "application/json; charset=utf-8",
    "retry-after": String(retryAfterSeconds),
    // What the client still sends is read by nobody.
    connection: "close",
  });
  response.end(JSON.stringify(isInflux ? { error: body.error.message } : body));
}
