/**
 * The cookie of a session.
 *
 * It has no Path, so a browser sends it to all that is beside /session, behind any prefix. Browsers
 * share cookies among the ports of a host, so its name is made of the address at which the browser
 * has logged in: servers on one machine do not replace each other's.
 */
import { hash } from "node:crypto";

const namePrefix = "cronosdb-";
/** Of one request, which has those of other servers on its host, too. */
const COOKIES_MAX = 32;

export interface SessionCookie {
  readonly name: string;
  readonly token: string;
}

/** Those in a Cookie header, the newest first. */
export function sessionCookies(header: string | undefined): readonly SessionCookie[] {
  if (header === undefined) return [];
  const found = header.matchAll(/(?:^|;) *(cronosdb-[0-9a-f]{8})=([\w.-]+) *(?=;|$)/g);
  const cookies = Array.from(found, ([, name = "", token = ""]) => ({ name, token }));
  return cookies.toReversed().slice(0, COOKIES_MAX);
}

/** `host` has the port. */
export function cookieName(host: string): string {
  return namePrefix + hash("sha256", host).slice(0, 8);
}

/** The value of Set-Cookie. With no seconds it removes the cookie. */
export function cookieHeader(
  { name, token }: SessionCookie,
  { seconds, isSecure }: { readonly seconds: number; readonly isSecure: boolean },
): string {
  const secure = isSecure ? "; Secure" : "";
  return `${name}=${token}; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`;
}
