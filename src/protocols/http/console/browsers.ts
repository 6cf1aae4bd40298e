/** Adds browser support to the HTTP server: the console's files, sessions and origin checks. */
import type { IncomingHttpHeaders } from "node:http";
import { TLSSocket } from "node:tls";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { RealDisk } from "../../../ports/real-disk.ts";
import type { LeaderRoute } from "../../leader-route.ts";
import type { InfluxRoute } from "../influx/influx-route.ts";
import { isWriteRoute } from "../route.ts";
import type { BrowserInfo, HttpBackend, Route } from "../route.ts";
import { serveConsole } from "./console-files.ts";
import { firstForwardedValue } from "./page-site.ts";
import {
  isConsoleReadOnly,
  checkBrowserRequests,
  rejectIfReadOnly,
  browserContextOf,
} from "./browser-checks.ts";
import type { WebSettings } from "./web-settings.ts";

/** The HTTP listener's options that browser support needs. */
export interface BrowserOptions {
  readonly routes: readonly Route[];
  readonly backend: HttpBackend;
  readonly influx?: { readonly routes: readonly InfluxRoute[] };
  readonly web?: WebSettings | undefined;
  readonly leader?: LeaderRoute | undefined;
  readonly corsOrigins?: () => readonly string[];
}

export function serveBrowsers(server: FastifyInstance, options: BrowserOptions): void {
  const { backend, influx, web, leader, corsOrigins = () => [] } = options;
  const { users, clock, seriesAccess: series } = backend;
  const guarded = (influx?.routes ?? []).filter(({ isOpen }) => isOpen !== true);
  const seriesPaths = new Set(guarded.map(({ path }) => path.replaceAll(/\{(\w+)\}/g, ":$1")));
  checkBrowserRequests(server, { web, users, series, seriesPaths, corsOrigins, clock, leader });
  if (web !== undefined) serveConsole(server, web, new RealDisk());
}

/** Throws PERMISSION_DENIED if a read-only browser request calls a route that writes. */
export function checkBrowserWrite(route: Route, request: FastifyRequest): void {
  const visit = browserContextOf(request);
  if (visit === undefined) return;
  // Joining a group counts as a write, because the new member takes events from other members.
  const joins = route.name === "subscribe" && Object.hasOwn(request.query as object, "group");
  if (joins || isWriteRoute(route)) rejectIfReadOnly(visit);
}

export function browserInfoOf(
  request: FastifyRequest,
  { routes, web }: BrowserOptions,
): BrowserInfo {
  const { headers, socket } = request;
  const visit = browserContextOf(request);
  const isOfOtherSite = visit?.site === "other";
  const isPage = (visit !== undefined && !isOfOtherSite) || request.method === "POST";
  return {
    headers,
    routes,
    isOfOtherSite,
    isSecure: isSecure(socket, headers),
    isReadOnly: isPage && isConsoleReadOnly(headers, web),
    login: visit?.login,
  };
}

function isSecure(socket: unknown, headers: IncomingHttpHeaders): boolean {
  return (
    socket instanceof TLSSocket || firstForwardedValue(headers["x-forwarded-proto"]) === "https"
  );
}
