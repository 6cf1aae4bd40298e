/**
 * Serves a table of routes with Fastify.
 *
 *   request -> validation (check-request.ts) -> route.handle   -> response
 *                           any thrown value -> http-errors.ts -> response
 */
import fastify from "fastify";
import type { FastifyInstance, FastifyRequest, RouteOptions } from "fastify";
import type { CronosError } from "../../base/errors.ts";
import { isCronosError } from "../../base/errors.ts";
import { authenticateHeader, preverifyHeaderPassword } from "../../engine/auth/request-auth.ts";
import { parseSeriesCredentials } from "../../engine/series/access/series-credentials.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { ClientRegistry } from "../clients.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import { LISTEN_BACKLOG } from "../open-port.ts";
import type { ClientSocket, PortOpener } from "../open-port.ts";
import { paceClose } from "../paced-close.ts";
import type { ListenerTlsSettings } from "../tls-detecting-port.ts";
import { admitRequest, chargeBodyBytes } from "./admit-request.ts";
import type { RouteCompressionConfig } from "./compress-responses.ts";
import { jsonContentType } from "./documents/document-response.ts";
import { meterBodies } from "./meter-bodies.ts";
import { validateRequest } from "./check-request.ts";
import { compressResponses } from "./compress-responses.ts";
import {
  sessionRequestInfoOf,
  rejectReadOnlyBrowserWrite,
  installBrowserSupport,
} from "./console/browsers.ts";
import { isFromConsole } from "./console/request-origin.ts";
import { browserContextOf } from "./console/browser-checks.ts";
import { stripUrlPrefix } from "./console/web-settings.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { installCors, rejectCrossSite } from "./cross-origin.ts";
import { forwardRequestsToLeader, stripStaleReadParameter } from "./forward-requests.ts";
import { routeGatewayRequests } from "./gateway-requests.ts";
import type { GatewayMetaShardConnector } from "./gateway-requests.ts";
import { toHttpError, retryAfterSecondsOf, requestForLog } from "./http-errors.ts";
import type { InfluxOptions } from "./influx/serve-influx.ts";
import { serveInflux } from "./influx/serve-influx.ts";
import { withAuditLogging } from "./audit-requests.ts";
import { OpenConnectionTracker } from "./open-connection-tracker.ts";
import { waitForTurn, waitIfPaused, registerRequestsAsClients } from "./open-request.ts";
import { OpenStreamRegistry } from "./open-stream-registry.ts";
import {
  hasLargeBody,
  installBodyParsers,
  bufferedBodyContentLength,
  bodyBytesIfNoContentLength,
} from "./read-body.ts";
import type { RouteBodyConfig } from "./read-body.ts";
import type { ErrorResponder } from "./refused-requests.ts";
import { notFoundHandler, rejectMalformedRequest, malformedUrlError } from "./refused-requests.ts";
import { traceRequests } from "./request-spans.ts";
import {
  commandPath,
  isWriteRoute,
  isServerSentEventsRoute,
  isSeriesRoute,
  sessionPath,
} from "./route.ts";
import type { HttpBackend, Route } from "./route.ts";
import {
  listenAddressesOf,
  captureConnectionListeners,
  TlsConnectionAcceptor,
} from "./tls-connection-acceptor.ts";
import { drainUnreadBodies } from "./unread-body.ts";
import { closeAbortedResponses } from "./close-aborted-responses.ts";
import { longPollSignal } from "./wait-signal.ts";
import {
  checkDocumentAccess,
  clientAddressOf,
  rateLimitScopeOf,
  backendForRequest,
} from "./request-scope.ts";
import { sendResponse } from "./send-response.ts";
import { serializeLongJson } from "./long-json.ts";

/** The default size limit of a body. Routes that accept large bodies override it. */
const bodyBytesMaxDefault = 1024 * 1024;
/**
 * The maximum length of a path parameter: a topic name of 255 characters, each of which takes up to
 * 12 when percent-encoded.
 */
const paramCharsMax = 255 * 12;
/** Timeout for receiving a whole request; prevents idle connections from piling up. */
const requestMsMax = 120_000;
/** How long close() waits for clients that read their responses slowly. */
const drainMsMax = 5_000;

/**
 * The options of ajv. `validateSchema` is off, because checking our own schemas would block the
 * first request for 60 ms.
 */
const customOptions = {
  coerceTypes: false,
  removeAdditional: false,
  verbose: true,
  validateSchema: false,
};

/** A request and its outcome, for metrics. */
export interface FinishedRequestMetrics {
  readonly method: string;
  /** The route's path, or "other" if no route matched. */
  readonly path: string;
  readonly status: number;
  readonly durationMs: number;
}

export interface HttpOptions {
  readonly host: string;
  /** The port to listen on; 0 picks a free port. */
  readonly port: number;
  readonly routes: readonly Route[];
  readonly backend: HttpBackend;
  /** The InfluxDB-compatible routes and their backend. */
  readonly influx?: Pick<InfluxOptions, "routes" | "backend">;
  /** If set, clients that start with a TLS handshake use TLS. */
  readonly tls?: ListenerTlsSettings | undefined;
  /**
   * Opens a shared port that hands its connections to this server. By default the server listens by
   * itself.
   */
  readonly openPort?: PortOpener | undefined;
  /** The route to the leader, set on a follower. Requires `openPort`. */
  readonly leader?: LeaderConnector | undefined;
  /** The route to the meta shard, set in the processes of other shards. Requires `openPort`. */
  readonly front?: GatewayMetaShardConnector | undefined;
  /**
   * The client registry that all listeners of the server share. If omitted, the listener creates
   * one.
   */
  readonly clients?: ClientRegistry;
  /** Returns the origins that may make cross-site requests; "*" allows all. By default none may. */
  readonly corsOrigins?: () => readonly string[];
  /**
   * The browser settings. If omitted, there is no console and no path prefix, and any Host is
   * accepted.
   */
  readonly web?: WebSettings | undefined;
  /** Called for server-side errors, which the client did not cause. */
  onFault(fault: CronosError, request: { readonly method: string; readonly url: string }): void;
  onResponse?(observation: FinishedRequestMetrics): void;
}

export interface HttpListener {
  readonly host: string;
  readonly port: number;
  connections(): number;
  /**
   * Accepts no new requests, ends subscriptions, and resolves when all requests are answered.
   * Clients that do not read their responses are disconnected after some seconds.
   */
  close(): Promise<void>;
}

/** Starts the HTTP listener. Rejects with the system error, such as EADDRINUSE. */
export async function listenHttp(options: HttpOptions): Promise<HttpListener> {
  if (options.openPort !== undefined) return listenOn(options.openPort, options);
  const server = createServer(options);
  const { tls, backend } = options;
  const secured = tls && new TlsConnectionAcceptor(server.server, { tls, clock: backend.clock });
  const addresses = secured === undefined ? [] : await listenAddressesOf(options.host);
  const host = addresses[0] ?? options.host;
  await server.listen({ host, port: options.port, backlog: LISTEN_BACKLOG });
  const address = server.server.address();
  const port = typeof address === "object" && address !== null ? address.port : options.port;
  for (const each of addresses.slice(1)) await secured?.listenAt(each, port);
  const close = async (): Promise<void> => {
    secured?.close();
    const drainTimeout = backend.clock.after(drainMsMax, () => server.server.closeAllConnections());
    await server.close();
    drainTimeout.cancel();
  };
  return { host: options.host, port, close, connections: () => connectionsOf(server).size };
}

/** Serves connections from a shared port. The HTTP server itself binds no socket. */
async function listenOn(openPort: PortOpener, options: HttpOptions): Promise<HttpListener> {
  const server = createServer(options);
  const { tls, backend, leader, front } = options;
  if (front !== undefined) routeGatewayRequests(server.server, front, options);
  if (leader !== undefined) forwardRequestsToLeader(server.server, leader, options);
  const serve = captureConnectionListeners(server.server);
  const secured = tls && new TlsConnectionAcceptor(server.server, { tls, clock: backend.clock });
  const sockets = new Map<ClientSocket, Promise<unknown>>();
  const add = (socket: ClientSocket): void => {
    const closed = new Promise((resolve) => socket.once("close", resolve));
    sockets.set(
      socket,
      closed.then(() => sockets.delete(socket)),
    );
  };
  await server.ready();
  // Emit "listening" by hand, because Node enforces request timeouts only after that event.
  server.server.emit("listening");
  const port = await openPort(options, {
    accept: (socket) => {
      add(socket);
      server.server.emit("connection", socket);
    },
    acceptRelayed: (connection) => {
      add(connection);
      serve(connection);
    },
  });
  const close = async (): Promise<void> => {
    const closed = port.close();
    secured?.close();
    const drainTimeout = backend.clock.after(drainMsMax, () => {
      for (const socket of sockets.keys()) socket.destroy();
    });
    await server.close();
    await Promise.all([closed, ...sockets.values()]);
    server.server.close();
    drainTimeout.cancel();
  };
  return { host: port.host, port: port.port, close, connections: () => sockets.size };
}

function connectionsOf(server: FastifyInstance): OpenConnectionTracker {
  return server.getDecorator<OpenConnectionTracker>("connections");
}

/** Creates the server without listening. Tests send requests to it with inject(). */
export function createServer(options: HttpOptions): FastifyInstance {
  const answer = errorResponder(options);
  const server = fastify({
    bodyLimit: bodyBytesMaxDefault,
    requestTimeout: requestMsMax,
    exposeHeadRoutes: false,
    frameworkErrors: (error, request, reply) => {
      return answer(malformedUrlError(error, request.url), request, reply);
    },
    rewriteUrl: ({ url = "/" }) =>
      stripStaleReadParameter(stripUrlPrefix(url, options.web?.prefix ?? "")),
    clientErrorHandler: rejectMalformedRequest,
    routerOptions: { maxParamLength: paramCharsMax },
    ajv: { customOptions },
  });
  const endless = new OpenStreamRegistry();
  const { users, clock } = options.backend;
  traceRequests(server);
  const clients = options.clients ?? new ClientRegistry(clock, users);
  registerRequestsAsClients(server, { users, clock, clients });
  meterBodies(server, clients.allowance);
  installBodyParsers(server, clock);
  compressResponses(server);
  drainUnreadBodies(server, { clock: options.backend.clock, endless });
  if (options.corsOrigins !== undefined) installCors(server, options.corsOrigins);
  installBrowserSupport(server, options);
  for (const each of options.routes) server.route(fastifyRoute(each, options, endless));
  const { influx, onFault } = options;
  if (influx !== undefined) serveInflux(server, { ...influx, onFault, endless });
  endOnClose(server, endless);
  closeAbortedResponses(server.server);
  server.server.on("connection", (socket) => paceClose(socket, clock));
  server.addHook("preClose", async () => options.backend.documents?.close());
  server.setErrorHandler(answer);
  server.setNotFoundHandler(notFoundHandler(options.routes, answer));
  observeResponses(server, options);
  return server;
}

function fastifyRoute(each: Route, options: HttpOptions, endless: Set<() => void>): RouteOptions {
  const { backend, corsOrigins } = options;
  const isReading = isOnlyReading(each);
  const handle = withAuditLogging(each);
  // CLIENT PAUSE does not apply to health checks and sessions. The command route handles pauses
  // itself, as RESP does.
  const isPausable = each.path.startsWith("/api/") && each.path !== commandPath;
  // The routes without limits are those that finish work, and health checks.
  const isUrgent = each.isUnlimited === true || !each.path.startsWith("/api/");
  return {
    method: isReading ? ["GET", "HEAD"] : each.method,
    url: fastifyPath(each.path),
    bodyLimit: each.bodyBytesMax ?? bodyBytesMaxDefault,
    config: {
      bodyForm: each.bodyForm,
      compressesBytes: true,
      isUrgent: isUrgent && each.path !== commandPath,
    } satisfies RouteBodyConfig & RouteCompressionConfig,
    onRequest: async (request, reply) => {
      const { users, seriesAccess, limits } = backend;
      const { authorization } = request.headers;
      const client = clientAddressOf(request);
      if (isSeriesRoute(each)) {
        await seriesAccess?.verify(parseSeriesCredentials(new Map(), authorization), client);
      } else if (users !== undefined && each.path.startsWith("/api/")) {
        await preverifyHeaderPassword(users, authorization, client);
        if (hasLargeBody(request.headers)) authenticateHeader(users, authorization, client);
      }
      if (limits?.isOn !== true || each.isUnlimited === true) return;
      const limitScope = rateLimitScopeOf(each, request, backend);
      if (limitScope === undefined) return;
      admitRequest(reply, {
        limits,
        place: limitScope,
        bodyBytes: bufferedBodyContentLength(request),
      });
    },
    handler: async (request, reply) => {
      const isOwn = browserContextOf(request)?.site === "own";
      if (!isReading && !isOwn) rejectCrossSite(request.headers, corsOrigins?.() ?? []);
      rejectReadOnlyBrowserWrite(each, request);
      const { "last-event-id": lastEventId } = request.headers;
      const sender = {
        address: clientAddressOf(request),
        accept: acceptOf(request),
        lastEventId: String(lastEventId ?? ""),
        waitSignal: () => longPollSignal(reply, endless, backend.closeReason),
      };
      const scoped =
        each.path === sessionPath
          ? { ...backend, browser: sessionRequestInfoOf(request, options) }
          : backendForRequest(each, request, backend);
      if (scoped.limits?.isOn === true && each.isUnlimited !== true) {
        chargeBodyBytes(scoped, bodyBytesIfNoContentLength(request));
      }
      const turn = waitForTurn(request, isUrgent);
      if (turn) await turn;
      const routeRequest = { ...validateRequest(request, each), ...sender };
      const args = each.argumentsOf?.(routeRequest) ?? [];
      checkDocumentAccess(each, { asked: routeRequest, args }, scoped);
      const writes = each.operation?.writes(args) ?? isWriteRoute(each);
      const held = isPausable && waitIfPaused(request, writes);
      if (held) await held;
      const answer = await handle(routeRequest, scoped, request);
      const steps = answer.contentType ? undefined : serializeLongJson(answer.body);
      if (steps === undefined) return sendResponse(answer, reply, endless);
      const body = await runInSlices(steps, backend.clock);
      return sendResponse({ ...answer, body, contentType: jsonContentType }, reply, endless);
    },
  };
}

/** Returns the Accept header. InfluxDB 2 clients send none but expect JSON from /health. */
function acceptOf({ headers }: FastifyRequest): string {
  const { accept, "user-agent": agent = "" } = headers;
  return accept ?? (agent.startsWith("influxdb-client-") ? "application/json" : "");
}

/**
 * Returns whether a route only reads, and therefore also supports HEAD. Subscribing uses GET but
 * consumes events.
 */
function isOnlyReading(each: Route): boolean {
  return each.method === "GET" && !isServerSentEventsRoute(each);
}

/** Converts an OpenAPI path ("{topic}") to the router's syntax (":topic"). */
function fastifyPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, ":$1");
}

function errorResponder({ onFault }: HttpOptions): ErrorResponder {
  return (thrown, request, reply) => {
    const { bodyLimit: bytesMax, config } = request.routeOptions;
    const hasLines = (config as RouteBodyConfig | undefined)?.bodyForm === "text or lines";
    const { status, body, fault } = toHttpError(thrown, { bytesMax, hasLines });
    if (fault !== undefined) onFault(fault, requestForLog(request));
    if (isCronosError(thrown, "UNAUTHENTICATED") && !isFromConsole(request.headers)) {
      reply.header("www-authenticate", 'Basic realm="cronosdb", charset="UTF-8"');
    }
    if (isCronosError(thrown) && thrown.kind === "retry") {
      reply.header("retry-after", retryAfterSecondsOf(thrown));
    }
    return reply.code(status).header("content-type", "application/json; charset=utf-8").send(body);
  };
}

/**
 * Makes close() end the long-lived streams, and close each connection after its current response.
 */
function endOnClose(server: FastifyInstance, endless: OpenStreamRegistry): void {
  const connections = new OpenConnectionTracker(server.server);
  server.decorate("connections", connections);
  server.addHook("preClose", async () => {
    endless.end();
    connections.endWhenIdle();
  });
}

function observeResponses(server: FastifyInstance, options: HttpOptions): void {
  const { onResponse } = options;
  if (onResponse === undefined) return;
  const routes = [...options.routes, ...(options.influx?.routes ?? [])];
  const pathOf = new Map(routes.map(({ path }) => [fastifyPath(path), path]));
  server.addHook("onResponse", (request, reply, done) => {
    onResponse({
      method: request.method,
      path: pathOf.get(request.routeOptions.url ?? "") ?? "other",
      status: reply.statusCode,
      durationMs: reply.elapsedTime,
    });
    done();
  });
}
