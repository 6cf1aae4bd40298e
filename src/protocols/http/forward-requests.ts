/**
 * Proxies a follower's HTTP requests to the leader, including streaming responses. The follower
 * itself serves requests about the node (/health, /metrics, its settings), the console and GET
 * /session, which must work without a leader, and stale reads:
 *
 *   GET /query?db=…&q=…&stale=true
 */
import type { IncomingMessage, Server } from "node:http";
import type { LeaderConnector } from "../leader-connector.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { proxyRequests } from "./proxy-requests.ts";
import { createPlaceLookup, urlPatternOf } from "./route-places.ts";
import type { PlacedRoutes } from "./route-places.ts";

const consolePaths = /^\/(?:console(?:\/[^?]*)?)?(?:\?|$)/;
const metricsPath = urlPatternOf("/metrics");
const staleParameter = /(^|&)stale=(?:true|1)(?=&|$)/;
const validStaleParameter = /(^|&)stale=(?:true|1|false|0)(?=&|$)/;

/** Removes the `stale` parameter, which only affects routing on a follower, from a URL. */
export function stripStaleReadParameter(url: string): string {
  const mark = url.indexOf("?");
  if (mark < 0 || !url.includes("stale=", mark)) return url;
  const query = url
    .slice(mark + 1)
    .replace(validStaleParameter, "")
    .replace(/^&/, "");
  return query === "" ? url.slice(0, mark) : `${url.slice(0, mark)}?${query}`;
}

/**
 * Intercepts the server's requests, and proxies each to the leader unless it can be served locally.
 */
export function forwardRequestsToLeader(
  server: Server,
  leader: LeaderConnector,
  options: PlacedRoutes & { readonly web?: WebSettings | undefined },
): void {
  const placeOf = createPlaceLookup(options);
  const to = { route: leader, name: "The leader", web: options.web };
  proxyRequests(server, to, (request, url, { answer, pass }) => {
    const isSession = request.method === "GET" && /^\/session(?:\?|$)/.test(url) && leader.hasRows;
    if (isSession && request.headers.cookie !== undefined) {
      // The user may have just logged in or out on the leader, so catch up first.
      return void leader.catchUp().then((isCurrent) => {
        if (!isCurrent) return pass();
        leader.refresh("logins");
        answer();
      });
    }
    const isPage = isSession || consolePaths.test(url);
    const place = placeOf(url);
    const isOwn = place === "replica" ? leader.hasRows : place === "process" || place === "node";
    if (isPage || isOwn) {
      // Only the metrics need the state of events, and a health check must not wait for it.
      const refreshed = leader.refresh(metricsPath.test(url) ? "all" : "keys");
      return refreshed === undefined ? answer() : void refreshed.then(answer, answer);
    }
    if (place === "leader" || !isStaleRead(url, request)) return pass();
    return void leader.refreshAllShards().then((isShown) => (isShown ? answer() : pass()));
  });
}

function isStaleRead(url: string, { method, headers }: IncomingMessage): boolean {
  const [path = "", query = ""] = url.split("?", 2);
  // Send subscriptions to the leader even with `stale`, because they consume events.
  if (!staleParameter.test(query) || headers.accept?.includes("text/event-stream")) return false;
  // A follower cannot wake a long poll.
  if (new URLSearchParams(query).has("waitMs")) return false;
  const isPromql = path.startsWith("/prometheus/") && !path.endsWith("/write");
  return method === "GET" || method === "HEAD" || path === "/query" || isPromql;
}
