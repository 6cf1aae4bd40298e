/** The routes with which a browser logs in and out. The session cookie is valid for all paths. */
import { CronosError } from "../../../base/errors.ts";
import {
  accountForHeader,
  userNameInHeader,
  preverifyHeaderPassword,
} from "../../../engine/auth/request-auth.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { LOGIN_TTL_MS } from "../../../engine/auth/logins.ts";
import type { UserStore } from "../../../engine/auth/user-store.ts";
import { describeSession, SessionSchema } from "../console/describe-session.ts";
import { formatSetCookie, cookieName, parseSessionCookies } from "../console/session-cookie.ts";
import { crossSiteError } from "../cross-origin.ts";
import type { SessionRequestInfo, HttpBackend, RouteResult } from "../route.ts";
import { jsonResponseSpec, defineRoute, defineRouteGroup, sessionPath as path } from "../route.ts";
import { booleanSchema, objectSchema, optionalSchema, stringSchema } from "../schema.ts";

const BODY_BYTES_MAX = 64 * 1024;
const ORIGIN_CHARACTERS_MAX = 300;
const refusedLogin = { reason: "auth", object: "AUTH" } as const;
const query = objectSchema({
  namespace: optionalSchema(
    stringSchema({ description: "Default: the user's home", maxLength: 4096 }),
  ),
});

const getSession = defineRoute({
  method: "GET",
  path,
  summary: "Who is logged in, and what that user may do; it needs no login itself",
  query,
  responses: {
    200: jsonResponseSpec(
      "The session of the cookie, or of the request's credentials",
      SessionSchema,
    ),
  },
  async handle({ query: { namespace }, address }, backend) {
    const { users, browser } = requireSessionDependencies(backend);
    const { authorization } = browser.headers;
    await preverifyHeaderPassword(users, authorization, address);
    const account = accountForHeader(users, authorization);
    if (account === undefined && authorization !== undefined) {
      users.logDenial(userNameInHeader(authorization), refusedLogin, address);
    }
    const { isReadOnly, login } = browser;
    const visitor = { account, namespace, isReadOnly, expiresAt: login?.expiresAt };
    return answer(await describeSession(visitor, backend, browser.routes), []);
  },
});

const createSession = defineRoute({
  method: "POST",
  path,
  summary: "Log in for 24 hours; the response sets a cookie",
  query,
  body: objectSchema({ user: stringSchema(), password: stringSchema() }),
  bodyBytesMax: BODY_BYTES_MAX,
  responses: { 200: jsonResponseSpec("The new session", SessionSchema) },
  async handle({ query: { namespace }, body, address }, backend) {
    const { users, browser } = requireSessionDependencies(backend);
    const { headers, isSecure, isReadOnly } = browser;
    if (browser.isOfOtherSite) throw crossSiteError(headers, "log in");
    const name = toBinaryString(body.user);
    const password = toBinaryString(body.password);
    await users.verify(name, password, address);
    // A password stored by an earlier version is rehashed on first use. Do that before creating the
    // session, because a changed hash ends the user's sessions.
    const isRight = users.authenticate(name, password) !== undefined;
    if (isRight) await users.rehashPasswords(name, password).catch(() => undefined);
    const account = users.authenticate(name, password);
    if (account === undefined) {
      users.logDenial(name, refusedLogin, address);
      throw new CronosError("UNAUTHENTICATED", "Wrong user or password, or the user is disabled");
    }
    const page = URL.canParse(headers.origin ?? "") ? new URL(headers.origin ?? "") : undefined;
    const origin = page?.origin.slice(0, ORIGIN_CHARACTERS_MAX);
    const { token, expiresAt } = await users.logins.begin(name, origin);
    const removed = await endSessions(users, browser);
    const cookie = { name: cookieName(page?.host ?? headers.host ?? ""), token };
    const cookies = [
      ...removed.filter((each) => !each.startsWith(`${cookie.name}=`)),
      formatSetCookie(cookie, { seconds: LOGIN_TTL_MS / 1000, isSecure }),
    ];
    const visitor = { account, namespace, isReadOnly, expiresAt };
    return answer(await describeSession(visitor, backend, browser.routes), cookies);
  },
});

const deleteSession = defineRoute({
  method: "DELETE",
  path,
  summary: "Log out",
  responses: {
    200: jsonResponseSpec(
      "Whether there was a session",
      objectSchema({ deleted: booleanSchema() }),
    ),
  },
  async handle(_request, backend) {
    const { users, browser } = requireSessionDependencies(backend);
    if (browser.isOfOtherSite) throw crossSiteError(browser.headers, "log out");
    const cookies = await endSessions(users, browser);
    return answer({ deleted: cookies.length > 0 }, cookies);
  },
});

export const sessionRoutes = defineRouteGroup("Session", {
  getSession,
  createSession,
  deleteSession,
});

/**
 * Ends the request's sessions, and returns the Set-Cookie values that delete their cookies. Cookies
 * of other servers on the same host are kept.
 */
async function endSessions(
  { logins }: UserStore,
  { headers, isSecure }: SessionRequestInfo,
): Promise<string[]> {
  const own = parseSessionCookies(headers.cookie).filter(({ token }) => logins.find(token));
  await Promise.all(own.map(({ token }) => logins.end(token)));
  return own.map(({ name }) => formatSetCookie({ name, token: "" }, { seconds: 0, isSecure }));
}

function answer(body: object, cookies: readonly string[]): RouteResult {
  const set = cookies.length === 0 ? {} : { "set-cookie": [...cookies] };
  return { status: 200, body, headers: { "cache-control": "no-store", ...set } };
}

function requireSessionDependencies({ users, browser }: HttpBackend): {
  users: UserStore;
  browser: SessionRequestInfo;
} {
  if (users !== undefined && browser !== undefined) return { users, browser };
  throw new CronosError("NOT_FOUND", "This server has no users");
}
