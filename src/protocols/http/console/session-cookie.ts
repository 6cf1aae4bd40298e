/**
 * Parses and formats the session cookie.
 *
 * The cookie has no Path attribute, so the browser sends it to every path under the parent of
 * /session, whatever the prefix. Browsers share cookies between the ports of a host, so the
 * cookie's name is derived from the host and port. This keeps servers on one machine from
 * overwriting each other's cookies.
 */
import { hash } from "node:crypto";

const namePrefix = "cronosdb-";
/**
 * The maximum number of session cookies read from a request, which also carries the cookies of
 * other servers on the same host.
 */
const COOKIES_MAX = 32;

export interface SessionCookie {
  readonly name: string;
  readonly token: string;
}

/** Returns the session cookies in a Cookie header, newest first. */
export function parseSessionCookies(header: string | undefined): readonly SessionCookie[] {
  if (header === undefined) return [];
  const found = header.matchAll(/(?:^|;) *(cronosdb-[0-9a-f]{8})=([\w.-]+) *(?=;|$)/g);
  const cookies = Array.from(found, ([, name = "", token = ""]) => ({ name, token }));
  return cookies.toReversed().slice(0, COOKIES_MAX);
}

/** Returns the name of the session cookie for `host`, which includes the port. */
export function cookieName(host: string): string {
  return namePrefix + hash("sha256", host).slice(0, 8);
}

/** Returns the value of the Set-Cookie header. If `seconds` is 0, the header deletes the cookie. */
export function formatSetCookie(
  { name, token }: SessionCookie,
  { seconds, isSecure }: { readonly seconds: number; readonly isSecure: boolean },
): string {
  const secure = isSecure ? "; Secure" : "";
  return `${name}=${token}; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`;
}
