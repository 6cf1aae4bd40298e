/** Adds browser support to the HTTP server: the console's files, sessions and origin checks. */
import type { IncomingHttpHeaders } from "node:http";
import { TLSSocket } from "node:tls";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { RealDisk } from "../../../ports/real-disk.ts";
import type { LeaderConnector } from "../../leader-connector.ts";
import type { InfluxRoute } from "../influx/influx-route.ts";
import { isWriteRoute } from "../route.ts";
import type { SessionRequestInfo, HttpBackend, Route } from "../route.ts";
import { serveConsole } from "./console-files.ts";
import { firstForwardedValue } from "./request-origin.ts";
import {
  isConsoleReadOnly,
  installBrowserRequestChecks,
  rejectIfReadOnly,
  browserContextOf,
} from "./browser-checks.ts";
import type { WebSettings } from "./web-settings.ts";

/** The HTTP listener's options that browser support needs. */
export interface BrowserSupportOptions {
  readonly routes: readonly Route[];
  readonly backend: HttpBackend;
  readonly influx?: { readonly routes: readonly InfluxRoute[] };
  readonly web?: WebSettings | undefined;
  readonly leader?: LeaderConnector | undefined;
  readonly corsOrigins?: () => readonly string[];
}

export function installBrowserSupport(
  server: FastifyInstance,
  options: BrowserSupportOptions,
): void {
  const { backend, influx, web, leader, corsOrigins = () => [] } = options;
  const { users, clock, seriesAccess: series } = backend;
  const guarded = (influx?.routes ?? []).filter(({ isOpen }) => isOpen !== true);
  const seriesPaths = new Set(guarded.map(({ path }) => path.replaceAll(/\{(\w+)\}/g, ":$1")));
  installBrowserRequestChecks(server, {
    web,
    users,
    series,
    seriesPaths,
    corsOrigins,
    clock,
    leader,
  });
  if (web !== undefined) serveConsole(server, web, new RealDisk());
}

/** Throws PERMISSION_DENIED if a read-only browser request calls a route that writes. */
export function rejectReadOnlyBrowserWrite(route: Route, request: FastifyRequest): void {
  const browserContext = browserContextOf(request);
  if (browserContext === undefined) return;
  // Joining a group counts as a write, because the new member takes events from other members.
  const joins = route.name === "subscribe" && Object.hasOwn(request.query as object, "group");
  if (joins || isWriteRoute(route)) rejectIfReadOnly(browserContext);
}

export function sessionRequestInfoOf(
  request: FastifyRequest,
  { routes, web }: BrowserSupportOptions,
): SessionRequestInfo {
  const { headers, socket } = request;
  const browserContext = browserContextOf(request);
  const isCrossSite = browserContext?.site === "other";
  const isPage = (browserContext !== undefined && !isCrossSite) || request.method === "POST";
  return {
    headers,
    routes,
    isOfOtherSite: isCrossSite,
    isSecure: isSecure(socket, headers),
    isReadOnly: isPage && isConsoleReadOnly(headers, web),
    login: browserContext?.login,
  };
}

function isSecure(socket: unknown, headers: IncomingHttpHeaders): boolean {
  return (
    socket instanceof TLSSocket || firstForwardedValue(headers["x-forwarded-proto"]) === "https"
  );
}
