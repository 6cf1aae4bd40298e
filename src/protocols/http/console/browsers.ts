/** Adds browser support to the HTTP server: the console's files, sessions and origin checks. */
import type { IncomingHttpHeaders } from "node:http";
import { TLSSocket } from "node:tls";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { RealDisk } from "../../../ports/real-disk.ts";
import type { LeaderRoute } from "../../leader-route.ts";
import type { InfluxRoute } from "../influx/influx-route.ts";
import { isChanging } from "../route.ts";
import type { Browser, HttpBackend, Route } from "../route.ts";
import { serveConsole } from "./console-files.ts";
import { firstOf } from "./page-site.ts";
import { isConsoleReadOnly, receiveVisits, refuseChange, visitOf } from "./visits.ts";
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
  receiveVisits(server, { web, users, series, seriesPaths, corsOrigins, clock, leader });
  if (web !== undefined) serveConsole(server, web, new RealDisk());
}

/** Throws PERMISSION_DENIED if a read-only browser request calls a route that writes. */
export function checkVisit(route: Route, request: FastifyRequest): void {
  const visit = visitOf(request);
  if (visit === undefined) return;
  // Joining a group counts as a write, because the new member takes events from other members.
  const joins = route.name === "subscribe" && Object.hasOwn(request.query as object, "group");
  if (joins || isChanging(route)) refuseChange(visit);
}

export function browserOf(request: FastifyRequest, { routes, web }: BrowserOptions): Browser {
  const { headers, socket } = request;
  const visit = visitOf(request);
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
  return socket instanceof TLSSocket || firstOf(headers["x-forwarded-proto"]) === "https";
}
