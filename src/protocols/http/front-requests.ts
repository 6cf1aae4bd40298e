/**
 * In a process of a shard other than the meta shard: answered here are the requests that programs
 * send all the time, with events, subscriptions, acknowledgements and points, and probes. The meta
 * shard answers the rest.
 */
import type { IncomingMessage, Server } from "node:http";
import { seriesCredentials } from "../../engine/series/access/series-credentials.ts";
import type { MetaRoute } from "../leader-route.ts";
import { passRequests } from "./pass-requests.ts";
import type { OtherServer } from "./pass-requests.ts";

const ofEvents = /^\/api\/v1\/(?:topics\/[^/?]+\/events(?:\/batch)?|deliveries\/[^?]+)(?:\?|$)/;
const ofSubscribers = /^\/api\/v1\/topics\/[^/?]+\/subscribe(?:\?|$)/;
const ofPoints = /^\/(?:api\/v2\/)?write(?:\?|$)/;
const noParameters = new Map<string, string>();

export interface FrontRoute extends MetaRoute {
  /** False: the meta shard must see all lines, or knows more than this process. */
  takesPoints(): boolean;
  /** Whether the meta shard's process answers now. Probes must not wait for it. */
  isAwake(): Promise<boolean>;
}

export function frontRequests(server: Server, route: FrontRoute, web: OtherServer["web"]): void {
  const to = { route, name: "The process of shard 0", web };
  passRequests(server, to, (request, url, { answer, pass }) => {
    const [path] = url.split("?", 1);
    if (path === "/health" || path === "/health/live" || path === "/ping") return answer();
    // Here the answer is no.
    if (path === "/health/ready")
      return void route.isAwake().then((is) => (is ? pass() : answer()));
    const isWrite = ofEvents.test(url) || (ofPoints.test(url) && route.takesPoints());
    const { method } = request;
    const isFrequent = method === "GET" ? ofSubscribers.test(url) : method === "POST" && isWrite;
    return isFrequent && isOfProgram(request) ? answer() : pass();
  });
}

/** Only the meta shard has the logins of browsers, and API keys. */
function isOfProgram({ headers }: IncomingMessage): boolean {
  const { cookie, origin, authorization } = headers;
  if (cookie !== undefined || origin !== undefined) return false;
  const { kind } = seriesCredentials(noParameters, authorization);
  return kind === "none" || kind === "password";
}
