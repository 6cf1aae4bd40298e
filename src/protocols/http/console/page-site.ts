/**
 * Where the page is from that has sent a request, as far as its browser tells.
 *
 * Sec-Fetch-Site says it, but comes only over HTTPS or to localhost. Origin is missing in most GET
 * requests, and cannot be compared with a Host that a proxy has rewritten. So the console adds a
 * header of its own, which a page of another origin can send only if --http-cors-origin allows it.
 */
import type { IncomingHttpHeaders } from "node:http";

/** "unknown": a program, or a GET of any page over plain HTTP. */
export type Site = "own" | "other" | "unknown";

export function isFromConsole(headers: IncomingHttpHeaders): boolean {
  return headers["cronos-console"] !== undefined;
}

export function siteOf(headers: IncomingHttpHeaders, corsOrigins: readonly string[]): Site {
  const { "sec-fetch-site": told, origin, referer } = headers;
  // "none": the user has typed the address.
  if (told !== undefined) return told === "same-origin" || told === "none" ? "own" : "other";
  if (origin === undefined) {
    return isFromConsole(headers) || isAtHost(referer, headers) ? "own" : "unknown";
  }
  if (isAtHost(origin, headers)) return "own";
  return isFromConsole(headers) && !corsOrigins.includes(origin) ? "own" : "other";
}

/** Whether a URL has the host and port that the request was sent to. */
export function isAtHost(url: string | undefined, headers: IncomingHttpHeaders): boolean {
  if (url === undefined || !URL.canParse(url)) return false;
  const { host } = new URL(url);
  return host === headers.host || host === firstOf(headers["x-forwarded-host"]);
}

/** Of a header to which each proxy adds a value: that of the one next to the browser. */
export function firstOf(header: string | readonly string[] | undefined): string {
  return (String(header ?? "").split(",", 1)[0] ?? "").trim().toLowerCase();
}
