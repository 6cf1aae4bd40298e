/**
 * On a node that follows: requests go on to the node that leads, and its answers come back, streams
 * too. Answered here are those about the node itself (/health, /metrics, its settings), the
 * console with GET /session, which must work while no node leads, and reads that may be old:
 *
 *   GET /query?db=…&q=…&stale=true
 */
import type { IncomingMessage, Server } from "node:http";
import type { LeaderRoute } from "../leader-route.ts";
import type { WebSettings } from "./console/web-settings.ts";
import { passRequests } from "./pass-requests.ts";

const answeredHere = /^\/(?:health(?:\/live|\/ready)?|metrics|ping|openapi\.json)$/;
const aboutThisNode = /^\/api\/v1\/(?:cluster(?:\/\w+)?|server|reload)$/;
const ofConsole = /^\/(?:console(?:\/[^?]*)?)?(?:\?|$)/;
const resultPath = /^\/api\/v1\/topics\/[^/]+\/events\/[^/]+\/result$/;
const staleParameter = /(^|&)stale=(?:true|1)(?=&|$)/;
/** The URL without the parameter that only matters on a node that follows. */
export function withoutStale(url: string): string {
  const mark = url.indexOf("?");
  if (mark < 0 || !url.includes("stale=", mark)) return url;
  const query = url
    .slice(mark + 1)
    .replace(staleParameter, "")
    .replace(/^&/, "");
  return query === "" ? url.slice(0, mark) : `${url.slice(0, mark)}?${query}`;
}

/** Takes over the requests of a server. */
export function forwardRequests(server: Server, leader: LeaderRoute, web?: WebSettings): void {
  const to = { route: leader, name: "The leader", web };
  passRequests(server, to, (request, url, { answer, pass }) => {
    const isSession = request.method === "GET" && /^\/session(?:\?|$)/.test(url) && leader.hasRows;
    if (isSession && request.headers.cookie !== undefined) {
      // It may have logged in or out just now, which the leader has stored.
      return void leader.catchUp().then((isCurrent) => {
        if (!isCurrent) return pass();
        leader.refresh("logins");
        answer();
      });
    }
    const isPage = isSession || ofConsole.test(url);
    if (isPage || isAnsweredHere(url, leader)) {
      leader.refresh(isPage ? "keys" : "all");
      return answer();
    }
    if (!mayBeOld(url, request)) return pass();
    return void leader.showAll().then((isShown) => (isShown ? answer() : pass()));
  });
}

function isAnsweredHere(url: string, leader: LeaderRoute): boolean {
  const [path = ""] = url.split("?", 1);
  if (answeredHere.test(path) || aboutThisNode.test(path)) return true;
  // It ends with the log of the cluster, so it is never old, and the leader is spared the work.
  return leader.hasRows && path === "/api/v1/backup";
}

function mayBeOld(url: string, { method, headers }: IncomingMessage): boolean {
  const [path = "", query = ""] = url.split("?", 2);
  // A stream of events takes them from others.
  if (!staleParameter.test(query) || headers.accept?.includes("text/event-stream")) return false;
  // A follower can neither look up the result of a recent event nor wake a long poll.
  if (resultPath.test(path) || new URLSearchParams(query).has("waitMs")) return false;
  return method === "GET" || method === "HEAD" || path === "/query";
}
