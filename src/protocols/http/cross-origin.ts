/**
 * Controls cross-origin access (CORS). A browser lets a page of another site read responses only if
 * the server allows the page's origin, and only configured origins are allowed. But browsers always
 * send simple requests, so the server itself rejects cross-site requests that write.
 *
 * Pages of a configured origin may also send the browser's credentials; "*" allows all origins,
 * without credentials.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { classifyRequestOrigin } from "./console/request-origin.ts";

/** Seconds for which a browser may cache a preflight response; no browser caches it for longer. */
const preflightSeconds = 7_200;
const methods = "GET, HEAD, POST, PUT, PATCH, DELETE";
/** Headers that pages may read, besides the default ones. */
const readableHeaders = "Allow, Retry-After, WWW-Authenticate";

/**
 * Lets pages of these origins send requests and read responses, on every path and with every
 * status. The origins may change while the server runs.
 */
export function installCors(server: FastifyInstance, origins: () => readonly string[]): void {
  server.addHook("onRequest", (request, reply, done) => {
    const allowed = origins();
    if (allowed.length > 0) addHeaders(request, reply, allowed);
    done();
  });
}

function addHeaders(
  { method, headers }: FastifyRequest,
  reply: FastifyReply,
  origins: readonly string[],
): void {
  // Tell caches that the response depends on Origin, so that they do not reuse it for another
  // origin.
  reply.header("vary", "Origin");
  const { origin } = headers;
  if (origin === undefined || !isOriginAllowed(origin, origins)) return;
  const isNamed = origins.includes(origin);
  reply.header("access-control-allow-origin", isNamed ? origin : "*");
  reply.header("access-control-expose-headers", readableHeaders);
  if (isNamed) reply.header("access-control-allow-credentials", "true");
  if (method === "OPTIONS") answerPreflight(headers, reply);
}

function answerPreflight(headers: IncomingHttpHeaders, reply: FastifyReply): void {
  reply.header("access-control-allow-methods", methods);
  reply.header("access-control-max-age", preflightSeconds);
  const requestedHeaders = headers["access-control-request-headers"];
  if (requestedHeaders !== undefined)
    reply.header("access-control-allow-headers", requestedHeaders);
}

/**
 * Throws PERMISSION_DENIED if the browser's headers show a cross-site request from an origin that
 * is not allowed. Other clients do not send these headers.
 */
export function rejectCrossSite(headers: IncomingHttpHeaders, origins: readonly string[]): void {
  if (
    classifyRequestOrigin(headers, origins) !== "other" ||
    isOriginAllowed(headers.origin ?? "null", origins)
  )
    return;
  throw crossSiteError(headers);
}

/**
 * Returns the error for a cross-site request. `entry` names a session action, such as logging in,
 * that no setting allows for other sites.
 */
export function crossSiteError(headers: IncomingHttpHeaders, entry?: string): CronosError {
  const { origin = "null" } = headers;
  const text =
    entry === undefined
      ? "use this server: expected an origin of --http-cors-origin"
      : `${entry}: sessions are for pages of the server's own origin`;
  const details = { origin };
  return new CronosError("PERMISSION_DENIED", `Pages of ${origin} may not ${text}`, { details });
}

export function isOriginAllowed(origin: string, origins: readonly string[]): boolean {
  return origins.includes(origin) || origins.includes("*");
}
