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

const localPaths = /^\/(?:health(?:\/live|\/ready)?|metrics|ping|openapi\.json)$/;
const nodePaths = /^\/api\/v1\/(?:cluster(?:\/\w+)?|server|reload)$/;
const consolePaths = /^\/(?:console(?:\/[^?]*)?)?(?:\?|$)/;
const resultPath =
  /^\/api\/v1\/(?:topics\/[^/]+\/events|workflows\/[^/]+\/runs)\/[^/]+\/(?:result|output)$/;
const staleParameter = /(^|&)stale=(?:true|1)(?=&|$)/;
/** Removes the `stale` parameter, which only affects routing on a follower, from a URL. */
export function stripStaleReadParameter(url: string): string {
  const mark = url.indexOf("?");
  if (mark < 0 || !url.includes("stale=", mark)) return url;
  const query = url
    .slice(mark + 1)
    .replace(staleParameter, "")
    .replace(/^&/, "");
  return query === "" ? url.slice(0, mark) : `${url.slice(0, mark)}?${query}`;
}

/**
 * Intercepts the server's requests, and proxies each to the leader unless it can be served locally.
 */
export function forwardRequestsToLeader(
  server: Server,
  leader: LeaderConnector,
  web?: WebSettings,
): void {
  const to = { route: leader, name: "The leader", web };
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
    if (isPage || isServedLocally(url, leader)) {
      leader.refresh(isPage ? "keys" : "all");
      return answer();
    }
    if (!isStaleRead(url, request)) return pass();
    return void leader.refreshAllShards().then((isShown) => (isShown ? answer() : pass()));
  });
}

function isServedLocally(url: string, leader: LeaderConnector): boolean {
  const [path = ""] = url.split("?", 1);
  if (localPaths.test(path) || nodePaths.test(path)) return true;
  // A backup reads to the end of the cluster's log, so it is never stale. Serving it here saves the
  // leader the work.
  return leader.hasRows && path === "/api/v1/backup";
}

function isStaleRead(url: string, { method, headers }: IncomingMessage): boolean {
  const [path = "", query = ""] = url.split("?", 2);
  // Send subscriptions to the leader even with `stale`, because they consume events.
  if (!staleParameter.test(query) || headers.accept?.includes("text/event-stream")) return false;
  // Send result lookups and long polls to the leader: a follower can neither find a recent event's
  // result nor wake a long poll.
  if (resultPath.test(path) || new URLSearchParams(query).has("waitMs")) return false;
  return method === "GET" || method === "HEAD" || path === "/query";
}
