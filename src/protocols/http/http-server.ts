/**
 * Serves a table of routes with Fastify.
 *
 *   request -> validation (check-request.ts) -> route.handle   -> response
 *                           any thrown value -> http-errors.ts -> response
 */
import fastify from "fastify";
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from "fastify";
import type { OutgoingHttpHeaders } from "node:http";
import { Socket } from "node:net";
import { Readable } from "node:stream";
import type { CronosError } from "../../base/errors.ts";
import { isCronosError } from "../../base/errors.ts";
import { invalid } from "../../base/invalid-argument.ts";
import { adminRequest } from "../../engine/auth/admin-request.ts";
import { figuresRequest } from "../../engine/auth/figures-request.ts";
import {
  accountOf,
  authenticateHeader,
  requireAccess,
  verifyHeader,
} from "../../engine/auth/request-auth.ts";
import { gate } from "../../engine/operations/gate.ts";
import { guardedSeriesKeys } from "../../engine/operations/guarded-series-keys.ts";
import { guardedEvents } from "../../engine/operations/guarded-events.ts";
import { homeNamespace } from "../../engine/auth/namespace-access.ts";
import { readOnlyAccount } from "../../engine/auth/read-only.ts";
import type { Arguments } from "../../engine/operations/operation.ts";
import { seriesCredentials } from "../../engine/series/access/series-credentials.ts";
import { userPrincipal } from "../../engine/series/access/series-principal.ts";
import type { Account } from "../../engine/auth/users.ts";
import { globalNamespace } from "../../engine/common/session-namespace.ts";
import type { RequestPlace } from "../../engine/limits/limits.ts";
import { Clients } from "../clients.ts";
import type { LeaderRoute } from "../leader-route.ts";
import type { ClientSocket, OpenPort } from "../open-port.ts";
import type { ListenerTls } from "../tls-port.ts";
import { admitRequest, chargeBytes } from "./admit-request.ts";
import { limitBodies } from "./body-room.ts";
import { checkedRequest } from "./check-request.ts";
import { compressAnswers } from "./compress-answers.ts";
import { browserOf, checkVisit, serveBrowsers } from "./console/browsers.ts";
import { isFromConsole } from "./console/page-site.ts";
import { visitOf } from "./console/visits.ts";
import { withoutPrefix } from "./console/web-settings.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { allowOrigins, refuseOtherSites } from "./cross-origin.ts";
import { forwardRequests, withoutStale } from "./forward-requests.ts";
import { frontRequests } from "./front-requests.ts";
import type { FrontRoute } from "./front-requests.ts";
import { httpError, secondsToRetry, shownRequest } from "./http-errors.ts";
import type { InfluxOptions } from "./influx/serve-influx.ts";
import { serveInflux } from "./influx/serve-influx.ts";
import { notingHandler } from "./note-changes.ts";
import { OpenConnections } from "./open-connections.ts";
import { beforeRunning, listRequests } from "./open-request.ts";
import { OpenStreams } from "./open-streams.ts";
import { hasLargeBody, readBodies, toldBytes, untoldBytes } from "./read-body.ts";
import type { BodyConfig } from "./read-body.ts";
import type { AnswerError } from "./refused-requests.ts";
import { refuseUnknown, refuseUnreadable, unreadableUrl } from "./refused-requests.ts";
import { traceRequests } from "./request-spans.ts";
import {
  alone,
  commandPath,
  isChanging,
  isEventStream,
  isInNamespace,
  isOfSeries,
  limitsPath,
  namespaceParameter,
  noBrokers,
  refuseAlone,
  sessionPath,
} from "./route.ts";
import type { AnyRequest, HttpBackend, Route, RouteAnswer } from "./route.ts";
import { addressesOf, connectionHandler, TlsConnections } from "./tls-connections.ts";
import { answerBeforeBody } from "./unread-body.ts";
import { LentBody } from "./lent-body.ts";
import { waitSignal } from "./wait-signal.ts";

/** The default size limit of a body. Routes that accept large bodies override it. */
const bodyBytesMaxDefault = 1024 * 1024;
/**
 * The maximum length of a path parameter: a topic name of 255 characters, each of which takes up to
 * 12 when percent-encoded.
 */
const paramCharsMax = 255 * 12;
/** Timeout for receiving a whole request; prevents idle connections from piling up. */
const requestMsMax = 120_000;
/**
 * The idle time on a long-lived stream after which the kernel sends TCP keepalive probes, for ten
 * seconds. It sends no probes while data is unacknowledged, so they must finish before the next
 * heartbeat (heartbeat.ts).
 */
const keepaliveMs = 4_000;
/** How long close() waits for clients that read their responses slowly. */
const drainMsMax = 5_000;

/** Checking our own schemas against the meta-schema would block the first request for 60 ms. */
const customOptions = {
  coerceTypes: false,
  removeAdditional: false,
  verbose: true,
  validateSchema: false,
};

/** A request and its outcome, for metrics. */
export interface HttpObservation {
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
  readonly tls?: ListenerTls | undefined;
  /**
   * Opens a shared port that hands its connections to this server. By default the server listens by
   * itself.
   */
  readonly openPort?: OpenPort | undefined;
  /** The route to the leader, set on a follower. Requires `openPort`. */
  readonly leader?: LeaderRoute | undefined;
  /** The route to the meta shard, set in the processes of other shards. Requires `openPort`. */
  readonly front?: FrontRoute | undefined;
  /**
   * The client registry that all listeners of the server share. If omitted, the listener creates
   * one.
   */
  readonly clients?: Clients;
  /** Returns the origins that may make cross-site requests; "*" allows all. By default none may. */
  readonly corsOrigins?: () => readonly string[];
  /**
   * The browser settings. If omitted, there is no console and no path prefix, and any Host is
   * accepted.
   */
  readonly web?: WebSettings | undefined;
  /** Called for server-side errors, which the client did not cause. */
  onFault(fault: CronosError, request: { readonly method: string; readonly url: string }): void;
  onResponse?(observation: HttpObservation): void;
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
  const secured = tls && new TlsConnections(server.server, { tls, clock: backend.clock });
  const addresses = secured === undefined ? [] : await addressesOf(options.host);
  await server.listen({ host: addresses[0] ?? options.host, port: options.port });
  const address = server.server.address();
  const port = typeof address === "object" && address !== null ? address.port : options.port;
  for (const each of addresses.slice(1)) await secured?.listenAt(each, port);
  const close = async (): Promise<void> => {
    secured?.close();
    const patience = backend.clock.after(drainMsMax, () => server.server.closeAllConnections());
    await server.close();
    patience.cancel();
  };
  return { host: options.host, port, close, connections: () => connectionsOf(server).size };
}

/** Serves connections from a shared port. The HTTP server itself binds no socket. */
async function listenOn(openPort: OpenPort, options: HttpOptions): Promise<HttpListener> {
  const server = createServer(options);
  const { tls, backend, leader, front } = options;
  if (front !== undefined) frontRequests(server.server, front, options.web);
  if (leader !== undefined) forwardRequests(server.server, leader, options.web);
  const serve = connectionHandler(server.server);
  const secured = tls && new TlsConnections(server.server, { tls, clock: backend.clock });
  const sockets = new Map<ClientSocket, Promise<unknown>>();
  const add = (socket: ClientSocket): void => {
    const closed = new Promise((resolve) => socket.once("close", resolve));
    sockets.set(
      socket,
      closed.then(() => sockets.delete(socket)),
    );
  };
  await server.ready();
  // Node enforces request timeouts only after the "listening" event.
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
    const patience = backend.clock.after(drainMsMax, () => {
      for (const socket of sockets.keys()) socket.destroy();
    });
    await server.close();
    await Promise.all([closed, ...sockets.values()]);
    server.server.close();
    patience.cancel();
  };
  return { host: port.host, port: port.port, close, connections: () => sockets.size };
}

function connectionsOf(server: FastifyInstance): OpenConnections {
  return server.getDecorator<OpenConnections>("connections");
}

/** Creates the server without listening. Tests send requests to it with inject(). */
export function createServer(options: HttpOptions): FastifyInstance {
  const answer = errorAnswers(options);
  const server = fastify({
    bodyLimit: bodyBytesMaxDefault,
    requestTimeout: requestMsMax,
    exposeHeadRoutes: false,
    frameworkErrors: (error, request, reply) => {
      return answer(unreadableUrl(error, request.url), request, reply);
    },
    rewriteUrl: ({ url = "/" }) => withoutStale(withoutPrefix(url, options.web?.prefix ?? "")),
    clientErrorHandler: refuseUnreadable,
    routerOptions: { maxParamLength: paramCharsMax },
    ajv: { customOptions },
  });
  const endless = new OpenStreams();
  const { users, clock } = options.backend;
  traceRequests(server);
  listRequests(server, { users, clock, clients: options.clients ?? new Clients(clock, users) });
  limitBodies(server);
  readBodies(server, clock);
  compressAnswers(server);
  answerBeforeBody(server, { clock: options.backend.clock, endless });
  if (options.corsOrigins !== undefined) allowOrigins(server, options.corsOrigins);
  serveBrowsers(server, options);
  for (const each of options.routes) server.route(fastifyRoute(each, options, endless));
  const { influx, onFault } = options;
  if (influx !== undefined) serveInflux(server, { ...influx, onFault, endless });
  endOnClose(server, endless);
  server.addHook("preClose", async () => options.backend.documents?.close());
  server.setErrorHandler(answer);
  server.setNotFoundHandler(refuseUnknown(options.routes, answer));
  observeResponses(server, options);
  return server;
}

function fastifyRoute(each: Route, options: HttpOptions, endless: Set<() => void>): RouteOptions {
  const { backend, corsOrigins } = options;
  const isReading = isOnlyReading(each);
  const handle = notingHandler(each);
  // CLIENT PAUSE does not apply to health checks and sessions. The command route handles pauses
  // itself, as RESP does.
  const isPausable = each.path.startsWith("/api/") && each.path !== commandPath;
  return {
    method: isReading ? ["GET", "HEAD"] : each.method,
    url: fastifyPath(each.path),
    bodyLimit: each.bodyBytesMax ?? bodyBytesMaxDefault,
    config: { bodyForm: each.bodyForm } satisfies BodyConfig,
    onRequest: async (request, reply) => {
      const { users, seriesAccess, limits } = backend;
      const { authorization } = request.headers;
      const client = senderOf(request);
      if (isOfSeries(each)) {
        await seriesAccess?.verify(seriesCredentials(new Map(), authorization), client);
      } else if (users !== undefined && each.path.startsWith("/api/")) {
        await verifyHeader(users, authorization, client);
        if (hasLargeBody(request.headers)) authenticateHeader(users, authorization, client);
      }
      if (limits?.isOn !== true || each.isUnlimited === true) return;
      const place = placeOf(each, request, backend);
      if (place === undefined) return;
      admitRequest(reply, { limits, place, bodyBytes: toldBytes(request) });
    },
    handler: async (request, reply) => {
      const isOwn = visitOf(request)?.site === "own";
      if (!isReading && !isOwn) refuseOtherSites(request.headers, corsOrigins?.() ?? []);
      checkVisit(each, request);
      const { "last-event-id": lastEventId } = request.headers;
      const sender = {
        address: senderOf(request),
        accept: acceptOf(request),
        lastEventId: String(lastEventId ?? ""),
        waitSignal: () => waitSignal(reply, endless),
      };
      const scoped =
        each.path === sessionPath
          ? { ...backend, browser: browserOf(request, options) }
          : scopedBackend(each, request, backend);
      if (scoped.limits?.isOn === true && each.isUnlimited !== true) {
        chargeBytes(scoped, untoldBytes(request));
      }
      const asked = { ...checkedRequest(request, each), ...sender };
      const args = each.argumentsOf?.(asked) ?? [];
      gateBucket(each, { asked, args }, scoped);
      const writes = each.operation?.writes(args) ?? isChanging(each);
      const held = isPausable && beforeRunning(request, writes);
      if (held) await held;
      return send(await handle(asked, scoped, request), reply, endless);
    },
  };
}

/**
 * Checks the caller's permissions for a document operation. Event operations are checked when they
 * are called; see guarded().
 */
function gateBucket(
  { operation }: Route,
  { asked, args }: { readonly asked: AnyRequest; readonly args: Arguments },
  { caller }: HttpBackend,
): void {
  if (caller?.account?.access.isUnrestricted !== false) return;
  if (operation?.rule.categories.includes("document") !== true) return;
  const { bucket } = asked.params as { readonly bucket?: string };
  gate({ ...caller, bucket }, operation, args);
}

/** Returns the Accept header. InfluxDB 2 clients send none but expect JSON from /health. */
function acceptOf({ headers }: FastifyRequest): string {
  const { accept, "user-agent": agent = "" } = headers;
  return accept ?? (agent.startsWith("influxdb-client-") ? "application/json" : "");
}

/**
 * Returns the account, API key and namespace whose limits apply to a request. Returns undefined if
 * no limits apply or the request will fail authentication.
 */
function placeOf(
  { path }: Route,
  request: FastifyRequest,
  { users, seriesAccess }: HttpBackend,
): RequestPlace | undefined {
  const { authorization } = request.headers;
  if (isOfSeries({ path })) {
    const credentials = seriesCredentials(new Map(), authorization);
    const sender = seriesAccess?.authenticate(credentials, senderOf(request));
    return typeof sender === "object" ? { account: sender.account, key: sender.key } : undefined;
  }
  const account = isInNamespace({ path }) ? users && accountOf(users, authorization) : undefined;
  if (account === undefined) return undefined;
  const { [namespaceParameter]: named } = request.query as Record<string, unknown>;
  const namespace = typeof named === "string" ? named : homeNamespace(account.access);
  return { account, namespaces: [namespace] };
}

/**
 * Adds the authenticated sender to the backend of the limit routes. Limits belong to no namespace,
 * and the holder of an API key may read that key's limits.
 */
function withSender({ method }: Route, request: FastifyRequest, backend: HttpBackend): HttpBackend {
  const { users, seriesAccess } = backend;
  if (users === undefined) return backend;
  const { authorization } = request.headers;
  const client = senderOf(request);
  const credentials = seriesCredentials(new Map(), authorization);
  const hasKey = method === "GET" && credentials.kind === "key";
  const sender = hasKey ? seriesAccess?.authenticate(credentials, client) : undefined;
  if (typeof sender === "object") return { ...backend, sender };
  return { ...backend, sender: userPrincipal(authenticateHeader(users, authorization, client)) };
}

function scopedBackend(each: Route, request: FastifyRequest, backend: HttpBackend): HttpBackend {
  const { path } = each;
  if (isInNamespace(each)) return backendFor(request, backend);
  if (path.startsWith(limitsPath)) return withSender(each, request, backend);
  const { seriesKeys, seriesAccess } = backend;
  if (!isOfSeries(each) || seriesKeys === undefined) return backend;
  if (seriesAccess === undefined) return backend;
  const sender = {
    header: request.headers.authorization,
    client: senderOf(request),
  };
  const asker = () => {
    const credentials = seriesCredentials(new Map(), sender.header);
    return seriesAccess.askerOf(seriesAccess.authenticate(credentials, sender.client));
  };
  return { ...backend, asker, seriesKeys: guardedSeriesKeys(seriesKeys, seriesAccess, sender) };
}

function senderOf({ ip, socket }: FastifyRequest): string {
  return `${ip}:${socket.remotePort ?? 0}`;
}

/**
 * Authenticates the request and returns the backend for its namespace. Removes the namespace
 * parameter from the query.
 */
function backendFor(request: FastifyRequest, backend: HttpBackend): HttpBackend {
  const { users } = backend;
  const { authorization } = request.headers;
  const own = users && authenticateHeader(users, authorization, senderOf(request));
  const account = own && visitOf(request)?.readOnly !== undefined ? readOnlyAccount(own) : own;
  const home = homeNamespace(account?.access);
  const { [namespaceParameter]: named, ...query } = request.query as Record<string, unknown>;
  const namespace = named ?? home;
  if (named === undefined && home === globalNamespace.name) return guarded(backend, account, home);
  request.query = query;
  if (typeof namespace !== "string" || backend.eventsOf === undefined) {
    throw invalid(`query.${namespaceParameter}`, namespace, "the name of a namespace");
  }
  const events = backend.eventsOf(namespace);
  return guarded({ ...backend, events, encoded: events }, account, namespace);
}

/** Returns a backend that enforces the account's permissions. */
function guarded(given: HttpBackend, account: Account | undefined, namespace: string): HttpBackend {
  const backend: HttpBackend = { ...given, caller: { account, namespace } };
  if (account === undefined || account.access.isUnrestricted) return backend;
  const { stats, backup } = backend;
  const whose = { account, namespace };
  const events = backend.eventsOf?.(namespace) ?? backend.events;
  const encoded = guardedEvents(backend.encoded, whose);
  const mayRead = (): void => requireAccess(account, figuresRequest(namespace));
  return {
    ...backend,
    events: guardedEvents(events, whose),
    encoded,
    stats: {
      stats: async () => {
        mayRead();
        return { ...(await stats.stats()), ...(await encoded.countsOfTopics?.()) };
      },
    },
    cluster: () => {
      mayRead();
      return backend.cluster?.() ?? alone;
    },
    brokers: async () => {
      mayRead();
      return backend.brokers?.() ?? noBrokers;
    },
    transfer: async (to) => {
      requireAccess(account, adminRequest("failover"));
      return backend.transfer?.(to) ?? "";
    },
    verify: async (after) => {
      requireAccess(account, adminRequest("failover"));
      return (backend.verify ?? refuseAlone)(after);
    },
    ...(backup && {
      backup: async (since) => {
        requireAccess(account, adminRequest("bgsave"));
        return backup(since);
      },
    }),
  };
}

function send(answer: RouteAnswer, reply: FastifyReply, endless: Set<() => void>): FastifyReply {
  const { status, body, contentType, headers, finish } = answer;
  reply.code(status);
  if (headers !== undefined) reply.headers(headers);
  if (contentType !== undefined) reply.header("content-type", contentType);
  if (body instanceof Readable || body instanceof LentBody) {
    // The second header is for nginx, which would buffer the stream.
    reply.header("cache-control", "no-store").header("x-accel-buffering", "no");
  }
  if (body instanceof LentBody) {
    if (reply.request.method === "HEAD") return reply.send();
    reply.hijack().raw.writeHead(status, reply.getHeaders() as OutgoingHttpHeaders);
    void body.writeTo(reply.raw);
    return reply;
  }
  if (body instanceof Readable) {
    if (reply.request.method === "HEAD") {
      body.destroy();
      return reply.send();
    }
    if (finish !== undefined) {
      const { socket } = reply.raw;
      // A test with inject() has no connection.
      if (socket instanceof Socket) socket.setKeepAlive(true, keepaliveMs);
      endless.add(finish);
      body.once("close", () => endless.delete(finish));
    }
  }
  return reply.send(body);
}

/**
 * Returns whether a route only reads, and therefore also supports HEAD. Subscribing uses GET but
 * consumes events.
 */
function isOnlyReading(each: Route): boolean {
  return each.method === "GET" && !isEventStream(each);
}

/** Converts an OpenAPI path ("{topic}") to the router's syntax (":topic"). */
function fastifyPath(path: string): string {
  return path.replaceAll(/\{(\w+)\}/g, ":$1");
}

function errorAnswers({ onFault }: HttpOptions): AnswerError {
  return (thrown, request, reply) => {
    const { bodyLimit: bytesMax, config } = request.routeOptions;
    const hasLines = (config as BodyConfig | undefined)?.bodyForm === "text or lines";
    const { status, body, fault } = httpError(thrown, { bytesMax, hasLines });
    if (fault !== undefined) onFault(fault, shownRequest(request));
    if (isCronosError(thrown, "UNAUTHENTICATED") && !isFromConsole(request.headers)) {
      reply.header("www-authenticate", 'Basic realm="cronosdb", charset="UTF-8"');
    }
    if (isCronosError(thrown) && thrown.kind === "retry") {
      reply.header("retry-after", secondsToRetry(thrown));
    }
    return reply.code(status).header("content-type", "application/json; charset=utf-8").send(body);
  };
}

/**
 * Makes close() end the long-lived streams, and close each connection after its current response.
 */
function endOnClose(server: FastifyInstance, endless: OpenStreams): void {
  const connections = new OpenConnections(server.server);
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
