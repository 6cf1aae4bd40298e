/**
 * Applies three checks to browser requests before any route runs:
 *
 *   1. If the server has no password, Host must be one of the server's names. This prevents DNS
 *      rebinding, which would give a page of another site the server's origin.
 *   2. A session cookie authenticates its user only if the page has the server's origin.
 *   3. The request is classified as read-only or read-write.
 *
 * The result is a `BrowserRequestContext`. Requests from other clients have none, and cost only a
 * few header lookups.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { CronosError } from "../../../base/errors.ts";
import { abbreviateValue } from "../../../base/invalid-argument.ts";
import { accountForHeader } from "../../../engine/auth/request-auth.ts";
import { encodeLoginHeader } from "../../../engine/auth/login-header.ts";
import type { LoginSession } from "../../../engine/auth/logins.ts";
import type { SeriesAccessControl } from "../../../engine/operations/series-access.ts";
import type { UserStore } from "../../../engine/auth/user-store.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { LeaderConnector } from "../../leader-connector.ts";
import { isOriginAllowed, crossSiteError } from "../cross-origin.ts";
import { matchesRequestHost, isFromConsole, classifyRequestOrigin } from "./request-origin.ts";
import type { RequestOriginKind } from "./request-origin.ts";
import { parseSessionCookies } from "./session-cookie.ts";
import type { WebSettings } from "./web-settings.ts";

/** The interval at which an open stream checks that its session is still valid. */
const SESSION_CHECK_MS = 1_000;
/** The interval at which a follower polls for a login that has not been replicated yet. */
const LOGIN_WAIT_MS = 50;
const LOGIN_WAITS_MAX = 10;

/** Matches the most common Host values, so that most requests need no URL parsing. */
const usualHost = /^(?:localhost|127\.0\.0\.1):\d+$/;

/**
 * The header that a node with a read-only console adds to the requests that it forwards. It is safe
 * to trust, because it can only remove permissions.
 */
export const readOnlyHeader = "cronos-read-only";

export interface BrowserRequestContext {
  readonly site: RequestOriginKind;
  readonly login: LoginSession | undefined;
  /** The reason why the request may not write, or undefined if it may. */
  readonly readOnly: string | undefined;
  /** Whether this is a cross-site request for time series that no password protects. */
  readonly isStranger: boolean;
}

export interface BrowserCheckDependencies {
  readonly web: WebSettings | undefined;
  readonly users: UserStore | undefined;
  readonly series: Pick<SeriesAccessControl, "isProtected"> | undefined;
  /** The paths of the InfluxDB routes that require permissions, in the router's syntax. */
  readonly seriesPaths: ReadonlySet<string>;
  readonly corsOrigins: () => readonly string[];
  readonly clock: Clock;
  readonly leader: LeaderConnector | undefined;
}

const contexts = new WeakMap<FastifyRequest, BrowserRequestContext>();

/**
 * Returns the result of the browser checks, or undefined if the request does not appear to come
 * from a browser.
 */
export function browserContextOf(request: FastifyRequest): BrowserRequestContext | undefined {
  return contexts.get(request);
}

export function installBrowserRequestChecks(
  server: FastifyInstance,
  deps: BrowserCheckDependencies,
): void {
  server.addHook("onRequest", (request, reply, done) => {
    const { headers } = request;
    reply.header("x-content-type-options", "nosniff");
    const isSeries = deps.seriesPaths.has(request.routeOptions.url ?? "");
    const isWelcome = isProtected(deps, isSeries) || isOwnHost(headers.host, deps.web);
    if (!isWelcome) return done(hostError(headers.host));
    const site = classifyRequestOrigin(headers, deps.corsOrigins());
    if (site === "unknown" && headers.cookie === undefined) return done();
    receive({ request, reply, site, isSeries }, deps).then(() => done(), done);
  });
}

interface IncomingRequest {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly site: RequestOriginKind;
  readonly isSeries: boolean;
}

async function receive(arrival: IncomingRequest, deps: BrowserCheckDependencies): Promise<void> {
  const { request, reply, isSeries } = arrival;
  const { headers } = request;
  const found = await findLogin(headers, deps);
  const site = found === undefined ? arrival.site : siteOfSession(arrival, found);
  const login = site === "other" ? undefined : found;
  if (site === "unknown" && login === undefined) return;
  const isForeign =
    site === "other" && !isOriginAllowed(headers.origin ?? "null", deps.corsOrigins());
  // If time series require a password, pages of any site may use them, as in InfluxDB.
  const isStranger = isForeign && isSeries && deps.series?.isProtected !== true;
  const readOnly = isForeign && !isSeries ? crossSiteError(headers).message : undefined;
  contexts.set(request, {
    site,
    login,
    isStranger,
    readOnly: site === "other" ? readOnly : whyReadOnly(request, site, deps),
  });
  if (isStranger) throw crossSiteError(headers);
  if (login === undefined) return;
  headers.authorization = encodeLoginHeader(login.token);
  abortWhenSessionEnds(login, reply, deps);
}

/**
 * Determines the request's site from the origin recorded at login, which stays correct when a proxy
 * rewrites Host.
 */
function siteOfSession(
  { request: { headers }, site }: IncomingRequest,
  login: LoginSession,
): RequestOriginKind {
  const { origin, referer } = headers;
  if (headers["sec-fetch-site"] !== undefined) return site;
  if (origin === undefined) {
    return login.origin !== undefined && referer?.startsWith(`${login.origin}/`) ? "own" : site;
  }
  // A browser sends "null" when it withholds the origin.
  if (origin === "null") return site;
  return origin === login.origin || matchesRequestHost(origin, headers) ? "own" : "other";
}

function whyReadOnly(
  { method, headers }: FastifyRequest,
  site: RequestOriginKind,
  { web }: BrowserCheckDependencies,
): string | undefined {
  if (isConsoleReadOnly(headers, web)) {
    return "Web pages may only read: the server runs with --console read-only";
  }
  // An image on a page from another port of this host also sends the cookie, so a GET from an
  // unknown site must not write.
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
  { users, leader, clock }: BrowserCheckDependencies,
): Promise<LoginSession | undefined> {
  // Authorization takes precedence over the cookie, except for the console, where the header may
  // hold credentials that the browser cached or that are meant for a proxy.
  if (headers.authorization !== undefined && !isFromConsole(headers)) return undefined;
  const cookies = parseSessionCookies(headers.cookie);
  if (users === undefined || cookies.length === 0) return undefined;
  for (let waits = 0; ; waits++) {
    for (const { token } of cookies) {
      const login = users.logins.find(token);
      if (login !== undefined) return login;
    }
    if (leader === undefined || waits === LOGIN_WAITS_MAX) return undefined;
    // Wait for replication before the first poll, because a busy follower may lag by more than the
    // total polling time.
    if (waits === 0) await leader.catchUp();
    else await sleep(clock, LOGIN_WAIT_MS);
    leader.refresh(waits === 0 ? "logins" : "keys");
  }
}

/** Aborts a streaming response when its session ends. */
function abortWhenSessionEnds(
  { token }: LoginSession,
  { raw }: FastifyReply,
  { users, clock }: BrowserCheckDependencies,
): void {
  const checkSession = (): void => {
    const isOver = raw.headersSent && users?.logins.find(token) === undefined;
    if (isOver) raw.destroy();
    else if (!raw.destroyed) timer = clock.after(SESSION_CHECK_MS, checkSession);
  };
  let timer = clock.after(SESSION_CHECK_MS, checkSession);
  raw.once("close", () => timer.cancel());
}

function isProtected({ users, series }: BrowserCheckDependencies, isSeries: boolean): boolean {
  if (isSeries) return series?.isProtected === true;
  return users !== undefined && accountForHeader(users, undefined) === undefined;
}

/**
 * Returns whether `host` names this server. A missing Host is accepted, because browsers always
 * send the header.
 */
function isOwnHost(host: string | undefined, web: WebSettings | undefined): boolean {
  if (web === undefined || host === undefined || usualHost.test(host)) return true;
  const url = `http://${host}`;
  // A Host that cannot be parsed did not come from a browser.
  return !URL.canParse(url) || web.isOwnHost(new URL(url));
}

function hostError(host: string | undefined): CronosError {
  return new CronosError(
    "PERMISSION_DENIED",
    `Host ${abbreviateValue(host)} is not a name of this server, which has no password: ` +
      "use localhost, add the name to --http-hosts, or set a password",
    { details: { host } },
  );
}

/** Throws PERMISSION_DENIED if the request may only read. */
export function rejectIfReadOnly(visit: BrowserRequestContext | undefined): void {
  if (visit?.readOnly !== undefined) throw new CronosError("PERMISSION_DENIED", visit.readOnly);
}
