/**
 * What is different for requests of browsers. Before any route:
 *
 *   1. Without a password, the Host must be a name of this server. Otherwise a page of any site
 *      whose name has been pointed at this machine would be of the server's own origin.
 *   2. The cookie of a session stands for its user, if the page is of the server's own origin.
 *   3. It is decided whether the request may change anything.
 *
 * Requests of programs have no visit, and pass with a look at a few headers.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { CronosError } from "../../../base/errors.ts";
import { abbreviate } from "../../../base/invalid-argument.ts";
import { accountOf } from "../../../engine/auth/request-auth.ts";
import { loginHeader } from "../../../engine/auth/login-header.ts";
import type { Login } from "../../../engine/auth/logins.ts";
import type { SeriesAccess } from "../../../engine/operations/series-access.ts";
import type { Users } from "../../../engine/auth/users.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { LeaderRoute } from "../../leader-route.ts";
import { isAllowed, otherSiteError } from "../cross-origin.ts";
import { isAtHost, isFromConsole, siteOf } from "./page-site.ts";
import type { Site } from "./page-site.ts";
import { sessionCookies } from "./session-cookie.ts";
import type { WebSettings } from "./web-settings.ts";

/** How soon a stream ends after its session. */
const LOOK_MS = 1_000;
/** On a node that follows: how long and how often it waits for a login that is on its way. */
const LOGIN_WAIT_MS = 50;
const LOGIN_WAITS_MAX = 10;

/** Spares most requests the parsing of a URL. */
const usualHost = /^(?:localhost|127\.0\.0\.1):\d+$/;

/** Added by a node whose console is read-only to what it passes on. It can only take rights. */
export const readOnlyHeader = "cronos-read-only";

export interface Visit {
  readonly site: Site;
  readonly login: Login | undefined;
  /** Why it may change nothing; undefined: it may. */
  readonly readOnly: string | undefined;
  /** It is of another site and asks for time series, which have no password. */
  readonly isStranger: boolean;
}

export interface VisitParts {
  readonly web: WebSettings | undefined;
  readonly users: Users | undefined;
  readonly series: Pick<SeriesAccess, "isProtected"> | undefined;
  /** Paths of InfluxDB's routes that need rights, as the router has them. */
  readonly seriesPaths: ReadonlySet<string>;
  readonly corsOrigins: () => readonly string[];
  readonly clock: Clock;
  readonly leader: LeaderRoute | undefined;
}

const visits = new WeakMap<FastifyRequest, Visit>();

/** Undefined: nothing shows that it is of a browser. */
export function visitOf(request: FastifyRequest): Visit | undefined {
  return visits.get(request);
}

export function receiveVisits(server: FastifyInstance, parts: VisitParts): void {
  server.addHook("onRequest", (request, reply, done) => {
    const { headers } = request;
    reply.header("x-content-type-options", "nosniff");
    const isSeries = parts.seriesPaths.has(request.routeOptions.url ?? "");
    const isWelcome = isProtected(parts, isSeries) || isOwnHost(headers.host, parts.web);
    if (!isWelcome) return done(hostError(headers.host));
    const site = siteOf(headers, parts.corsOrigins());
    if (site === "unknown" && headers.cookie === undefined) return done();
    receive({ request, reply, site, isSeries }, parts).then(() => done(), done);
  });
}

interface Arrival {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly site: Site;
  readonly isSeries: boolean;
}

async function receive(arrival: Arrival, parts: VisitParts): Promise<void> {
  const { request, reply, isSeries } = arrival;
  const { headers } = request;
  const found = await findLogin(headers, parts);
  const site = found === undefined ? arrival.site : siteOfSession(arrival, found);
  const login = site === "other" ? undefined : found;
  if (site === "unknown" && login === undefined) return;
  const isForeign = site === "other" && !isAllowed(headers.origin ?? "null", parts.corsOrigins());
  // With a password, time series are for pages of all sites, as in InfluxDB.
  const isStranger = isForeign && isSeries && parts.series?.isProtected !== true;
  const readOnly = isForeign && !isSeries ? otherSiteError(headers).message : undefined;
  visits.set(request, {
    site,
    login,
    isStranger,
    readOnly: site === "other" ? readOnly : whyReadOnly(request, site, parts),
  });
  if (isStranger) throw otherSiteError(headers);
  if (login === undefined) return;
  headers.authorization = loginHeader(login.token);
  endWith(login, reply, parts);
}

/** A session knows the origin that the browser has for this server, whatever a proxy does. */
function siteOfSession({ request: { headers }, site }: Arrival, login: Login): Site {
  const { origin, referer } = headers;
  if (headers["sec-fetch-site"] !== undefined) return site;
  if (origin === undefined) {
    return login.origin !== undefined && referer?.startsWith(`${login.origin}/`) ? "own" : site;
  }
  // A browser may keep its origin to itself.
  if (origin === "null") return site;
  return origin === login.origin || isAtHost(origin, headers) ? "own" : "other";
}

function whyReadOnly(
  { method, headers }: FastifyRequest,
  site: Site,
  { web }: VisitParts,
): string | undefined {
  if (isConsoleReadOnly(headers, web)) {
    return "Web pages may only read: the server runs with --console read-only";
  }
  // An image on a page at another port of this host brings the cookie, too.
  if (site !== "unknown" || (method !== "GET" && method !== "HEAD")) return undefined;
  return "A GET with the cookie of a session may only read: add the header Cronos-Console";
}

export function isConsoleReadOnly(
  headers: IncomingHttpHeaders,
  web: WebSettings | undefined,
): boolean {
  return web?.mode() === "read-only" || headers[readOnlyHeader] !== undefined;
}

async function findLogin(
  headers: IncomingHttpHeaders,
  { users, leader, clock }: VisitParts,
): Promise<Login | undefined> {
  // The console's requests may have credentials that the browser remembers, or those of a proxy.
  if (headers.authorization !== undefined && !isFromConsole(headers)) return undefined;
  const cookies = sessionCookies(headers.cookie);
  if (users === undefined || cookies.length === 0) return undefined;
  for (let waits = 0; ; waits++) {
    for (const { token } of cookies) {
      const login = users.logins.find(token);
      if (login !== undefined) return login;
    }
    if (leader === undefined || waits === LOGIN_WAITS_MAX) return undefined;
    // A busy node may be further behind than these waits are long.
    if (waits === 0) await leader.catchUp();
    else await sleep(clock, LOGIN_WAIT_MS);
    leader.refresh(waits === 0 ? "logins" : "keys");
  }
}

/** Ends an answer that outlasts its session. */
function endWith({ token }: Login, { raw }: FastifyReply, { users, clock }: VisitParts): void {
  const look = (): void => {
    const isOver = raw.headersSent && users?.logins.find(token) === undefined;
    if (isOver) raw.destroy();
    else if (!raw.destroyed) timer = clock.after(LOOK_MS, look);
  };
  let timer = clock.after(LOOK_MS, look);
  raw.once("close", () => timer.cancel());
}

function isProtected({ users, series }: VisitParts, isSeries: boolean): boolean {
  if (isSeries) return series?.isProtected === true;
  return users !== undefined && accountOf(users, undefined) === undefined;
}

/** Browsers always send a Host. */
function isOwnHost(host: string | undefined, web: WebSettings | undefined): boolean {
  if (web === undefined || host === undefined || usualHost.test(host)) return true;
  const url = `http://${host}`;
  // What is no URL has not come from a browser.
  return !URL.canParse(url) || web.isOwnHost(new URL(url));
}

function hostError(host: string | undefined): CronosError {
  return new CronosError(
    "PERMISSION_DENIED",
    `Host ${abbreviate(host)} is not a name of this server, which has no password: ` +
      "use localhost, add the name to --http-hosts, or set a password",
    { details: { host } },
  );
}

/** Throws PERMISSION_DENIED if the request may only read. */
export function refuseChange(visit: Visit | undefined): void {
  if (visit?.readOnly !== undefined) throw new CronosError("PERMISSION_DENIED", visit.readOnly);
}
