/**
 * Serves the routes that are compatible with InfluxDB 1.x, in a separate fastify context, so that
 * they have their own body parsing and error format.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { CancellationSource } from "../../../base/cancellation.ts";
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { CronosError } from "../../../base/errors.ts";
import { isCronosError } from "../../../base/errors.ts";
import type { SeriesCaller } from "../../../engine/operations/series-access.ts";
import { defaultUserName } from "../../../engine/auth/user-store.ts";
import { admitRequest } from "../admit-request.ts";
import { toHttpError, retryAfterSecondsOf, requestForLog } from "../http-errors.ts";
import { isFromConsole } from "../console/request-origin.ts";
import { browserContextOf } from "../console/browser-checks.ts";
import { endingInTurn } from "../ending-in-turn.ts";
import { waitForTurn, nameRequest, waitIfPaused } from "../open-request.ts";
import { hasLargeBody } from "../read-body.ts";
import { negotiateMediaType } from "./accepted-type.ts";
import { authenticateCaller } from "./caller.ts";
import { encodeErrorBody } from "./encode-error.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "./influx-route.ts";
import { INFLUX_BODY_BYTES_MAX, influxErrorResponse, influxVersion } from "./influx-route.ts";
import { stringifyLikeGo } from "./go-json.ts";
import { restrictToReadOnly } from "./read-only-access.ts";

const noBody = Buffer.alloc(0);
const allMethods = ["DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"] as const;

/** Matches the Content-Type values that Fastify accepts: type/subtype with optional parameters. */
const mediaType = /^\s*[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+\s*(?:;|$)/;

export interface InfluxOptions {
  readonly routes: readonly InfluxRoute[];
  readonly backend: InfluxBackend;
  /** Functions that end streaming responses; called when the server closes. */
  readonly endless?: Set<() => void>;
  onFault(fault: CronosError, request: { readonly method: string; readonly url: string }): void;
}

/** Adds the routes to a server that does not listen yet. */
export function serveInflux(server: FastifyInstance, options: InfluxOptions): void {
  void server.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    const read = { parseAs: "buffer", bodyLimit: INFLUX_BODY_BYTES_MAX } as const;
    scope.addContentTypeParser("*", read, (_request, body, done) => done(null, body));
    scope.addHook("onRequest", ({ raw }, _reply, done) => {
      // Remove an invalid Content-Type. InfluxDB clients send empty or made-up types, which Fastify
      // would reject with 415.
      const type = raw.headers["content-type"];
      if (type !== undefined && !mediaType.test(type)) delete raw.headers["content-type"];
      done();
    });
    // oxlint-disable-next-line max-params -- the framework's hook
    scope.addHook("preParsing", (request, _reply, body, done) => {
      done(null, endingInTurn(request, body, INFLUX_BODY_BYTES_MAX));
    });
    scope.setErrorHandler((thrown, _request, reply) => sendError(thrown, reply, options));
    const paths = new Set(options.routes.map(({ path }) => path));
    for (const path of paths) {
      addRoutes(
        scope,
        options.routes.filter((each) => each.path === path),
        options,
      );
    }
  });
}

/** Registers the routes that share one path and differ in their methods. */
function addRoutes(
  scope: FastifyInstance,
  routes: readonly InfluxRoute[],
  options: InfluxOptions,
): void {
  const { backend } = options;
  scope.route({
    method: [...allMethods],
    url: (routes[0]?.path ?? "").replaceAll(/\{(\w+)\}/g, ":$1"),
    bodyLimit: INFLUX_BODY_BYTES_MAX,
    onRequest: (request, _reply, done) => {
      const route = hasLargeBody(request.headers) ? routeOf(routes, request) : undefined;
      if (route === undefined || route.isOpen === true) return done();
      authenticateCaller(requestOf(request, new CancellationSource()), backend.access).then(
        () => done(),
        done,
      );
    },
    // Do not return the promise, or Fastify would attach its own listeners to the response stream.
    handler: (request, reply) => {
      handleRequest(reply, routes, options)
        .then((answer) => void send(request, reply, answer))
        .catch((thrown: unknown) => void sendError(thrown, reply, options));
    },
  });
}

async function handleRequest(
  reply: FastifyReply,
  routes: readonly InfluxRoute[],
  { backend, endless }: InfluxOptions,
): Promise<InfluxResponse> {
  const { request } = reply;
  if (request.method === "OPTIONS") return { status: 200 };
  const route = routeOf(routes, request);
  if (route === undefined) return notAllowed(routes);
  const disconnected = new CancellationSource();
  reply.raw.on("close", () => {
    if (!reply.raw.writableFinished) disconnected.abort();
  });
  const received = requestOf(request, disconnected);
  const caller =
    route.isOpen === true ? "nobody" : await authenticateCaller(received, backend.access);
  const { limits } = backend;
  if (limits?.isOn === true && caller !== "nobody") {
    const limitScope = { account: caller.account, key: caller.key };
    admitRequest(reply, { limits, place: limitScope, bodyBytes: received.body.length });
  }
  if (route.counts !== undefined) {
    backend.requests.count(route.counts, senderOf(caller, request.ip));
  }
  const writes = route.reads !== true && !route.methods.includes("GET");
  const turn = waitForTurn(request, route.isOpen === true);
  if (turn) await turn;
  const held = route.isOpen !== true && waitIfPaused(request, writes);
  if (held) await held;
  const answer = await route.handle(
    Object.assign(received, { caller }),
    backendFor(request, backend),
  );
  const { finish } = answer;
  if (finish !== undefined) {
    endless?.add(finish);
    reply.raw.once("close", () => endless?.delete(finish));
  }
  return answer;
}

function backendFor(request: FastifyRequest, backend: InfluxBackend): InfluxBackend {
  const readOnly = browserContextOf(request)?.readOnly;
  if (readOnly === undefined) return backend;
  return { ...backend, access: restrictToReadOnly(backend.access, readOnly) };
}

function routeOf(
  routes: readonly InfluxRoute[],
  { method }: FastifyRequest,
): InfluxRoute | undefined {
  return routes.find(({ methods }) => methods.some((each) => each === method));
}

/** Returns "user:address", or only the address for anonymous requests and the default user. */
function senderOf(caller: SeriesCaller, address: string): string {
  const isNamed = caller !== "nobody" && caller.label !== defaultUserName;
  return isNamed ? `${caller.label}:${address}` : address;
}

function requestOf(request: FastifyRequest, signal: CancelSignal): Omit<InfluxRequest, "caller"> {
  const query = new Map<string, string>();
  const parsed = request.query as Record<string, unknown>;
  for (const name of Object.keys(parsed)) {
    const value = parsed[name];
    const first: unknown = Array.isArray(value) ? value[0] : value;
    query.set(name, String(first));
  }
  return {
    method: request.method,
    url: request.url,
    params: request.params as Record<string, string>,
    query,
    headers: request.headers,
    body: Buffer.isBuffer(request.body) ? request.body : noBody,
    client: `${request.ip}:${request.socket.remotePort ?? 0}`,
    signal,
    beforeWriting: () => waitIfPaused(request, true),
    describeAs: (detail) => nameRequest(request, detail),
  };
}

function send(request: FastifyRequest, reply: FastifyReply, answer: InfluxResponse): FastifyReply {
  const { status, headers = {}, body } = withErrorBody(request, answer);
  reply.code(status).header("content-type", "application/json");
  const received = request.headers["x-request-id"] ?? request.headers["request-id"];
  const id = typeof received === "string" && received !== "" ? received : request.id;
  reply.header("request-id", id).header("x-request-id", id);
  reply.header("x-influxdb-build", "OSS").header("x-influxdb-version", influxVersion);
  allowOrigin(request, reply);
  reply.headers(headers);
  const isPlain = typeof body === "object" && Object.getPrototypeOf(body) === Object.prototype;
  const sent = isPlain ? `${stringifyLikeGo(body)}\n` : body;
  // Send a Buffer, because for a string Fastify adds a charset to Content-Type, which InfluxDB 1.x
  // does not send.
  return reply.send(typeof sent === "string" ? Buffer.from(sent) : sent);
}

/** Encodes the error of a response, if there is one, into its body and headers. */
function withErrorBody(request: FastifyRequest, answer: InfluxResponse): InfluxResponse {
  const { status, error, detail } = answer;
  if (error === undefined) return answer;
  const { type, body } = encodeErrorBody(error, negotiateMediaType(request), detail);
  const errorHeaders = { "x-influxdb-error": headerText(error), "content-type": type };
  return { status, headers: { ...answer.headers, ...errorHeaders }, body };
}

const HEADER_CHARS_MAX = 4096;

/** Makes text safe for a header by truncating it and replacing all but printable ASCII. */
function headerText(text: string): string {
  return text.slice(0, HEADER_CHARS_MAX).replaceAll(/[^\x20-\x7e]/g, " ");
}

function allowOrigin(request: FastifyRequest, reply: FastifyReply): void {
  const { origin } = request.headers;
  if (origin === undefined || origin === "" || browserContextOf(request)?.isStranger === true)
    return;
  reply.header("access-control-allow-origin", origin);
  reply.header("access-control-allow-methods", "DELETE, GET, OPTIONS, POST, PUT");
  reply.header(
    "access-control-allow-headers",
    "Accept, Accept-Encoding, Authorization, Content-Length, Content-Type, X-CSRF-Token, " +
      "X-HTTP-Method-Override",
  );
  reply.header("access-control-expose-headers", "Date, X-InfluxDB-Version, X-InfluxDB-Build");
}

function notAllowed(routes: readonly InfluxRoute[]): InfluxResponse {
  const methods = routes.flatMap((route) => route.methods);
  return {
    status: 405,
    headers: {
      allow: ["OPTIONS", ...methods].toSorted().join(", "),
      "content-type": "text/plain; charset=utf-8",
    },
    body: "Method Not Allowed\n",
  };
}

function sendError(thrown: unknown, reply: FastifyReply, { onFault }: InfluxOptions): FastifyReply {
  const { request } = reply;
  const { status, body, fault } = toHttpError(thrown);
  if (fault !== undefined) onFault(fault, requestForLog(request));
  const isLongBody = status === 413 && !isCronosError(thrown);
  const text = isLongBody ? "Request Entity Too Large" : body.error.message;
  if (isCronosError(thrown, "UNAUTHENTICATED") && !isFromConsole(request.headers)) {
    reply.header("www-authenticate", 'Basic realm="InfluxDB"');
  }
  if (isCronosError(thrown, "LIMIT_EXCEEDED")) {
    reply.header("retry-after", retryAfterSecondsOf(thrown));
  }
  return send(request, reply, influxErrorResponse(status, text));
}
