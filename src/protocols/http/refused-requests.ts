/**
 * Requests that are rejected before a route is called: unknown paths, unsupported methods, and
 * malformed requests. All errors have the form of http-errors.ts.
 */
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { FastifyError, FastifyReply, FastifyRequest } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { toHttpError, errorWithStatus } from "./http-errors.ts";
import type { Route } from "./route.ts";
import { isStreamingBody } from "./streamed-body.ts";

/**
 * After a malformed request, input is discarded until it exceeds this size or pauses for
 * `silenceMsMax`.
 */
const restBytesMax = 64 * 1024 * 1024;
const silenceMsMax = 5_000;

/** A function that sends the error response for a thrown value. */
export type ErrorResponder = (
  thrown: unknown,
  request: FastifyRequest,
  reply: FastifyReply,
) => FastifyReply;

/** Returns a function that lists the methods of a path. The list is empty for an unknown path. */
export function createAllowedMethodsLookup(
  routes: readonly Route[],
): (path: string) => readonly string[] {
  const patterns = new Map<string, { readonly pattern: RegExp; readonly methods: string[] }>();
  for (const { path, method } of routes) {
    const source = path.replaceAll(".", "\\.").replaceAll(/\{\w+\}/g, "[^/]+");
    const known = patterns.get(source) ?? { pattern: new RegExp(`^${source}$`), methods: [] };
    known.methods.push(method);
    patterns.set(source, known);
  }
  return (path) => {
    const found = [...patterns.values()].filter(({ pattern }) => pattern.test(path));
    return found.flatMap(({ methods }) => methods);
  };
}

/** Returns the handler for requests that match no route. */
export function notFoundHandler(
  routes: readonly Route[],
  answer: ErrorResponder,
): (request: FastifyRequest, reply: FastifyReply) => FastifyReply {
  const methodsOf = createAllowedMethodsLookup(routes);
  return (request, reply) => {
    const [path = ""] = request.url.split("?", 1);
    const methods = methodsOf(path);
    if (methods.length === 0) {
      const isPromql = /\/api\/v1\/(?:query|query_range|labels|status\/buildinfo)$/.test(path);
      const advice = isPromql
        ? "Prometheus' API is under /prometheus/DATABASE"
        : "see /openapi.json";
      const text = `No such path: ${request.method} ${path}; ${advice}`;
      return answer(new CronosError("NOT_FOUND", text), request, reply);
    }
    reply.header("allow", [...methods, "OPTIONS"].join(", "));
    if (request.method === "OPTIONS") return reply.code(204).send();
    const text = `${path} does not support ${request.method}: expected ${methods.join(", ")}`;
    return answer(errorWithStatus(405, text), request, reply);
  };
}

/** The error for a URL that the router cannot read. */
export function malformedUrlError({ code }: FastifyError, url: string): CronosError {
  const expected =
    code === "FST_ERR_BAD_URL" ? "percent-encoded UTF-8" : "names of at most 255 characters";
  return invalidFieldError("path", url, expected);
}

const unreadable: Readonly<Record<string, readonly [status: number, message: string]>> = {
  ERR_HTTP_REQUEST_TIMEOUT: [408, "Request did not arrive completely in time"],
  HPE_HEADER_OVERFLOW: [431, "Headers are too large"],
  HPE_INVALID_URL: [400, "URL must be percent-encoded: it contains unencoded characters"],
};

/** Responds to malformed HTTP with an error, and closes the connection. */
export function rejectMalformedRequest(
  error: Error & { readonly code?: string },
  socket: Socket,
): void {
  if (error.code === "ECONNRESET" || socket.destroyed) return;
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && isStreamingBody(socket)) return;
  const fault = error.message.replace(/^Parse Error: ./, (text) => text.slice(-1).toLowerCase());
  const reason = `Request must be HTTP/1.1: ${fault}`;
  const [status, message] = unreadable[error.code ?? ""] ?? [400, reason];
  endWith(socket, status, message);
}

/** Answers a plain HTTP client on a port that accepts only TLS. */
export function rejectPlainHttp(socket: Socket): void {
  socket.on("error", () => {});
  endWith(socket, 400, "This port accepts HTTPS only (--tls-only): use https://, not http://");
}

function endWith(socket: Socket, status: number, message: string): void {
  const body = JSON.stringify(toHttpError(errorWithStatus(status, message)).body);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    "Connection: close",
    "Content-Type: application/json; charset=utf-8",
    `Content-Length: ${Buffer.byteLength(body)}`,
  ];
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  socket.end(`${head.join("\r\n")}\r\n\r\n${body}`);
  dropRest(socket);
}

/**
 * Reads and discards what the client still sends: closing at once would reset the connection, and
 * the client would lose the response.
 */
function dropRest(socket: Socket): void {
  let rest = restBytesMax;
  const drop = (chunk: Buffer): void => {
    rest -= chunk.length;
    if (rest < 0) socket.destroy();
  };
  socket.on("data", drop);
  // Detach the HTTP parser, which would otherwise report the same error again.
  for (const listener of socket.rawListeners("data")) {
    if (listener !== drop) socket.off("data", listener as typeof drop);
  }
  socket.setTimeout(silenceMsMax, () => socket.destroy());
  socket.resume();
}
