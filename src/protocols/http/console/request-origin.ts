/**
 * Determines from the browser's headers whether a request comes from a page of this server or of
 * another site.
 *
 * Sec-Fetch-Site gives the answer, but browsers send it only over HTTPS or to localhost. Origin is
 * missing from most GET requests, and cannot be compared with a Host that a proxy has rewritten.
 * The console therefore adds a custom header, which a cross-origin page can send only if
 * --http-cors-origin allows it.
 */
import type { IncomingHttpHeaders } from "node:http";

/**
 * The site that a request comes from. It is "unknown" for clients that are not browsers, and for
 * GET requests from any page over plain HTTP.
 */
export type RequestOriginKind = "own" | "other" | "unknown";

export function isFromConsole(headers: IncomingHttpHeaders): boolean {
  return headers["cronos-console"] !== undefined;
}

export function classifyRequestOrigin(
  headers: IncomingHttpHeaders,
  corsOrigins: readonly string[],
): RequestOriginKind {
  const { "sec-fetch-site": told, origin, referer } = headers;
  // The value "none" means that the user typed the URL.
  if (told !== undefined) return told === "same-origin" || told === "none" ? "own" : "other";
  if (origin === undefined) {
    return isFromConsole(headers) || matchesRequestHost(referer, headers) ? "own" : "unknown";
  }
  if (matchesRequestHost(origin, headers)) return "own";
  return isFromConsole(headers) && !corsOrigins.includes(origin) ? "own" : "other";
}

/** Whether a URL has the host and port that the request was sent to. */
export function matchesRequestHost(url: string | undefined, headers: IncomingHttpHeaders): boolean {
  if (url === undefined || !URL.canParse(url)) return false;
  const { host } = new URL(url);
  return host === headers.host || host === firstForwardedValue(headers["x-forwarded-host"]);
}

/**
 * Returns the first value of an X-Forwarded header, which the proxy nearest to the browser added.
 */
export function firstForwardedValue(header: string | readonly string[] | undefined): string {
  return (String(header ?? "").split(",", 1)[0] ?? "").trim().toLowerCase();
}
